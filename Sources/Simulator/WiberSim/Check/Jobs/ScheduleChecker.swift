import WiberBase
import WiberJetStream

/// Checks that each run of a queue's schedule is stored once, or counted as missed or as skipped
/// (docs/design/jobs.md#scheduled-runs).
final class ScheduleChecker {
    static let check = "scheduled runs"
    static let tenant = "cron"
    static let payload = "run"
    /// The time between two runs, in nanoseconds.
    static let period: UInt64 = 1_000_000_000

    private(set) var storedCount = 0
    /// The possible times of the first run, in periods since 1970.
    ///
    /// Each report implies that time: it is the next run, less the stored and the counted ones.
    private var firstRun = Int.min...Int.max
    private var lastReport = "nothing"
    /// The runs that have not ended.
    private var runs: [JobRecord] = []
    private var skippedCount: UInt64 = 0

    private var unfinished: JobRecord? { runs.first { $0.isStored && $0.phase != .dead } }

    /// Checks a run that the queue is about to have.
    func stored(_ run: JobRecord, _ world: World) {
        run.require(run.phase == .absent, Self.check, "is stored twice", world)
        if run.queue.skipsOverlaps, let earlier = unfinished {
            earlier.require(false, Self.check, "is unfinished when \(run.id) is added", world)
        }
        runs.removeAll { !$0.isStored }
        runs.append(run)
        storedCount += 1
        world.statistics.features.jobs.scheduledRuns += 1
    }

    /// Checks a new message of the schedule, which may skip a run only for an unfinished one.
    func logged(_ info: ScheduleInfo, in queue: PlannedQueue, _ world: World) {
        defer { skippedCount = info.skippedRuns }
        guard info.skippedRuns != skippedCount else { return }
        world.checker.require(
            queue.skipsOverlaps && unfinished != nil && info.skippedRuns == skippedCount + 1,
            Self.check,
            "the schedule of \(queue.name) counts \(info.skippedRuns) skipped runs after"
                + " \(skippedCount), and its unfinished run is \(unfinished?.id ?? "none")"
        )
    }

    /// Checks the reply to a request that was sent when ``storedCount`` was `before`.
    func reported(_ info: ScheduleInfo, storedBefore before: Int, _ world: World) {
        guard !info.isPaused else { return }
        let next = info.nextRun?.rawValue ?? 0
        let end = Int(next / Self.period) - Int(info.missedRuns + info.skippedRuns)
        let possible = end - storedCount...end - before
        let report =
            "the next run \(next) after \(before) to \(storedCount) stored, \(info.missedRuns)"
            + " missed and \(info.skippedRuns) skipped runs at \(world.now / 1_000_000) ms"
        let latest = MachineClock.epoch + world.now + Self.period + AttemptChecker.timeError
        world.checker.require(
            possible.overlaps(firstRun) && (1...latest).contains(next),
            Self.check,
            "the schedule for \(info.settings.subject) reports \(report), and before \(lastReport)"
        )
        firstRun = firstRun.clamped(to: possible)
        lastReport = report
    }
}
