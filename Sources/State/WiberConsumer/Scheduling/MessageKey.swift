public import WiberBase

/// The facts about a message that decide its turn.
public struct MessageKey {
    /// The key, which is valid only during the call that lends it; `nil` if the message has none.
    let name: UnsafeRawBufferPointer?
    /// The ``StableHash`` of the key, which is never 0; `nil` without a key.
    let hash: Int?
    let priority: MessagePriority
    /// Whether the message is a job with its own limit of attempts.
    public var hasAttemptLimit: Bool = false
    /// The time at which the message was stored.
    let time: Timestamp

    /// Describes a message that was stored at `time`.
    public init(name: UnsafeRawBufferPointer?, priority: MessagePriority, time: Timestamp) {
        (self.name, self.priority, self.time) = (name, priority, time)
        hash = name.map { Self.hash(of: $0) }
    }

    /// Describes a message that was not read, and of whose key only the hash is known.
    init(hash: Int?, priority: MessagePriority) {
        name = nil
        self.hash = hash
        self.priority = priority
        time = .zero
    }

    static func hash(of name: some Collection<UInt8>) -> Int {
        Int(truncatingIfNeeded: max(1, StableHash.of(name)))
    }

    /// The ``time`` in seconds since 1970.
    var seconds: UInt32 { UInt32(clamping: time.rawValue / 1_000_000_000) }
}
