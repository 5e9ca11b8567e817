import WiberBase

/// The messages that the leader has logged as about to be sent, oldest first
/// (docs/design/consumers.md#deadlines-and-reservations).
///
/// Each reservation has a number. It is granted once the log has committed it.
struct Reservations {
    struct Entry {
        let sequence: Sequence
        /// The pull that gets the message, if that is a job.
        var claim: JobLeases.Claim?
    }

    /// The most reservations for one consumer.
    static let countMax: UInt64 = 4_096
    /// The longest ``lead``, for which an early reservation can also delay the later ones.
    private static let leadMax = Instant.Span.milliseconds(250)

    /// The reserved messages, and some that were finished meanwhile.
    private var queue = RingBuffer<Entry>()
    /// The number of the first reservation in the queue.
    private var start: UInt64 = 0
    /// The reservations with a lower number are granted.
    private var grantedEnd: UInt64 = 0
    /// The last time at which a reservation was made or used.
    var lastUse = Instant.zero
    /// The duration of the last commit.
    private var lastCommit = Instant.Span(nanoseconds: 0)
    /// The time that a reservation should expect to wait: for the running commit, and for its own.
    private(set) var lead = Instant.Span(nanoseconds: 0)

    var isEmpty: Bool { queue.isEmpty }
    var count: UInt64 { UInt64(queue.count) }
    /// The number that the next reservation gets.
    var end: UInt64 { start + count }
    var awaitsCommit: Bool { max(start, grantedEnd) < end }
    /// The oldest message, if it may be sent.
    var granted: Entry? { grantedEnd > start ? queue.first : nil }

    mutating func append(_ entry: Entry, at now: Instant) {
        lastUse = now
        queue.append(entry)
    }

    mutating func grant(before end: UInt64, after duration: Instant.Span) {
        grantedEnd = max(grantedEnd, end)
        // The shorter of two commits ignores a single stall.
        lead = min(min(duration, lastCommit).scaled(by: 2), Self.leadMax)
        lastCommit = duration
    }

    /// Removes all reservations, and returns them.
    mutating func removeAll() -> [Entry] {
        var entries: [Entry] = []
        while let entry = popFirst() { entries.append(entry) }
        return entries
    }

    /// Calls `visit` with the claim of each reserved job.
    func forEachClaim(_ visit: (JobLeases.Claim) -> Void) {
        for index in 0..<queue.count { queue[index].claim.map(visit) }
    }

    @discardableResult
    mutating func popFirst() -> Entry? {
        guard let first = queue.popFirst() else { return nil }
        start += 1
        return first
    }
}
