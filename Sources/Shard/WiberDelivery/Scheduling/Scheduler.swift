package import WiberBase
import WiberShardContext

/// Work that the ``Scheduler`` runs when it is woken, or when its timer fires.
///
/// The class is open because `package` does not allow subclasses in another target.
open class Job {
    /// The account whose turn the job uses.
    package final var owner = AccountName.global
    fileprivate final var isQueued = false
    fileprivate final var isCongested = false
    fileprivate final var timer = Instant.distantFuture
    /// Whether the job has ended, and must not run again.
    package fileprivate(set) final var isCancelled = false

    /// Creates a job that belongs to the global account.
    public init() {}

    /// Does the work.
    ///
    /// A job may run more often than it has asked for.
    open func run() {}
}

/// Runs the jobs of all consumers and copies on a node.
///
/// A job without work costs nothing, and its timers do not keep its topic active. The jobs that
/// were woken and those that continue long work get equal shares of a turn, so a short job never
/// waits for a round of the long ones (docs/design/consumers.md#jobs-and-searches). Within each
/// kind, accounts take turns.
package final class Scheduler {
    private let shard: ShardContext

    /// The bytes that all jobs together may send or scan in one turn.
    private static let turnBytesMax = 4 << 20
    /// The same while several accounts are active, whose clients wait for the end of each turn.
    private static let contendedTurnBytesMax = 256 << 10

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

    private let ready = FairQueue<Job>()
    /// The jobs that continue long work.
    private let continuing = FairQueue<Job>()
    /// The work of the woken jobs minus that of the continuing ones, while both kinds are waiting.
    private var imbalance = 0
    /// The jobs that continue in the next turn.
    private var yielded: [Job] = []
    /// The jobs that continue when a connection becomes writable.
    private var congested: [Job] = []
    /// The timers, and stale ones whose job has since set another.
    private var timers = Heap<Timer>()
    private var timerCount = 0
    private var nextTimerNumber: UInt64 = 0
    private var turnBytes = 0
    private var turnBytesLimit = Scheduler.turnBytesMax
    private var inlineBytes = 0
    /// Whether a job is running, so that the work meter shows the work of all jobs.
    private var isRunning = false

    init(_ shard: ShardContext) { self.shard = shard }

    /// Whether a job can run in this turn.
    var hasWork: Bool { !(ready.isEmpty && continuing.isEmpty) && hasBudget }
    package var hasBudget: Bool {
        turnBytes < turnBytesLimit && !(isRunning && shard.work.isExhausted)
    }

    /// Whether work for many consumers may still be done at once, while a message is handled.
    ///
    /// Otherwise it must be left to jobs, which cost more but take turns.
    var hasInlineBudget: Bool { inlineBytes / 4 < shard.work.budget }

    /// The time at which a job next has work.
    var nextDeadline: Instant {
        ready.isEmpty && continuing.isEmpty && yielded.isEmpty
            ? timers.first?.time ?? .distantFuture : shard.now
    }

    /// Runs a job before the turn ends, or in the next one if this turn has used its budget.
    package func wake(_ job: Job) {
        guard !job.isQueued, !job.isCancelled else { return }
        job.isQueued = true
        ready.append(job, for: job.owner)
    }

    /// Runs a job in the next turn, so that other work is not held up.
    package func yield(_ job: Job) {
        guard !job.isQueued else { return }
        job.isQueued = true
        yielded.append(job)
    }

    /// Continues a job after all others that have long work, in this turn if the budget lasts.
    package func requeue(_ job: Job) {
        guard !job.isQueued else { return }
        job.isQueued = true
        continuing.append(job, for: job.owner)
    }

    /// Runs a job when any connection becomes writable.
    package func waitUntilWritable(_ job: Job) {
        guard !job.isCongested else { return }
        job.isCongested = true
        congested.append(job)
    }

    /// Runs a job at `time`, or earlier if it has an earlier timer.
    package func wake(_ job: Job, by time: Instant) {
        guard time < job.timer, !job.isCancelled else { return }
        if job.timer == .distantFuture { timerCount += 1 }
        job.timer = time
        timers.insert(Timer(time: time, number: nextTimerNumber, job: job))
        nextTimerNumber += 1
        if timers.count > 2 * timerCount + 256 { timers.removeAll { $0.job.timer != $0.time } }
    }

    /// Ends a job for good.
    package func cancel(_ job: Job) {
        job.isCancelled = true
        if job.timer != .distantFuture { timerCount -= 1 }
        job.timer = .distantFuture
    }

    /// Counts work against the turn's budget.
    package func charge(bytes: Int) {
        turnBytes += bytes
        shard.work.charge(bytes: bytes)
    }

    package func charge(steps: Int) { charge(bytes: steps * WorkMeter.step) }

    /// Counts work against ``hasInlineBudget``.
    func chargeInline(steps: Int) {
        inlineBytes += steps * WorkMeter.step
        shard.work.charge(steps: steps)
    }

    /// Wakes the jobs that are due, at the start of a turn's end.
    func beginTurn() {
        turnBytes = 0  // The pull requests that were served at once must not starve the jobs.
        let isContended = shard.tenancy.isContended(at: shard.now)
        turnBytesLimit = isContended ? Self.contendedTurnBytesMax : Self.turnBytesMax
        if !yielded.isEmpty {
            for job in yielded { continuing.append(job, for: job.owner) }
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
        isRunning = true
        while hasBudget {
            if ready.isEmpty || continuing.isEmpty { imbalance = 0 }
            let isWoken = !ready.isEmpty && imbalance <= 0
            guard let job = isWoken ? ready.popFirst() : continuing.popFirst() else { break }
            let before = shard.work.used
            job.isQueued = false
            charge(bytes: 256)
            if !job.isCancelled { job.run() }
            imbalance += isWoken ? shard.work.used - before : before - shard.work.used
        }
        if !hasBudget { turnBytes = turnBytesLimit }
        isRunning = false
    }

    func endTurn() { (turnBytes, inlineBytes) = (0, 0) }

    func wakeCongested() {
        for job in congested {
            job.isCongested = false
            wake(job)
        }
        congested = []
    }

    // MARK: Invariants

    var checkSize: Int { timers.count + yielded.count + congested.count }

    /// Checks that each job with a timer is counted once, and that the lists match the jobs' flags.
    func checkConsistency() {
        func distinctCount(_ jobs: [Job]) -> Int { Set(jobs.map { ObjectIdentifier($0) }).count }
        let timed = timers.unordered.filter { $0.job.timer == $0.time }.map(\.job)
        checkCount("jobs with a timer", kept: timerCount, found: distinctCount(timed))
        let queued = yielded.filter(\.isQueued)
        checkCount("yielded jobs", kept: yielded.count, found: distinctCount(queued))
        let blocked = congested.filter(\.isCongested)
        checkCount("congested jobs", kept: congested.count, found: distinctCount(blocked))
    }
}
