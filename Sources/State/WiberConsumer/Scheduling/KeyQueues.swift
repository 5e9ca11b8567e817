import WiberBase

/// The waiting messages of each key and level of priority, in log order.
///
/// A queue lists only its first messages. For the rest it has a count and a position, from which a
/// sweep over the consumer's waiting messages refills it. One sweep serves all queues with space, and
/// skips the parts of the topic that none of them needs.
///
/// Deletions are not reported, so the owner must check each message that it takes.
struct KeyQueues {
    /// A waiting message.
    struct Entry {
        var sequence = Sequence.zero
        /// The time at which it was stored, in seconds since 1970.
        var seconds: UInt32 = 0
    }

    private struct Queue {
        var listed = ListPool<Entry>.List()
        /// The number of messages that the current sweep may still add.
        var quota: Int16 = 0
        /// Whether the queue has asked for a sweep, or is part of one.
        var isRequested = false
        /// The number of later messages, including deleted ones.
        var unlisted: UInt64 = 0
        /// No unlisted message is before this one.
        var rest = Entry()

        var count: UInt64 { UInt64(listed.count) + unlisted }
    }

    private struct Request: Comparable {
        let start: Sequence
        let queue: Int

        static func < (left: Self, right: Self) -> Bool {
            (left.start, left.queue) < (right.start, right.queue)
        }
    }

    /// The number of entries that the long queues share.
    private static let sharedCount = 1 << 17
    /// The range of the number of messages that one queue lists.
    private static let lengths = 8...2_048

    /// A further limit on the messages that one queue lists, which follows the available memory.
    var lengthMax = KeyQueues.lengths.upperBound
    private var queues: [Queue] = []
    private var pool = ListPool<Entry>()
    /// The number of queues with more messages than the shortest length.
    private var longCount = 0
    /// The number of messages in all queues, including deleted ones.
    private(set) var totalCount: UInt64 = 0

    /// The queues that have space, and wait for the next sweep.
    private var requests = Heap<Request>()
    /// Whether one of them is almost empty.
    private var isUrgent = false
    /// The queues that the current sweep has yet to reach, and those that it is filling.
    private var ahead = Heap<Request>()
    private var filling = WaitingLines()
    private var position = Sequence.zero

    var memoryBytes: Int {
        CapacityEstimate().slots(for: queues.count) * MemoryLayout<Queue>.stride + pool.memoryBytes
            + filling.memoryBytes + (requests.count + ahead.count) * MemoryLayout<Request>.stride
    }

    private var length: Int32 {
        let share = min(lengthMax, Self.sharedCount / max(1, longCount))
        return Int32(max(Self.lengths.lowerBound, min(share, Self.lengths.upperBound)))
    }

    /// The number of messages in a queue, including deleted ones.
    func count(of queue: Int) -> UInt64 { queues[queue].count }

    /// The first message of a queue, or `nil` if it is empty or waits for a sweep.
    func first(of queue: Int) -> Entry? { pool.first(of: queues[queue].listed) }

    /// The first message of a queue that is not empty, or a bound before it.
    func start(of queue: Int) -> Entry { first(of: queue) ?? queues[queue].rest }

    mutating func addQueues(_ count: Int) { queues += repeatElement(Queue(), count: count) }

    /// Adds a message that is newer than all others.
    mutating func append(_ entry: Entry, to queue: Int) {
        let length = self.length
        change(queue) { queue, pool in
            if queue.unlisted == 0, queue.listed.count < length {
                return pool.append(entry, to: &queue.listed)
            }
            if queue.unlisted == 0 { queue.rest = entry }
            queue.unlisted += 1
        }
    }

    /// Returns a message that was taken from a queue to its place in the order of the log.
    mutating func putBack(_ entry: Entry, into queue: Int) {
        change(queue) { queue, pool in
            pool.insert(entry, into: &queue.listed) { $0.sequence > entry.sequence }
        }
    }

    /// - Precondition: The queue has a ``first(of:)`` message.
    mutating func removeFirst(of queue: Int) {
        change(queue) { queue, pool in pool.removeFirst(of: &queue.listed) }
        requestSweep(for: queue)
    }

    private mutating func change(_ queue: Int, _ body: (inout Queue, inout ListPool<Entry>) -> Void)
    {
        let before = queues[queue].count
        body(&queues[queue], &pool)
        let (after, short) = (queues[queue].count, UInt64(Self.lengths.lowerBound))
        totalCount = totalCount + after - before
        longCount += (after > short ? 1 : 0) - (before > short ? 1 : 0)
    }

    func checkConsistency() {
        checkCount("queued messages", kept: totalCount, found: queues.reduce(0) { $0 + $1.count })
        let listed = queues.reduce(0) { $0 + Int($1.listed.count) }
        checkCount("listed messages", kept: pool.usedCount, found: listed)
        let long = queues.count { $0.count > UInt64(Self.lengths.lowerBound) }
        checkCount("long queues", kept: longCount, found: long)
    }

    // MARK: Sweeps

    /// Whether a sweep is under way or due.
    var isSweeping: Bool { isUrgent || !ahead.isEmpty || !filling.isEmpty }

    /// Returns the sequence from which the sweep needs the next waiting message, if it needs one.
    mutating func sweepStart() -> Sequence? {
        guard filling.isEmpty else { return position }
        if ahead.isEmpty, isUrgent { (ahead, requests, isUrgent) = (requests, Heap(), false) }
        return ahead.first?.start
    }

    /// Gives the sweep the first waiting message from ``sweepStart()`` on, which belongs to `queue`.
    mutating func sweep(_ entry: Entry, of queue: Int?) {
        startFilling(through: entry.sequence)
        position = entry.sequence.next
        guard let queue, filling.contains(queue) else { return }
        change(queue) { queue, pool in
            pool.append(entry, to: &queue.listed)
            (queue.unlisted, queue.quota) = (queue.unlisted - 1, queue.quota - 1)
            queue.rest = Entry(sequence: entry.sequence.next, seconds: entry.seconds)
        }
        if queues[queue].unlisted == 0 || queues[queue].quota == 0 { stopFilling(queue) }
    }

    /// Tells the sweep that there are no further messages, so that the missing ones were deleted.
    ///
    /// - Returns: One of the queues that this changes, until there are none.
    mutating func endSweep() -> Int? {
        if filling.isEmpty, let next = ahead.first { startFilling(through: next.start) }
        guard let queue = filling.first() else { return nil }
        change(queue) { queue, _ in queue.unlisted = 0 }
        stopFilling(queue)
        return queue
    }

    private mutating func startFilling(through sequence: Sequence) {
        while let request = ahead.first, request.start <= sequence {
            ahead.popFirst()
            queues[request.queue].quota = Int16(max(1, length - queues[request.queue].listed.count))
            filling.add(request.queue)
        }
    }

    private mutating func stopFilling(_ queue: Int) {
        filling.remove(queue)
        queues[queue].isRequested = false
        requestSweep(for: queue)
    }

    private mutating func requestSweep(for queue: Int) {
        guard queues[queue].unlisted > 0 else { return }
        let (count, length) = (queues[queue].listed.count, self.length)
        if !queues[queue].isRequested, count <= length * 5 / 8 {
            queues[queue].isRequested = true
            var start = queues[queue].rest.sequence
            if Mutant.refillSkipsMessage.isOn { start = start.next }
            requests.insert(Request(start: start, queue: queue))
        }
        if count <= length / 4, !requests.isEmpty { isUrgent = true }
    }
}
