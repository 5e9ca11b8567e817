public import WiberBase

/// The facts about a message that decide its turn.
public struct MessageKey {
    /// The key, which is valid only during the call that lends it; `nil` if the message has none.
    let name: UnsafeRawBufferPointer?
    /// The SipHash of the key under a secret of the process, so that no publisher can choose a collision.
    ///
    /// It differs in each process. Only compare it for equality, and never store or send it.
    let hash: Int?
    let priority: MessagePriority
    /// The time at which the message was stored.
    let time: Timestamp

    /// Describes a message that was stored at `time`.
    public init(name: UnsafeRawBufferPointer?, priority: MessagePriority, time: Timestamp) {
        (self.name, self.priority, self.time) = (name, priority, time)
        hash = name.map { bytes in
            var hasher = Hasher()
            hasher.combine(bytes: bytes)
            return hasher.finalize()
        }
    }

    /// The ``time`` in seconds since 1970.
    var seconds: UInt32 { UInt32(clamping: time.rawValue / 1_000_000_000) }
}
