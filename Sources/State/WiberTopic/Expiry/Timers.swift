public import WiberBase

/// The time at which the leader examines a delayed message or a schedule.
public struct MessageTimer: Comparable, Sendable {
    /// The cluster time.
    public let time: Timestamp
    /// The message.
    public let sequence: Sequence

    /// Creates a timer.
    public init(_ sequence: Sequence, at time: Timestamp) {
        (self.sequence, self.time) = (sequence, time)
    }

    /// Orders timers by time, and those of one time by sequence.
    public static func < (left: Self, right: Self) -> Bool {
        left.time == right.time ? left.sequence < right.sequence : left.time < right.time
    }
}

/// The earliest timers of a topic.
///
/// When memory is short, a delay queue or a job queue forgets the later half. It reads its log again
/// once the rest is gone, so only the disk limits the number of delayed messages.
package struct Timers {
    /// The worst-case memory per timer in bytes, just after the array has doubled.
    package static let entrySize = 32
    /// The number of timers up to which no full scan for deleted messages runs.
    private static let scanMin = 1_024

    private var heap = Heap<MessageTimer>()
    /// The timers from this one on are not tracked.
    private var horizon: MessageTimer?
    /// The number of timers after the last full scan for deleted messages.
    private var countAtScan = 0

    /// Creates an empty set.
    package init() {}

    /// The number of tracked timers.
    package var count: Int { heap.count }
    /// The earliest timer.
    package var first: MessageTimer? { heap.first }
    /// Whether the next timer is one that was forgotten.
    package var isExhausted: Bool { heap.isEmpty && horizon != nil }

    /// Whether the timer after the next one was forgotten.
    var isAtLast: Bool { heap.count == 1 && horizon != nil }

    /// Tracks a timer, unless an earlier one was forgotten.
    package mutating func insert(_ timer: MessageTimer) {
        if horizon.map({ timer < $0 }) ?? true { heap.insert(timer) }
    }

    /// Removes and returns the earliest timer.
    package mutating func popFirst() -> MessageTimer? { heap.popFirst() }

    /// Forgets about half of the timers, if there are more than `kept`.
    package mutating func shed(over kept: Int) {
        guard heap.count > kept else { return }
        let middle = heap.sampledMedian
        horizon = middle
        heap.removeAll { $0 >= middle }
    }

    /// Forgets deleted messages at the start, and everywhere once the count has doubled.
    mutating func prune(_ isGone: (Sequence) -> Bool) {
        while let first = heap.first, isGone(first.sequence) { heap.popFirst() }
        countAtScan = min(countAtScan, heap.count)
        guard heap.count > max(Self.scanMin, 2 * countAtScan) else { return }
        removeAll(where: isGone)
    }

    /// Forgets all deleted messages.
    package mutating func removeAll(where isGone: (Sequence) -> Bool) {
        heap.removeAll { isGone($0.sequence) }
        countAtScan = heap.count
    }

    mutating func truncate(from end: Sequence) { heap.removeAll { $0.sequence >= end } }
}

extension Heap {
    /// An estimate of the median of a heap that is not empty.
    var sampledMedian: Element {
        let samples = min(63, count)
        return (0..<samples).map { unordered[$0 * count / samples] }.sorted()[samples / 2]
    }
}

/// The timers, which are tracked and rebuilt together with the TTLs
/// (docs/design/publishing.md#the-delay-queue).
extension TopicState {
    /// The earliest timer, if the topic acts on timers.
    public var nextTimer: MessageTimer? {
        configuration.firesTimers ? deadlines.firstTimer : nil
    }

    /// Removes and returns the earliest timer if it is due at `time`, on the leader.
    ///
    /// The timer comes back only if this node stops leading.
    public mutating func popTimer(at time: Timestamp) -> MessageTimer? {
        guard let next = nextTimer, next.time <= time, !limitsWait else { return nil }
        return deadlines.popTimer()
    }

    /// Sets the timer of a message again, whose last one the leader has popped.
    public mutating func rearm(_ timer: MessageTimer) { deadlines.rearm(timer) }
}
