import WiberBase

/// The messages that the leader has logged as about to be sent, oldest first (decision 51).
///
/// Each reservation has a number. It is granted once the log has committed it.
struct Reservations {
    /// The most reservations for one consumer.
    static let countMax: UInt64 = 4_096

    /// The reserved messages, and some that were finished meanwhile.
    private var queue = RingBuffer<Sequence>()
    /// The number of the first reservation in the queue.
    private var start: UInt64 = 0
    /// The reservations with a lower number are granted.
    private var grantedEnd: UInt64 = 0
    /// The last time at which a reservation was made or used.
    var lastUse = Instant.zero

    var isEmpty: Bool { queue.isEmpty }
    var count: UInt64 { UInt64(queue.count) }
    /// The number that the next reservation gets.
    var end: UInt64 { start + count }
    var awaitsCommit: Bool { max(start, grantedEnd) < end }
    /// The oldest message, if it may be sent.
    var granted: Sequence? { grantedEnd > start ? queue.first : nil }

    mutating func append(_ sequence: Sequence) { queue.append(sequence) }

    mutating func grant(before end: UInt64) { grantedEnd = max(grantedEnd, end) }

    /// Removes all reservations, and returns their messages.
    mutating func removeAll() -> [Sequence] {
        var sequences: [Sequence] = []
        while let sequence = popFirst() { sequences.append(sequence) }
        return sequences
    }

    @discardableResult
    mutating func popFirst() -> Sequence? {
        guard let first = queue.popFirst() else { return nil }
        start += 1
        return first
    }
}
