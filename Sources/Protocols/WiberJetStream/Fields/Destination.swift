public import WiberBase
public import WiberConsumer

/// A place to which a setting makes the node send messages, and which its author must be permitted.
///
/// A setting declares its destinations in its row of a ``FieldTable``, with ``FieldKind/sending(to:)``.
public enum Destination: Equatable, Sendable {
    /// Every subject that matches a pattern.
    case subjects(ByteString)
    /// The subject on which a reader gets its messages, which may be an inbox; `*` is a random token.
    case deliveries(ByteString)
    /// A topic that gets the dead letters of the setting's own topic.
    case deadLetters(topic: ByteString)
    /// A queue that gets the dead jobs of the setting's own queue.
    case deadJobs(queue: ByteString)
    /// The JetStream API of an external origin.
    case api(TopicConfiguration.Origin, isMirror: Bool)
}

extension StreamConfiguration {
    /// The places to which the settings make the node send.
    public var destinations: [Destination] { Self.table.destinations(in: self) }
}

extension ConsumerConfiguration {
    /// The places to which the settings make the node send.
    public var destinations: [Destination] {
        ConsumerFields.table.destinations(in: ConsumerFields(self))
    }
}

extension FieldKind<ByteString> {
    /// The subject on which a reader gets its messages; empty for none.
    static var deliverSubject: Self { Self.text.sending { $0.isEmpty ? [] : [.deliveries($0)] } }
}
