import WiberBase

/// The expiry times of messages with a TTL, earliest first.
///
/// This type sees only appends, so its owner must tell it which messages were deleted. An expired
/// entry is set aside until its deletion is committed. It becomes due again if the leader abandons
/// the deletion.
///
/// When memory is short, it forgets the later half. The leader reads those entries from the log
/// again once the others have expired, so only the disk limits their number.
struct Deadlines {
    struct Entry: Comparable {
        /// The message expires once log time is past this time.
        var time: Timestamp
        var sequence: Sequence
        /// The size of the message's body, in bytes.
        var length: UInt32
        /// The TTL in seconds, rounded up so that it fits the struct's padding.
        var seconds: UInt32

        /// The message's timestamp, or up to a second earlier.
        var stamp: Timestamp {
            Timestamp(time.rawValue - min(time.rawValue, UInt64(seconds) * 1_000_000_000))
        }

        static func < (left: Entry, right: Entry) -> Bool {
            left.time == right.time ? left.sequence < right.sequence : left.time < right.time
        }
    }

    /// The worst-case memory per message in bytes, just after the array has doubled.
    static let entrySize = 48
    /// The number of entries up to which no full scan for deleted messages runs.
    private static let scanMin = 1_024

    /// The sequence of the next message to append.
    private(set) var next: Sequence
    /// The messages whose TTL field has a timer instead.
    var timers = Timers()
    /// Whether ``timers`` lacks some that the log still has, because the leader has taken them.
    var hasPoppedTimers = false
    /// The messages that never expire, not even through `max_age`.
    private(set) var permanent: Set<Sequence> = []
    private var waiting = Heap<Entry>()
    /// Entries that are due by the topic's latest time, but not by their own aging time, because
    /// they were stored before a clock step.
    private var postponed = Heap<Entry>()
    /// Entries that are due, but under the retention hold.
    private var held: [Entry] = []
    /// The earliest entry and the lowest sequence for which `held` had no space.
    private var unheld: (horizon: Entry, start: Sequence)?
    /// Entries that are due, and whose deletion is not committed yet.
    private var decided = RingBuffer<Entry>()
    /// The number of entries after the last full scan.
    private var countAtScan = 0
    /// The number of the topic's deleted messages at the last scan of the pinned entries.
    private var goneAtScan: UInt64 = 0
    /// The entries from `horizon` on are not tracked, and none of their messages precedes `start`.
    private var forgotten: (horizon: Entry, start: Sequence)?
    /// The messages before `end` were appended once, and lack only the entries from `horizon` on.
    private var reread: (horizon: Entry, end: Sequence)?

    init(from start: Sequence) { next = start }

    /// The number of tracked messages.
    var count: Int {
        waiting.count + postponed.count + held.count + decided.count + permanent.count
    }
    /// The earliest time at which a message may expire, or `nil` if none will.
    var nextTime: Timestamp? {
        postponed.count + held.count > 0 ? .zero : (waiting.first ?? firstMissing)?.time
    }
    /// The earliest entry that may be only in the log.
    var firstMissing: Entry? { next < end ? reread?.horizon : forgotten?.horizon }
    /// The sequence after the last appended message, which exceeds ``next`` after a rewind.
    var end: Sequence { max(next, reread?.end ?? next) }
    /// The number of tracked messages that cannot be forgotten, and that may stay for long.
    var pinnedCount: Int { postponed.count + held.count + permanent.count }
    /// Whether a message waits for its own aging time after a clock step.
    var hasPostponed: Bool { !postponed.isEmpty }
    /// The approximate memory in use, in bytes.
    var byteCount: Int { count * Self.entrySize + timers.count * Timers.entrySize }

    // MARK: Following the log

    /// Advances past the next message, whose timestamp is `time`, and tracks it if it has a TTL.
    mutating func append(
        _ sequence: Sequence,
        _ time: Timestamp,
        _ timeToLive: UInt64?,
        _ length: UInt32
    ) {
        invariant(sequence == next, "\(sequence) in place of \(next)")
        let horizon = sequence < end ? reread?.horizon : nil
        next = sequence.next
        guard let timeToLive else { return }
        if let due = MessageBody.timer(in: timeToLive) {
            if horizon == nil { timers.insert(MessageTimer(sequence, at: due)) }
            return
        }
        guard timeToLive < MessageBody.timeToLiveMax else {
            if horizon == nil { permanent.insert(sequence) }
            return
        }
        let (expiry, didOverflow) = time.rawValue.addingReportingOverflow(timeToLive)
        let entry = Entry(
            time: Timestamp(didOverflow ? .max : expiry),
            sequence: sequence,
            length: length,
            seconds: UInt32(
                clamping: timeToLive / 1_000_000_000 + min(1, timeToLive % 1_000_000_000)
            )
        )
        if let horizon, entry < horizon { return }
        guard let forgotten, entry >= forgotten.horizon else { return waiting.insert(entry) }
        self.forgotten?.start = min(forgotten.start, sequence)
    }

    /// Appends a message of the log unless it is tracked already, and skips any gap before it.
    mutating func feed(_ message: Message) {
        guard next <= message.sequence else { return }
        next = message.sequence
        append(next, message.time, message.body.timeToLive, UInt32(clamping: message.length))
    }

    /// Advances to `sequence`, past messages that have no TTL.
    mutating func skip(to sequence: Sequence) { next = max(next, sequence) }

    /// Forgets the messages from `end` on, and abandons the deletions that were in progress.
    mutating func truncate(from end: Sequence) {
        next = min(next, end)
        reread = reread.map { ($0.horizon, min($0.end, end)) }
        abandonDeletions()
        timers.truncate(from: end)
        held.removeAll { $0.sequence >= end }
        keep { $0 < end }
    }

    // MARK: Memory

    /// Forgets about the later half of the waiting entries, if there are more than `kept`.
    mutating func shed(over kept: Int) {
        if waiting.count > kept { forget(from: waiting.sampledMedian, start: end) }
    }

    /// Forgets the waiting entries from `horizon` on, to read them again from `start` or earlier.
    private mutating func forget(from horizon: Entry, start: Sequence) {
        var start = min(start, forgotten?.start ?? start)
        waiting.removeAll { entry in
            if entry >= horizon { start = min(start, entry.sequence) }
            return entry >= horizon
        }
        forgotten = (min(horizon, forgotten?.horizon ?? horizon), start)
    }

    /// Moves ``next`` back to the forgotten entries, if they are the next to expire.
    ///
    /// After a clock step they could all be postponed, so `postponedMax` of those make it wait.
    mutating func rewind(postponedMax: Int = .max) {
        guard waiting.isEmpty, next == end, postponed.count <= postponedMax,
            let (horizon, start) = forgotten
        else { return }
        reread = (horizon, next)
        next = min(next, start)
        forgotten = nil
    }

    /// Forgets the deleted messages among the pinned entries and the timers, if they may be many.
    ///
    /// `goneCount` counts all deleted messages of the topic. Each of them pays for checking at most
    /// `effort` entries.
    mutating func prunePinned(goneCount: UInt64, effort: Int, _ isGone: (Sequence) -> Bool) {
        let count = pinnedCount + timers.count
        guard goneCount - min(goneCount, goneAtScan) > UInt64(count / effort) else { return }
        goneAtScan = goneCount
        guard count > 0 else { return }
        held.removeAll { isGone($0.sequence) }
        postponed.removeAll { isGone($0.sequence) }
        permanent = permanent.filter { !isGone($0) }
        timers.removeAll(where: isGone)
    }

    // MARK: Expiry

    /// Removes and returns a message that expired before both `time` and its own aging time.
    mutating func popDue(
        before time: Timestamp,
        agingTime: (Timestamp) -> Timestamp = { _ in Timestamp(.max) }
    ) -> Entry? {
        if let first = postponed.first, first.time < agingTime(first.stamp) {
            return postponed.popFirst()
        }
        while let first = waiting.first, first.time < time {
            waiting.popFirst()
            if first.time < agingTime(first.stamp) { return first }
            postponed.insert(first)
        }
        return nil
    }

    /// Sets a due message aside until the retention hold changes.
    mutating func hold(_ entry: Entry) { held.append(entry) }

    /// Forgets a due message until the retention hold changes, and then reads it again.
    mutating func holdInLog(_ entry: Entry) {
        let old = unheld ?? (horizon: entry, start: entry.sequence)
        unheld = (min(old.horizon, entry), min(old.start, entry.sequence))
    }

    /// Reconsiders the held messages, because the retention hold may have changed.
    mutating func release() {
        let entries = held
        held = []
        for entry in entries { waiting.insert(entry) }
        if let (horizon, start) = unheld.take() { forget(from: horizon, start: start) }
    }

    /// Sets a due message aside until its deletion is committed.
    mutating func decide(_ entry: Entry) { decided.append(entry) }

    /// Makes the messages whose deletion was not committed due again.
    mutating func abandonDeletions() {
        while let entry = decided.popFirst() { waiting.insert(entry) }
        if Mutant.deadlinesForgotten.isOn { waiting = Heap() }
    }

    /// Forgets deleted messages at the start of each queue, and everywhere once the count doubles.
    mutating func prune(_ isGone: (Sequence) -> Bool) {
        timers.prune(isGone)
        while let entry = decided.first, isGone(entry.sequence) { decided.popFirst() }
        while let entry = waiting.first, isGone(entry.sequence) { waiting.popFirst() }
        if waiting.isEmpty { waiting = Heap() }  // This frees its storage.
        guard count - decided.count > max(Self.scanMin, 2 * countAtScan) else { return }
        held.removeAll { isGone($0.sequence) }
        keep { !isGone($0) }
        countAtScan = count - decided.count
    }

    private mutating func keep(_ isKept: (Sequence) -> Bool) {
        waiting.removeAll { !isKept($0.sequence) }
        postponed.removeAll { !isKept($0.sequence) }
        permanent = permanent.filter(isKept)
    }
}
