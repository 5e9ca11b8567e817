public import WiberBase

/// The facts about a message that decide its turn.
public struct MessageKey {
    /// The key, which is valid only during the call that lends it; `nil` if the message has none.
    let name: UnsafeRawBufferPointer?
    /// The 64-bit FNV-1a hash of the key.
    let hash: UInt64?
    let priority: MessagePriority
    /// The time at which the message was stored.
    let time: Timestamp

    /// Describes a message that was stored at `time`.
    public init(name: UnsafeRawBufferPointer?, priority: MessagePriority, time: Timestamp) {
        (self.name, self.priority, self.time) = (name, priority, time)
        hash = name?.reduce(0xcbf2_9ce4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
    }

    /// The ``time`` in seconds since 1970.
    var seconds: UInt32 { UInt32(clamping: time.rawValue / 1_000_000_000) }
}
