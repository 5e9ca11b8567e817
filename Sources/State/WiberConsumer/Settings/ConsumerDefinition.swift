public import WiberBase

/// The facts about a consumer that change rarely, unlike its progress.
public struct ConsumerDefinition: Equatable, Sendable {
    /// The number by which the records of the log name the consumer.
    ///
    /// It is unique among the topic's consumers. A reset assigns a new one.
    public var id: UInt64
    /// The settings.
    public var configuration: ConsumerConfiguration
    /// The cluster time at which the consumer was created.
    public var created: Timestamp
    /// The first sequence that the consumer considers.
    public var start: Sequence
    /// The start with which the consumer was created, before any reset.
    public var firstStart: Sequence
    /// Of the matching messages before this sequence, only the last is delivered.
    ///
    /// With ``ConsumerConfiguration/DeliverPolicy/lastPerSubject``, that applies to each subject.
    /// The value is zero if all messages are delivered.
    public var latestBefore = Sequence.zero
    /// Whether a delivery has crossed a leaf node connection, so that acknowledgements come from there.
    public var servesLeaves = false

    /// Creates a definition.
    public init(
        id: UInt64,
        configuration: ConsumerConfiguration,
        created: Timestamp,
        start: Sequence
    ) {
        self.id = id
        self.configuration = configuration
        self.created = created
        self.start = start
        firstStart = start
    }
}
