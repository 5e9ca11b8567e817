package import WiberBase
import WiberShardContext
import WiberStorage

/// Work that the ``Scheduler`` runs when it is woken, or when its timer fires.
///
/// The class is open because `package` does not allow subclasses in another target.
open class Routine {
    /// The account whose turn the routine uses.
    package final var owner = AccountName.global
    fileprivate final var isQueued = false
    fileprivate final var isCongested = false
    fileprivate final var awaitsLog = false
    fileprivate final var timer = Instant.distantFuture
    /// Whether the routine has ended, and must not run again.
    package fileprivate(set) final var isCancelled = false

    /// Creates a routine that belongs to the global account.
    public init() {}

    /// Does the work.
    ///
    /// A routine may run more often than it has asked for.
    open func run() {}
}

/// Runs the routines of all consumers and copies on a node.
///
/// A routine without work costs nothing, and its timers do not keep its topic active. The routines that
/// were woken and those that continue long work get equal shares of a turn, so a short routine never
/// waits for a round of the long ones (docs/design/consumers.md#routines-and-searches). Within each
/// kind, accounts take turns.
package final class Scheduler {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth

    /// The bytes that all routines together may send or scan in one turn.
    private static let turnBytesMax = 4 << 20
    /// The same while several accounts are active, whose clients wait for the end of each turn.
    private static let contendedTurnBytesMax = 256 << 10

    private struct Timer: Comparable {
        let time: Instant
        /// Orders timers with the same time, so that a simulation can be replayed.
        let number: UInt64
        let routine: Routine

        static func < (left: Self, right: Self) -> Bool {
            (left.time, left.number) < (right.time, right.number)
        }

        static func == (left: Self, right: Self) -> Bool { left.number == right.number }
    }

    private let ready = FairQueue<Routine>()
    /// The routines that continue long work.
    private let continuing = FairQueue<Routine>()
    /// The work of the woken routines minus that of the continuing ones, while both kinds are waiting.
    private var imbalance = 0
    /// The routines that continue in the next turn.
    private var yielded: [Routine] = []
    /// The routines that continue when a connection becomes writable.
    private var congested: [Routine] = []
    /// The routines that continue when the log thread is free.
    private var awaitingLog: [Routine] = []
    /// The timers, and stale ones whose routine has since set another.
    private var timers = Heap<Timer>()
    private var timerCount = 0
    private var nextTimerNumber: UInt64 = 0
    private var turnBytes = 0
    private var turnBytesLimit = Scheduler.turnBytesMax
    private var inlineBytes = 0
    /// Whether a routine is running, so that the work meter shows the work of all routines.
    private var isRunning = false

    init(_ shard: ShardContext, _ storage: Storage) {
        self.shard = shard
        log = storage.log
        disk = storage.disk
    }

    /// Whether a routine can run in this turn.
    var hasWork: Bool { (!(ready.isEmpty && continuing.isEmpty) || mayResumeWriters) && hasBudget }
    package var hasBudget: Bool {
        turnBytes < turnBytesLimit && !(isRunning && shard.work.isExhausted)
    }

    /// Whether work for many consumers may still be done at once, while a message is handled.
    ///
    /// Otherwise it must be left to routines, which cost more but take turns.
    var hasInlineBudget: Bool { inlineBytes / 4 < shard.work.budget }

    /// After a stall, the followers can commit new entries without this node's disk.
    private var isLogBusy: Bool { log.hasLogJob && !disk.isStalled }
    private var mayResumeWriters: Bool { !awaitingLog.isEmpty && !isLogBusy }

    /// The time at which a routine next has work.
    var nextDeadline: Instant {
        ready.isEmpty && continuing.isEmpty && yielded.isEmpty
            ? timers.first?.time ?? .distantFuture : shard.now
    }

    /// Runs a routine before the turn ends, or in the next one if this turn has used its budget.
    package func wake(_ routine: Routine) {
        guard !routine.isQueued, !routine.isCancelled else { return }
        routine.isQueued = true
        ready.append(routine, for: routine.owner)
    }

    /// Runs a routine that appends entries, in the turn that starts the log's next sync.
    ///
    /// Earlier entries would wait for the same sync, so the changes of several turns share one.
    func wakeForNextSync(_ routine: Routine) {
        guard isLogBusy else { return wake(routine) }
        guard !routine.awaitsLog else { return }
        routine.awaitsLog = true
        awaitingLog.append(routine)
    }

    /// Runs a routine in the next turn, so that other work is not held up.
    package func yield(_ routine: Routine) {
        guard !routine.isQueued else { return }
        routine.isQueued = true
        yielded.append(routine)
    }

    /// Continues a routine after all others that have long work, in this turn if the budget lasts.
    package func requeue(_ routine: Routine) {
        guard !routine.isQueued else { return }
        routine.isQueued = true
        continuing.append(routine, for: routine.owner)
    }

    /// Runs a routine when any connection becomes writable.
    package func waitUntilWritable(_ routine: Routine) {
        guard !routine.isCongested else { return }
        routine.isCongested = true
        congested.append(routine)
    }

    /// Runs a routine at `time`, or earlier if it has an earlier timer.
    package func wake(_ routine: Routine, by time: Instant) {
        guard time < routine.timer, !routine.isCancelled else { return }
        if routine.timer == .distantFuture { timerCount += 1 }
        routine.timer = time
        timers.insert(Timer(time: time, number: nextTimerNumber, routine: routine))
        nextTimerNumber += 1
        if timers.count > 2 * timerCount + 256 { timers.removeAll { $0.routine.timer != $0.time } }
    }

    /// Ends a routine for good.
    package func cancel(_ routine: Routine) {
        routine.isCancelled = true
        if routine.timer != .distantFuture { timerCount -= 1 }
        routine.timer = .distantFuture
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

    /// Wakes the routines that are due, at the start of a turn's end.
    func beginTurn() {
        turnBytes = 0  // The pull requests that were served at once must not starve the routines.
        let isContended = shard.tenancy.isContended(at: shard.now)
        turnBytesLimit = isContended ? Self.contendedTurnBytesMax : Self.turnBytesMax
        if !yielded.isEmpty {
            for routine in yielded { continuing.append(routine, for: routine.owner) }
            yielded.removeAll(keepingCapacity: true)
        }
        while let timer = timers.first, timer.time <= shard.now {
            timers.popFirst()
            guard timer.routine.timer == timer.time else { continue }
            timer.routine.timer = .distantFuture
            timerCount -= 1
            wake(timer.routine)
        }
    }

    /// Runs the woken routines, including those that they wake.
    func runRoutines() {
        if mayResumeWriters {
            for routine in awaitingLog {
                routine.awaitsLog = false
                wake(routine)
            }
            awaitingLog.removeAll(keepingCapacity: true)
        }
        isRunning = true
        while hasBudget {
            if ready.isEmpty || continuing.isEmpty { imbalance = 0 }
            let isWoken = !ready.isEmpty && imbalance <= 0
            guard let routine = isWoken ? ready.popFirst() : continuing.popFirst() else { break }
            let before = shard.work.used
            routine.isQueued = false
            charge(bytes: 256)
            if !routine.isCancelled { routine.run() }
            imbalance += isWoken ? shard.work.used - before : before - shard.work.used
        }
        if !hasBudget { turnBytes = turnBytesLimit }
        isRunning = false
    }

    func endTurn() { (turnBytes, inlineBytes) = (0, 0) }

    func wakeCongested() {
        for routine in congested {
            routine.isCongested = false
            wake(routine)
        }
        congested = []
    }

    // MARK: Invariants

    var checkSize: Int { timers.count + yielded.count + congested.count }

    /// Checks that each routine with a timer is counted once, and that the lists match the routines' flags.
    func checkConsistency() {
        func distinctCount(_ routines: [Routine]) -> Int {
            Set(routines.map { ObjectIdentifier($0) }).count
        }
        let timed = timers.unordered.filter { $0.routine.timer == $0.time }.map(\.routine)
        checkCount("routines with a timer", kept: timerCount, found: distinctCount(timed))
        let queued = yielded.filter(\.isQueued)
        checkCount("yielded routines", kept: yielded.count, found: distinctCount(queued))
        let blocked = congested.filter(\.isCongested)
        checkCount("congested routines", kept: congested.count, found: distinctCount(blocked))
    }
}
