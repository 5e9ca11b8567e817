package import WiberBase

/// The closures that continue asynchronous operations, at the end of a turn or after a delay.
///
/// Replies arrive in the middle of routing, where nothing else may be called. The next step
/// therefore waits here. Accounts take turns.
package final class StepQueue {
    package typealias Step = () -> Void

    private struct Timer: Comparable {
        let deadline: Instant
        let id: UInt64

        static func < (left: Self, right: Self) -> Bool {
            (left.deadline, left.id) < (right.deadline, right.id)
        }
    }

    /// A turn has up to eight rounds, each of which gets this part of a budget.
    private static let sharesPerBudget = 8

    private let shard: ShardContext
    private let ready = FairQueue<Step>()
    /// The deadlines, including those of timers that were cancelled.
    private var timers = Heap<Timer>()
    private var delayed: [UInt64: (account: AccountName, step: Step)] = [:]
    private var timerCount: UInt64 = 0
    /// The reading of the work meter at which the current run ends.
    private var limit = 0

    package init(_ shard: ShardContext) { self.shard = shard }

    package var hasReady: Bool { !ready.isEmpty || nextDeadline <= shard.now }
    package var nextDeadline: Instant { timers.first?.deadline ?? .distantFuture }
    /// Whether a long step must stop, and queue its remainder.
    package var isExhausted: Bool { shard.work.used >= limit }

    package func add(for account: AccountName, _ step: @escaping Step) {
        ready.append(step, for: account)
    }

    /// Queues a step after a delay, and returns the ID with which it can be cancelled.
    @discardableResult
    package func add(
        after delay: Instant.Span,
        for account: AccountName,
        _ step: @escaping Step
    ) -> UInt64 {
        timerCount += 1
        timers.insert(Timer(deadline: shard.now + delay, id: timerCount))
        delayed[timerCount] = (account, step)
        return timerCount
    }

    package func cancel(_ id: UInt64) {
        delayed[id] = nil
        while let first = timers.first, delayed[first.id] == nil { _ = timers.popFirst() }
    }

    package func run() {
        while let first = timers.first, first.deadline <= shard.now {
            _ = timers.popFirst()
            if let (account, step) = delayed.removeValue(forKey: first.id) {
                add(for: account, step)
            }
        }
        limit = shard.work.used + max(1, shard.work.budget / Self.sharesPerBudget)
        while !isExhausted, let step = ready.popFirst() {
            shard.work.charge(steps: 16)
            step()
        }
    }
}
