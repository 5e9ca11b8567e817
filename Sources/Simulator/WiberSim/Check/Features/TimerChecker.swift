import WiberBase

/// Checks that delayed messages and schedules fire once and on time, unless they are withdrawn
/// (docs/design/publishing.md#delayed-messages).
final class TimerChecker {
    /// A delayed message or a schedule.
    struct Timer {
        let isSchedule: Bool
        /// The earliest true time at which it may fire, in nanoseconds.
        let due: UInt64
        /// The interval of a schedule that repeats, in nanoseconds.
        var period: UInt64?
        /// The ID of the timer that this one replaces.
        var replaced: Int?
        /// Its sequence in the topic where it waits, once it is committed there.
        fileprivate(set) var sequence: UInt64?
        /// The number of requests to cancel it that were not refused.
        fileprivate var cancelCount = 0
        /// Whether it is refused, cancelled or replaced.
        fileprivate var isWithdrawn = false
        fileprivate var hasFired = false
        /// The run that the last one has announced, in nanoseconds since 1970.
        fileprivate var nextRun: UInt64 = 0

        init(isSchedule: Bool, due: UInt64) { (self.isSchedule, self.due) = (isSchedule, due) }

        fileprivate var isOwed: Bool {
            sequence != nil && period == nil && cancelCount == 0 && !isWithdrawn && !hasFired
        }
    }

    /// The most that cluster time can differ between two nodes, in nanoseconds.
    private static let clockError = 2 * MachineClock.claimedError

    private(set) var all: [Timer] = []

    /// Records a timer that a client is about to publish, and returns its ID.
    func add(_ timer: Timer) -> Int {
        all.append(timer)
        return all.count - 1
    }

    func published(_ id: Int, _ reply: NATSSession.Message, _ world: World) {
        let sequence = reply.isRefusal ? nil : UInt64(reply.number("seq") ?? 0)
        require(all[id].sequence == sequence, id, "is not where its reply says", world)
        if reply.isRefusal { all[id].isWithdrawn = true }
    }

    func willCancel(_ id: Int) { all[id].cancelCount += 1 }

    func cancelled(_ id: Int, _ reply: NATSSession.Message, _ world: World) {
        guard reply.isRefusal else { return withdraw(id, world) }
        // After error 10008, the outcome is unknown.
        if reply.number("err_code") != 10_008 { all[id].cancelCount -= 1 }
    }

    private func withdraw(_ id: Int, _ world: World) {
        require(!all[id].hasFired || all[id].period != nil, id, "is withdrawn too late", world)
        all[id].isWithdrawn = true
    }

    func committed(_ message: FeatureChecker.Stored, _ world: World) {
        let (id, timer) = (message.id, all[message.id])
        require(!timer.isWithdrawn, id, "is stored although it is withdrawn", world)
        if message.subject.hasPrefix(DelayQueue.waitingPrefix)
            || message.header("Nats-Schedule") != nil
        {
            require(timer.sequence == nil, id, "waits twice", world)
            all[id].sequence = message.sequence
            if let replaced = timer.replaced {
                require(!all[replaced].isWithdrawn, id, "replaces one that is withdrawn", world)
                withdraw(replaced, world)
            }
            return
        }
        require(world.now + Self.clockError >= timer.due, id, "fires early", world)
        guard message.topic == FeatureChecker.jobs else { return }
        world.statistics.features.firedTimers += 1
        all[id].hasFired = true
        guard let period = timer.period else {
            return require(!timer.hasFired, id, "fires twice", world)
        }
        let next = message.header("Nats-Schedule-Next").flatMap { Timestamp(clampingRFC3339: $0) }
        all[id].nextRun = next?.rawValue ?? 0
        require(all[id].nextRun > timer.nextRun, id, "repeats a run", world)
        let latest = MachineClock.epoch + world.now + Self.clockError + period
        require(all[id].nextRun <= latest, id, "runs early", world)
    }

    /// Checks that a converged cluster fires the remaining timers.
    func finish(_ world: World) {
        _ = world.run(within: Simulation.recoveryTimeout) { !all.contains(where: \.isOwed) }
        if let id = all.firstIndex(where: \.isOwed) { require(false, id, "never fires", world) }
    }

    private func require(_ condition: Bool, _ id: Int, _ problem: String, _ world: World) {
        let kind = all[id].isSchedule ? "schedule" : "delayed message"
        world.checker.require(condition, "delayed messages", "\(kind) \(id) \(problem)")
    }
}
