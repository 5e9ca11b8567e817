/// The waiting messages of one key.
public struct KeyBacklog: Equatable, Sendable {
    /// The limit that keeps a key from its next turn.
    public enum Limit: Sendable, CaseIterable {
        /// The key waits only for its turn, or for a worker.
        case none
        /// As many of the key's messages are in flight as `wiber.key.in_flight` allows.
        case inFlight
        /// The key has used up `wiber.key.rate`.
        case keyRate
        /// The consumer has reached `max_ack_pending`.
        case ackPending
        /// The consumer has used up `wiber.rate`.
        case rate
        /// An operator has paused the key.
        case paused
    }

    /// The first 64 bytes of the key; empty for the messages without a key.
    public var key = ""
    /// The number of messages that wait for their first delivery.
    public var waiting: UInt64 = 0
    /// The number of messages that are delivered and not acknowledged.
    public var inFlight: UInt64 = 0
    /// The sequence of the oldest waiting message; 0 if there is none.
    public var oldestSequence: UInt64 = 0
    /// The time since that message was stored, in seconds.
    public var oldestAgeSeconds: UInt64 = 0
    /// The limit that holds the key back.
    public var limit = Limit.none
    /// The key's own rate, or `unlimited`; empty if it has the consumer's.
    public var ownRate = ""
    /// The key's own limit on messages in flight, or `unlimited`; empty if it has the consumer's.
    public var ownInFlight = ""
    /// The key's own weight; 0 if it has the default of 1.
    public var ownWeight: UInt64 = 0

    /// Creates the backlog of a key without messages.
    public init() {}
}

/// The keys of a consumer that have messages to deliver, as its leader knows them.
public struct KeyReport: Equatable, Sendable {
    /// The maximum length of ``largest``.
    public static let largestCount = 10
    /// The maximum length of ``overrides``.
    public static let overridesMax = 256

    /// The number of keys.
    public var count: UInt64 = 0
    /// The number of keys that are at their limit on messages in flight.
    public var heldByInFlight: UInt64 = 0
    /// The number of keys that have used up their rate.
    public var heldByRate: UInt64 = 0
    /// The number of keys that have messages, and are paused.
    public var heldByPause: UInt64 = 0
    /// The number of keys that are paused or have their own limits, with or without messages.
    public var overrideCount: UInt64 = 0
    /// The first of those keys with their full names: the paused ones first, and then by name.
    public var overrides: [KeyBacklog] = []
    /// The keys with the most waiting messages, in descending order.
    public var largest: [KeyBacklog] = []
    /// The key with the oldest waiting message.
    public var oldest: KeyBacklog?
    /// The number of pending messages whose keys the leader has not read yet.
    public var unread: UInt64 = 0
    /// Whether those messages get no turns, because the leader has no space for further keys.
    public var isFull = false
    /// Whether the backlogs still include some deleted messages.
    public var includesDeleted = false

    /// Creates the report of a consumer without waiting messages.
    public init() {}
}
