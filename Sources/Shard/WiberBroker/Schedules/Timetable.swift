import WiberBase
package import WiberJetStream

/// The times at which a named schedule runs, in seconds since 1970.
struct Timetable {
    private enum Pattern {
        /// The multiples of a number of seconds.
        case every(Int)
        /// Follows the clock through a change of the offset, because the hour has a wildcard.
        case anyHour(Cron)
        /// Runs once for each local time, even if the clock skips or repeats it.
        case fixedHour(Cron)
    }

    /// The number of overdue cron times that are counted, which bounds the work after an outage.
    static let countedMax = 1_000
    private static let day = 86_400
    private static let textLengthMax = 256

    private let pattern: Pattern
    private let offset: (Int) -> Int

    init(_ settings: ScheduleRequest, zones: @escaping Schedule.Zones) throws(APIError) {
        let zone = settings.zone
        guard zone.isEmpty || zones(zone, 0) != nil else {
            throw .schedule("Unknown time zone: use an IANA name such as Europe/Berlin.")
        }
        guard let pattern = Self.pattern(settings.cron) else {
            throw .schedule(
                "Invalid cron expression: use five fields (minute, hour, day, month, weekday) such"
                    + " as `0 3 * * *`, a word such as `@daily`, or whole seconds up to a year"
                    + " such as `@every 90s`."
            )
        }
        if case .every = pattern, !zone.isEmpty {
            throw .schedule("`@every` has no time zone. Remove the zone, or use five fields.")
        }
        self.pattern = pattern
        offset = { zone.isEmpty ? 0 : zones(zone, $0) ?? 0 }
    }

    private static func pattern(_ text: String) -> Pattern? {
        guard text.utf8.count <= textLengthMax else { return nil }
        if text.utf8.starts(with: "@every ".utf8) {
            guard let span = DurationText.parse(text.utf8.dropFirst(7))?.nanoseconds,
                span % 1_000_000_000 == 0, case let seconds = Int(span / 1_000_000_000),
                (1...366 * day).contains(seconds)
            else { return nil }
            return .every(seconds)
        }
        let fields = (Schedule.shorthands.first { $0.0 == text }?.1 ?? "0 " + text).utf8
        guard let cron = Cron(fields, lastWeekday: 7) else { return nil }
        let hasWildcard = fields.split(separator: 32)[2].contains { "*?".utf8.contains($0) }
        return hasWildcard ? .anyHour(cron) : .fixedHour(cron)
    }

    /// Returns the first run after `time`, or `nil` if there is none.
    func next(after time: Int) -> Int? {
        switch pattern {
        case .every(let span): return (time / span + 1) * span
        case .anyHour(let cron): return cron.next(after: time, offset: offset)
        case .fixedHour(let cron):
            var local = time + offset(time)
            while let match = cron.next(after: local, offset: { _ in 0 }) {
                let run = firstTime(reaching: match)
                if run > time { return run }
                local = match
            }
            return nil
        }
    }

    /// Returns the last run from `first` through `now`, and the number of runs before it.
    ///
    /// - Precondition: `first` is a run, and is not after `now`.
    func overdue(from first: Int, through now: Int) -> (last: Int, earlier: Int) {
        if case .every(let span) = pattern {
            let count = (now - first) / span
            return (first + count * span, count)
        }
        var last = first
        for count in 0..<Self.countedMax {
            guard let run = next(after: last), run <= now else { return (last, count) }
            last = run
        }
        return (Self.first(in: last..<now) { next(after: $0) ?? .max > now }, Self.countedMax)
    }

    /// Returns the first time at which the clock shows `local`, or has jumped over it.
    private func firstTime(reaching local: Int) -> Int {
        let before = offset(local - Self.day)
        if offset(local - before) == before { return local - before }
        let after = offset(local + Self.day)
        guard after > before, offset(local - after) != after else { return local - after }
        return Self.first(in: (local - after)..<(local - before)) { offset($0) == after }
    }

    /// Returns the time from which a condition holds, or the end of the range.
    private static func first(in range: Range<Int>, where holds: (Int) -> Bool) -> Int {
        var rest = range
        while !rest.isEmpty {
            let middle = rest.lowerBound + rest.count / 2
            rest = holds(middle) ? rest.lowerBound..<middle : (middle + 1)..<rest.upperBound
        }
        return rest.lowerBound
    }
}

extension APIError {
    /// Refuses a request about a schedule.
    package static func schedule(_ text: String) -> APIError { APIError(400, 10_003, text) }
}
