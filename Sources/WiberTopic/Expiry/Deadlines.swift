import WiberBase

/// When messages leave that have a time to live, the earliest first.
///
/// It knows what was appended; who owns it says which messages are gone. What the leader has decided to
/// let go is kept aside until it is gone for good, and comes back if the decision is given up.
struct Deadlines {
    struct Entry: Comparable {
        /// The message goes once log time is past this.
        var time: Timestamp
        var sequence: Sequence
        /// The size of its body, in bytes.
        var length: UInt32
        /// Its time to live in seconds, rounded up, which fits the struct's padding.
        var seconds: UInt32

        /// The message's timestamp, or up to a second earlier.
        var stamp: Timestamp {
            Timestamp(time.rawValue - min(time.rawValue, UInt64(seconds) * 1_000_000_000))
        }

        static func < (left: Entry, right: Entry) -> Bool {
            left.time == right.time ? left.sequence < right.sequence : left.time < right.time
        }
    }

    /// What a message costs at most, in bytes: the array has just doubled.
    static let entrySize = 48
    /// With fewer, nobody looks for those that are gone.
    private static let lookMin = 1_024

    /// The message that comes next; what is before it is here, from where this began.
    private(set) var next: Sequence
    private var waiting = Heap<Entry>()
    /// Due by the topic's newest time, but stored before a clock step and not due by their own.
    private var postponed = Heap<Entry>()
    /// Due, and kept by the topic's floor.
    private var held: [Entry] = []
    /// Due, and on their way out.
    private var decided = RingBuffer<Entry>()
    /// How many there were after all were last looked at.
    private var countAtLook = 0

    init(from start: Sequence) { next = start }

    /// The messages that are known to have an end.
    var count: Int { waiting.count + postponed.count + held.count + decided.count }
    /// The memory in use, about, in bytes.
    var byteCount: Int { count * Self.entrySize }

    // MARK: The log

    /// Adds the next message, if it has an end: `time` is that of the message.
    mutating func append(_ sequence: Sequence, _ time: Timestamp, _ life: UInt64?, _ length: UInt32)
    {
        invariant(sequence == next, "\(sequence) in place of \(next)")
        next = sequence.next
        guard let life else { return }
        let (end, isOver) = time.rawValue.addingReportingOverflow(life)
        waiting.insert(
            Entry(
                time: Timestamp(isOver ? .max : end),
                sequence: sequence,
                length: length,
                seconds: UInt32(clamping: life / 1_000_000_000 + min(1, life % 1_000_000_000))
            )
        )
    }

    /// There are no messages before `sequence` that are not here and have an end.
    mutating func skip(to sequence: Sequence) { next = max(next, sequence) }

    /// The log ends before `end` now: later messages were never there, and what was decided may not be.
    mutating func truncate(from end: Sequence) {
        next = min(next, end)
        giveUp()
        held.removeAll { $0.sequence >= end }
        keep { $0.sequence < end }
    }

    // MARK: What is due

    /// Takes out a message that was due before `time`, and also by the time that it ages against.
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

    /// A message that is due stays, as long as the floor is where it is.
    mutating func hold(_ entry: Entry) { held.append(entry) }

    /// The floor has moved: what it kept is looked at again.
    mutating func release() {
        let entries = held
        held = []
        for entry in entries { waiting.insert(entry) }
    }

    /// A message that is due goes, as soon as the log says so.
    mutating func decide(_ entry: Entry) { decided.append(entry) }

    /// What was decided and is not gone is due again.
    mutating func giveUp() {
        while let entry = decided.popFirst() { waiting.insert(entry) }
        if Mutant.deadlinesForgotten.isOn { waiting = Heap() }
    }

    /// Forgets messages that are gone for good: those that come first, and all once there are many.
    mutating func prune(_ isGone: (Sequence) -> Bool) {
        while let entry = decided.first, isGone(entry.sequence) { decided.popFirst() }
        while let entry = waiting.first, isGone(entry.sequence) { waiting.popFirst() }
        guard count - decided.count > max(Self.lookMin, 2 * countAtLook) else { return }
        held.removeAll { isGone($0.sequence) }
        keep { !isGone($0.sequence) }
        countAtLook = count - decided.count
    }

    private mutating func keep(_ isKept: (Entry) -> Bool) {
        waiting.removeAll { !isKept($0) }
        postponed.removeAll { !isKept($0) }
    }
}
