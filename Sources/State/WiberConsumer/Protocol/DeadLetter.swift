public import WiberBase

/// The reason why a consumer has given up on a message.
public enum DeathCause: Equatable, Sendable {
    /// The last permitted delivery was not acknowledged.
    case exhausted
    /// A client has terminated the message with this text, which may be empty.
    case terminated(String)
    /// The last permitted delivery has failed with this error.
    case failed(String)
    /// A job has missed its deadline, after an attempt with this error, which may be empty.
    case expired(String)

    /// Whether the message has used up its deliveries.
    public var isExhaustion: Bool {
        switch self {
        case .exhausted, .failed: true
        case .terminated, .expired: false
        }
    }

    /// Whether a job has missed its deadline.
    public var isExpiry: Bool { if case .expired = self { true } else { false } }

    /// Returns whether the stored form of a dead job says that it has missed its deadline.
    public static func isExpiry(of job: MessageBody) -> Bool {
        NATSHeaders.text(of: .deadReason, in: job.headers) == Self.expired("").reason
    }

    /// The value of `Wiber-Dead-Reason`.
    public var reason: String {
        switch self {
        case .exhausted, .failed: "max_deliver"
        case .terminated: "terminated"
        case .expired: "expired"
        }
    }

    /// The client's text or the last error; empty if there is none.
    public var text: String {
        switch self {
        case .exhausted: ""
        case .terminated(let text), .failed(let text), .expired(let text): text
        }
    }

    /// The maximum length of a client's text in the log, in bytes.
    static let textLengthMax = 4_096

    /// The size of the client's text, in bytes.
    var textLength: Int { text.utf8.count }

    /// The approximate memory that the cause of one message needs, in bytes.
    var memoryBytes: Int { 64 + textLength }
}

/// A message that waits until the consumer's dead-letter topic has stored a copy of it.
public struct DeadLetter: Equatable, Sendable {
    /// The reason why the consumer has given up.
    public var cause: DeathCause
    /// The number of deliveries.
    public var deliveries: UInt64
    /// The facts that a queue keeps about the last delivery of a dead job.
    public var receipt: DeadReceipt?

    /// Creates a dead letter.
    public init(cause: DeathCause, deliveries: UInt64) {
        self.cause = cause
        self.deliveries = deliveries
    }
}

/// The outcomes of a consumer's dead messages since it was created or reset.
public struct DeadLetterCounts: Equatable, Sendable {
    /// The number of messages whose copy the dead-letter topic has confirmed.
    public var copied: UInt64 = 0
    /// The number of messages that their topic deleted before a copy was confirmed.
    ///
    /// Without a dead-letter topic, it counts the messages that the limit on the backlog has dropped.
    public var lost: UInt64 = 0

    /// Creates counts of zero.
    public init() {}
}

/// The state of a consumer's dead letters, as its leader reports it.
public struct DeadLetterStatus: Equatable, Sendable {
    /// The number of dead messages without a confirmed copy, which count as ack pending.
    public var waiting: UInt64 = 0
    /// The messages that no longer wait.
    public var counts = DeadLetterCounts()
    /// Why the dead-letter topic stores no copies, and what to do; empty if all is well.
    public var problem = ""

    /// Creates the state of a consumer without dead letters.
    public init() {}
}

extension ConsumerConfiguration {
    /// The metadata key that names the dead-letter topic.
    public static let deadLetterKey: ByteString = "wiber.dlq"

    /// The topic that gets a copy of each terminated or exhausted message, if there is one.
    public var deadLetterTopic: ByteString? {
        get { metadata[Self.deadLetterKey] }
        set { metadata[Self.deadLetterKey] = newValue }
    }
}
