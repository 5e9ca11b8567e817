import WiberBase

/// A message that a consumer has taken from the topic, and that is not done yet.
struct OpenMessage: Sendable {
    /// The leader's view of the message, of which the log records only ``dead``.
    enum Stage: Sendable {
        /// The message waits for its first delivery, or for an acknowledgement.
        case waiting
        /// An earlier leader delivered the message just before it failed, and may have lost the
        /// acknowledgement (``ProgressMarks/recentFrom``).
        case inherited
        /// The message is in the dispatcher's ``Reservations``.
        case reserved
        /// The message must be delivered again.
        case due
        /// The message waits for its copy in the dead-letter topic.
        case dead
        /// The entry is a tombstone.
        case done
    }

    /// A fact about the message that the log records.
    enum Mark: Sendable {
        case plain
        /// The message arrived too late for event-time order.
        case late
        /// The message was canceled while it ran, and gets no further delivery.
        case canceling
    }

    var sequence: Sequence
    /// The consumer sequence of the first delivery; 0 before it.
    var firstDelivery: UInt64 = 0
    /// The ``deadline`` in cluster time, for later leaders; zero if it has passed or is unknown.
    var dueAt = Timestamp.zero
    /// The time at which the leader redelivers the message.
    var deadline = Instant.distantFuture
    /// The message's timestamp; zero unless this leader has delivered it.
    var time = Timestamp.zero
    /// The number of deliveries; 0 while the message is held or reserved.
    var deliveries: UInt32 = 0
    /// The size of the message's body, in bytes; 0 unless this leader has delivered it.
    var length: UInt32 = 0
    /// The time of the first delivery, if this leader has made it.
    var firstSent = CoarseInstant()
    var terms = JobTerms()
    var mark = Mark.plain
    var wait = RetryTimer.Wait.ack
    var stage = Stage.waiting
    /// Whether the message is in the leader's list of changes to log.
    var isChanged = false

    var isLate: Bool { mark == .late }
    /// Whether a worker has the message, and its ack wait is running.
    var isLeased: Bool { isTimed && wait != .delay }
    /// Whether the message was delivered, and its ``deadline`` is running.
    var isTimed: Bool { deliveries > 0 && (stage == .waiting || stage == .inherited) }
}

/// An optional instant in tenths of a second, which fits into the padding of an ``OpenMessage``.
struct CoarseInstant: Sendable {
    private static let tick: UInt64 = 100_000_000

    /// The number of the tick, from 1.
    let number: UInt32

    init(number: UInt32 = 0) { self.number = number }

    init(_ instant: Instant) { number = UInt32(clamping: instant.nanoseconds / Self.tick + 1) }

    var instant: Instant? {
        number == 0 ? nil : Instant(nanoseconds: UInt64(number - 1) * Self.tick)
    }
}

/// A consumer's open messages, sorted by sequence.
///
/// Messages are mostly added at the end and removed near the start, so this is an array with
/// tombstones. A position is valid until the next removal or insertion.
struct OpenMessages: Sendable {
    private var entries: [OpenMessage] = []
    private var room = CapacityEstimate()
    /// The position of the first entry that is not a tombstone.
    private var head = 0
    private(set) var count = 0
    /// The number of messages that have not been delivered yet.
    private(set) var heldCount = 0
    /// The number of messages that were delivered more than once.
    private(set) var redeliveredCount = 0
    /// The number of dead messages that were delivered.
    private(set) var deadDeliveredCount = 0
    /// The number of messages in each phase of a job.
    private(set) var phases = OpenJobCounts()
    /// The causes of the dead messages.
    private var deaths: [Sequence: DeathCause] = [:]
    /// The approximate memory that ``deaths`` needs, in bytes.
    private(set) var deathBytes = 0
    /// The last errors of the messages that have failed.
    private var errors: [Sequence: ErrorID] = [:]
    /// The recipients of a queue's jobs, by raw sequence.
    private var recipients: [UInt64: Recipient] = [:]
    /// A job keeps its entry until it is removed or replaced.
    var firstDeliveries = FirstDeliveries()
    /// The same holds for these entries.
    var attemptLimits = AttemptLimits()

    var isEmpty: Bool { count == 0 }
    /// The number of messages that wait for an acknowledgement.
    var deliveredCount: Int { count - heldCount }
    var memoryBytes: Int {
        room.slots(for: entries.count) * MemoryLayout<OpenMessage>.stride + deathBytes
            + errors.count * 32 + recipients.count * 48 + firstDeliveries.memoryBytes
            + attemptLimits.memoryBytes
    }
    var first: OpenMessage? { head < entries.count ? entries[head] : nil }

    var deadCount: Int { deaths.count }
    var deadSequences: [Sequence] { deaths.keys.sorted() }

    subscript(position: Int) -> OpenMessage { entries[position] }

    func cause(ofDeath sequence: Sequence) -> DeathCause? { deaths[sequence] }

    func deadCount(where isCounted: (DeathCause) -> Bool) -> Int {
        deaths.values.count(where: isCounted)
    }

    func error(of sequence: Sequence) -> ErrorID { errors[sequence] ?? .absent }

    /// Sets the error of an open message, which keeps it until it is removed or replaced.
    mutating func setError(_ error: ErrorID, of sequence: Sequence) {
        if error != .absent { errors[sequence] = error }
    }

    func recipient(of sequence: Sequence) -> Recipient? {
        recipients.isEmpty ? nil : recipients[sequence.rawValue]
    }

    /// Sets the recipient of an open job, which keeps it until it is removed or replaced.
    mutating func setRecipient(_ recipient: Recipient?, of sequence: Sequence) {
        if recipient != nil || !recipients.isEmpty { recipients[sequence.rawValue] = recipient }
    }

    /// The position of an open message.
    func position(of sequence: Sequence) -> Int? {
        let index = lowerBound(sequence)
        guard index < entries.count, entries[index].sequence == sequence,
            entries[index].stage != .done
        else { return nil }
        return index
    }

    /// The position of the first open message at or after `start`.
    func position(from start: Sequence) -> Int? { position(atOrAfter: lowerBound(start)) }

    /// The position of the open message that follows the one at `position`.
    func position(after position: Int) -> Int? { self.position(atOrAfter: position + 1) }

    /// The first open message at or after `start` that meets a condition.
    func first(from start: Sequence, where isWanted: (OpenMessage) -> Bool) -> OpenMessage? {
        entries[lowerBound(start)...].first { $0.stage != .done && isWanted($0) }
    }

    /// Calls `visit` for each open message at or after `start`, in order.
    func visitAll(from start: Sequence = .zero, _ visit: (OpenMessage) -> Void) {
        for entry in entries[lowerBound(start)...] where entry.stage != .done { visit(entry) }
    }

    /// Adds a message, or replaces the one with its sequence.
    mutating func insert(_ message: OpenMessage) {
        if entries.last.map({ $0.sequence < message.sequence }) ?? true {
            entries.append(message)
        } else if head > 0, message.sequence < entries[head].sequence {
            head -= 1
            entries[head] = message
        } else {
            let index = lowerBound(message.sequence)
            if entries[index].stage == .done {
                entries[index] = message
            } else if entries[index].sequence == message.sequence {
                forget(entries[index])
                entries[index] = message
            } else {
                entries.insert(message, at: index)
            }
        }
        tally(message, 1)
    }

    /// Changes a message, except for its sequence.
    mutating func update(at position: Int, _ change: (inout OpenMessage) -> Void) {
        tally(entries[position], -1)
        change(&entries[position])
        tally(entries[position], 1)
    }

    /// Makes a message dead, which it stays until it is removed or replaced.
    mutating func markDead(at position: Int, _ cause: DeathCause) {
        guard entries[position].stage != .dead else { return }
        update(at: position) { ($0.stage, $0.deadline) = (.dead, .distantFuture) }
        deaths[entries[position].sequence] = cause
        deathBytes += cause.memoryBytes
    }

    mutating func remove(at position: Int) {
        forget(entries[position])
        entries[position].stage = .done
        dropTombstones()
    }

    /// Removes the messages in `start..<end`, and calls `visit` with each.
    mutating func remove(from start: Sequence, to end: Sequence, _ visit: (OpenMessage) -> Void) {
        guard let first, first.sequence < end else { return }
        for index in lowerBound(start)..<entries.count {
            guard entries[index].sequence < end else { break }
            guard entries[index].stage != .done else { continue }
            visit(entries[index])
            forget(entries[index])
            entries[index].stage = .done
        }
        dropTombstones()
    }

    private mutating func forget(_ message: OpenMessage) {
        tally(message, -1)
        if !errors.isEmpty { errors[message.sequence] = nil }
        setRecipient(nil, of: message.sequence)
        firstDeliveries[message.sequence] = .zero
        attemptLimits[message.sequence] = 0
        guard message.stage == .dead else { return }
        deathBytes -= deaths.removeValue(forKey: message.sequence)?.memoryBytes ?? 0
        if deaths.isEmpty { deaths = [:] }
    }

    private mutating func tally(_ message: OpenMessage, _ step: Int) {
        count += step
        if message.deliveries == 0 { heldCount += step }
        if message.deliveries > 1 { redeliveredCount += step }
        if message.stage == .dead, message.deliveries > 0 { deadDeliveredCount += step }
        phases.add(message, step)
    }

    private mutating func dropTombstones() {
        while head < entries.count, entries[head].stage == .done { head += 1 }
        if count == 0 || entries.count > 4 * count + 64 { compact() }
    }

    private mutating func compact() {
        room.willShrink(from: entries.count)
        entries.removeAll { $0.stage == .done }
        if room.slots(for: count) > 8 * count + 2_048 {
            (entries, room) = (entries.map { $0 }, CapacityEstimate())
            recipients = recipients.filter { _ in true }
        }
        head = 0
    }

    private func position(atOrAfter start: Int) -> Int? {
        entries[start...].firstIndex { $0.stage != .done }
    }

    /// The index of the first entry from ``head`` on whose sequence is at least `sequence`.
    private func lowerBound(_ sequence: Sequence) -> Int {
        guard head < entries.count, entries[head].sequence < sequence else { return head }
        var (low, high) = (head, entries.count)
        // Without gaps, the distance between the sequences is the answer.
        let distance = sequence.rawValue - entries[head].sequence.rawValue
        if distance < UInt64(high - head) {
            high = head + Int(distance)
            if entries[high].sequence == sequence { return high }
        }
        while low < high {
            let middle = (low + high) / 2
            if entries[middle].sequence < sequence { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

extension OpenMessages {
    /// Checks the order, the counts, and that each cause and error belongs to an open message.
    func checkConsistency() {
        var found = OpenMessages()
        var dead = 0
        var failed = 0
        invariant(first?.stage != .done, "the first open message is a tombstone")
        for (index, entry) in entries.enumerated() {
            let isSorted = index <= head || entries[index - 1].sequence < entry.sequence
            invariant(isSorted, "open message \(entry.sequence) is out of order")
            guard entry.stage != .done else { continue }
            invariant(index >= head, "open message \(entry.sequence) precedes the head")
            found.tally(entry, 1)
            if errors[entry.sequence] != nil { failed += 1 }
            guard entry.stage == .dead else { continue }
            invariant(deaths[entry.sequence] != nil, "dead message \(entry.sequence) has no cause")
            dead += 1
        }
        checkCount("open messages", kept: count, found: found.count)
        checkCount("held messages", kept: heldCount, found: found.heldCount)
        checkCount("dead deliveries", kept: deadDeliveredCount, found: found.deadDeliveredCount)
        checkCount("redelivered messages", kept: redeliveredCount, found: found.redeliveredCount)
        invariant(phases == found.phases, "the counts of the phases differ from the messages")
        checkCount("dead messages", kept: deaths.count, found: dead)
        checkCount("failed messages", kept: errors.count, found: failed)
        let isOwned = recipients.keys.allSatisfy { position(of: Sequence($0)) != nil }
        invariant(isOwned, "a job that is not open has a recipient")
        let bytes = deaths.values.reduce(0) { $0 + $1.memoryBytes }
        checkCount("bytes of causes", kept: deathBytes, found: bytes)
    }
}
