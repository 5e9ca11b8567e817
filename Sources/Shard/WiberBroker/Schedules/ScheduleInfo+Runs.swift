import WiberBase
import WiberJetStream

/// The rules by which a named schedule moves from one run to the next.
extension ScheduleInfo {
    /// The delay after which the rule `skip` drops a run, in seconds.
    private static let latenessMax = 60
    /// A last run that is further ahead comes from a wrong clock, in seconds.
    static let clockStepMax = 3_600

    /// Returns whether the next run is due.
    func isDue(at now: Timestamp) -> Bool { nextRun.map { $0 <= now } == true }

    /// Plans the first run after `now`, unless the schedule is paused.
    mutating func start(_ times: Timetable, at now: Timestamp) {
        var from = now.wholeSeconds
        // A clock that was set back must not repeat a run.
        if let last = lastRun?.wholeSeconds, last <= from + Self.clockStepMax {
            from = max(from, times.end(ofRun: last, plannedWith: lastOffset))
        }
        plan(isPaused ? nil : times.next(after: from), times)
    }

    private mutating func plan(_ time: Int?, _ times: Timetable) {
        nextRun = time.map(Timestamp.init(wholeSeconds:))
        nextOffset = time.flatMap(times.zoneOffset)
    }

    /// Plans the next run again if a clock that was far ahead has skipped earlier times.
    mutating func replan(_ times: Timetable, at now: Timestamp) {
        guard let planned = nextRun?.wholeSeconds,
            let latest = times.next(after: now.wholeSeconds + Self.clockStepMax), latest < planned
        else { return }
        var new = self
        new.start(times, at: now)
        // A run that has merely happened too early is not repeated.
        if new.nextRun != lastRun { self = new }
    }

    /// Passes all due times, and returns the last one if it runs; the others count as missed.
    ///
    /// If it `wouldOverlap`, the last time counts as skipped.
    mutating func takeRun(
        _ times: Timetable,
        at now: Timestamp,
        wouldOverlap: Bool = false,
        mayRun: (Timestamp) -> Bool
    ) -> Timestamp? {
        guard let first = nextRun, first <= now else { return nil }
        let (last, earlier) = times.overdue(
            from: first.wholeSeconds,
            plannedWith: nextOffset,
            through: now.wholeSeconds
        )
        let time = Timestamp(wholeSeconds: last)
        let offset = earlier == 0 ? nextOffset : times.zoneOffset(at: last)
        let isLate = settings.missed == "skip" && now.wholeSeconds - last > Self.latenessMax
        let runs = !wouldOverlap && !isLate && mayRun(time)
        if wouldOverlap {
            skippedRuns &+= 1
            lastSkipped = time
        }
        var missed = UInt64(earlier + (runs || wouldOverlap ? 0 : 1))
        if Mutant.scheduleRunSkipped.isOn { missed = 0 }
        missedRuns &+= missed
        if missed > 0 { lastMissed = now }
        let end = max(now.wholeSeconds, times.end(ofRun: last, plannedWith: offset))
        plan(times.next(after: end), times)
        if Mutant.scheduleRunRepeated.isOn, runs, lastRun != time { nextRun = time }
        guard runs else { return nil }
        lastRun = time
        lastOffset = offset
        return time
    }
}

extension Timestamp {
    /// The seconds since 1970, rounded down.
    var wholeSeconds: Int { Int(rawValue / 1_000_000_000) }

    init(wholeSeconds: Int) {
        let seconds = Swift.min(UInt64(clamping: wholeSeconds), UInt64.max / 1_000_000_000)
        self.init(seconds * 1_000_000_000)
    }
}
