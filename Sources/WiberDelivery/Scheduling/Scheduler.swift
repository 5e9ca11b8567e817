import WiberBase
import WiberShard

/// Work that the ``Scheduler`` runs when it is woken, or when its timer fires.
package class Job {
    fileprivate var isQueued = false
    fileprivate var isCongested = false
    fileprivate var timer = Instant.distantFuture
    /// Whether the job has ended, and must not run again.
    fileprivate(set) var isCancelled = false

    /// Does the work.
    ///
    /// A job may run more often than it has asked for.
    func run() {}
}

/// Runs the jobs of all consumers on a node, from one queue and one timer heap.
///
/// A job without work costs nothing, and its timers do not keep its topic active.
final class Scheduler {
    private let shard: ShardContext

    /// The bytes that all jobs together may send or scan in one turn.
    private static let turnBytesMax = 4 << 20

    private struct Timer: Comparable {
        let time: Instant
        /// Orders timers with the same time, so that a simulation can be replayed.
        let number: UInt64
        let job: Job

        static func < (left: Self, right: Self) -> Bool {
            (left.time, left.number) < (right.time, right.number)
        }

        static func == (left: Self, right: Self) -> Bool { left.number == right.number }
    }

    private var ready = RingBuffer<Job>()
    /// The jobs that continue in the next turn.
    private var yielded: [Job] = []
    /// The jobs that continue when a connection becomes writable.
    private var congested: [Job] = []
    /// The timers, and stale ones whose job has since set another.
    private var timers = Heap<Timer>()
    private var timerCount = 0
    private var nextTimerNumber: UInt64 = 0
    private var turnBytes = 0

    init(_ shard: ShardContext) { self.shard = shard }

    /// Whether a job can run in this turn.
    var hasWork: Bool { !ready.isEmpty && hasBudget }
    var hasBudget: Bool { turnBytes < Self.turnBytesMax }

    /// The time at which a job next has work.
    var nextDeadline: Instant {
        ready.isEmpty && yielded.isEmpty ? timers.first?.time ?? .distantFuture : shard.now
    }

    /// Runs a job before the turn ends, or in the next one if this turn has used its budget.
    func wake(_ job: Job) {
        guard !job.isQueued, !job.isCancelled else { return }
        job.isQueued = true
        ready.append(job)
    }

    /// Runs a job in the next turn, so that other work is not held up.
    func yield(_ job: Job) {
        guard !job.isQueued else { return }
        job.isQueued = true
        yielded.append(job)
    }

    /// Runs a job when any connection becomes writable.
    func waitUntilWritable(_ job: Job) {
        guard !job.isCongested else { return }
        job.isCongested = true
        congested.append(job)
    }

    /// Runs a job at `time`, or earlier if it has an earlier timer.
    func wake(_ job: Job, by time: Instant) {
        guard time < job.timer, !job.isCancelled else { return }
        if job.timer == .distantFuture { timerCount += 1 }
        job.timer = time
        timers.insert(Timer(time: time, number: nextTimerNumber, job: job))
        nextTimerNumber += 1
        if timers.count > 2 * timerCount + 256 { timers.removeAll { $0.job.timer != $0.time } }
    }

    /// Ends a job for good.
    func cancel(_ job: Job) {
        job.isCancelled = true
        if job.timer != .distantFuture { timerCount -= 1 }
        job.timer = .distantFuture
    }

    /// Counts work against the turn's budget.
    func charge(bytes: Int) { turnBytes += bytes }

    /// Wakes the jobs that are due, at the start of a turn's end.
    func beginTurn() {
        if !yielded.isEmpty {
            for job in yielded { ready.append(job) }
            yielded.removeAll(keepingCapacity: true)
        }
        while let timer = timers.first, timer.time <= shard.now {
            timers.popFirst()
            guard timer.job.timer == timer.time else { continue }
            timer.job.timer = .distantFuture
            timerCount -= 1
            wake(timer.job)
        }
    }

    /// Runs the woken jobs, including those that they wake.
    func runJobs() {
        while hasBudget, let job = ready.popFirst() {
            job.isQueued = false
            turnBytes += 256
            if !job.isCancelled { job.run() }
        }
    }

    func endTurn() { turnBytes = 0 }

    func wakeCongested() {
        for job in congested {
            job.isCongested = false
            wake(job)
        }
        congested = []
    }
}
