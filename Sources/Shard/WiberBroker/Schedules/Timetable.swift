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

    /// The name and the values of each cron field after the second.
    private static let fieldRules = [
        ("minute", "0 to 59"), ("hour", "0 to 23"), ("day", "1 to 31, or `L` for the last day"),
        ("month", "1 to 12, or `jan` to `dec`"),
        (
            "weekday",
            "0 to 7, `sun` to `sat`, `1#2` for the second Monday, or `5L` for the last Friday"
        ),
    ]

    private let pattern: Pattern
    private let hasZone: Bool
    private let offset: (Int) -> Int

    init(_ settings: ScheduleRequest, zones: @escaping Schedule.Zones) throws(APIError) {
        let zone = settings.zone
        guard zone.isEmpty || zones(zone, 0) != nil else {
            throw .schedule("Unknown time zone: use an IANA name such as Europe/Berlin.")
        }
        let pattern = try Self.pattern(settings.cron)
        if case .every = pattern, !zone.isEmpty {
            throw .schedule("`@every` has no time zone. Remove the zone, or use five fields.")
        }
        self.pattern = pattern
        hasZone = !zone.isEmpty
        offset = { zone.isEmpty ? 0 : zones(zone, $0) ?? 0 }
    }

    private static func pattern(_ text: String) throws(APIError) -> Pattern {
        guard text.utf8.count <= textLengthMax else {
            throw invalid("it has more than \(textLengthMax) bytes. Use ranges or steps")
        }
        if text.utf8.starts(with: "@every".utf8) {
            guard text.utf8.starts(with: "@every ".utf8),
                let span = DurationText.parse(text.utf8.dropFirst(7))?.nanoseconds,
                span % 1_000_000_000 == 0, case let seconds = Int(span / 1_000_000_000),
                (1...366 * day).contains(seconds)
            else { throw invalid("`@every` needs whole seconds up to a year, as in `@every 90s`") }
            return .every(seconds)
        }
        let shorthand = Schedule.shorthands.first { $0.0 == text }?.1
        guard shorthand != nil || text.utf8.first != UInt8(ascii: "@") else {
            throw invalid(
                "the word is unknown. Use `@hourly`, `@daily`, `@weekly`, `@monthly`, `@yearly`,"
                    + " or `@every` with a duration"
            )
        }
        let fields = (shorthand ?? "0 " + text).utf8
        let cron: Cron
        do { cron = try Cron(fields, .extended) } catch { throw invalid(describe(error)) }
        let hasWildcard = fields.split(separator: 32)[2].contains { "*?".utf8.contains($0) }
        return hasWildcard ? .anyHour(cron) : .fixedHour(cron)
    }

    /// Describes a problem without the field for the second, which the user has not written.
    private static func describe(_ problem: Cron.Problem) -> String {
        switch problem {
        case .fieldCount(let count):
            return "it needs 5 fields (minute, hour, day, month, weekday) as in `0 3 * * *`,"
                + " and has \(count - 1)"
        case .item(let text, let field):
            let (name, values) = fieldRules[field - 1]
            return "the \(name) field cannot have `\(text)`. Use \(values). A field can also have"
                + " `*`, a list, a range or a step"
        }
    }

    private static func invalid(_ reason: String) -> APIError {
        .schedule("Invalid cron expression: \(reason).")
    }

    /// Returns the zone's offset from UTC at a time, or `nil` without a zone.
    func zoneOffset(at time: Int) -> Int? { hasZone ? offset(time) : nil }

    /// Returns the time through which no run follows one that was planned with an offset.
    ///
    /// Under other rules for the zone, the same local time can come later, and must not run again.
    /// A schedule that runs in every hour just follows the clock.
    func end(ofRun time: Int, plannedWith planned: Int?) -> Int {
        switch pattern {
        case .every: return time
        case .anyHour(let cron) where cron.hasAllHours: return time
        case .anyHour, .fixedHour:
            // An imported schedule can have any number.
            guard let planned, (-Self.day...Self.day).contains(planned) else { return time }
            return time + max(0, planned - offset(time))
        }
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
    /// - Precondition: `first` is a run with the offset `planned`, and is not after `now`.
    func overdue(
        from first: Int,
        plannedWith planned: Int? = nil,
        through now: Int
    ) -> (last: Int, earlier: Int) {
        if case .every(let span) = pattern {
            let count = (now - first) / span
            return (first + count * span, count)
        }
        var last = first
        for count in 0..<Self.countedMax {
            let start = count == 0 ? end(ofRun: first, plannedWith: planned) : last
            guard let run = next(after: start), run <= now else { return (last, count) }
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
