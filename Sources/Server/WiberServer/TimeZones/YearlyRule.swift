/// A time zone's rule for all years, such as `CET-1CEST,M3.5.0,M10.5.0/3` (RFC 9636 §3.3).
struct YearlyRule: Equatable, Sendable {
    private enum Day: Equatable {
        /// `Mm.w.d`, where week 5 is the last one and weekday 0 is Sunday.
        case weekday(month: Int, week: Int, weekday: Int)
        /// `Jn` from 1 to 365, which never counts 29 February.
        case withoutLeapDay(Int)
        /// `n` from 0 to 365.
        case ofYear(Int)
    }

    /// The local time of a change, whose seconds can reach into other days.
    private struct Moment: Equatable {
        let day: Day
        let seconds: Int
    }

    private struct Summer: Equatable {
        let offset: Int
        let start, end: Moment
    }

    private struct Parser {
        var rest: ArraySlice<UInt8>

        mutating func skip(_ mark: Unicode.Scalar) -> Bool {
            guard rest.first == UInt8(ascii: mark) else { return false }
            rest.removeFirst()
            return true
        }

        /// Skips an abbreviation such as `CET` or `<+03>`.
        mutating func skipName() -> Bool {
            guard skip("<") else {
                let count = rest.prefix { (0x61...0x7a).contains($0 | 0x20) }.count
                rest.removeFirst(count)
                return count > 0
            }
            rest = rest.drop { $0 != UInt8(ascii: ">") }
            return skip(">")
        }

        mutating func number(in range: ClosedRange<Int>) -> Int? {
            let digits = rest.prefix(3).prefix { (0x30...0x39).contains($0) }
            rest.removeFirst(digits.count)
            let value = digits.reduce(0) { 10 * $0 + Int($1 - 0x30) }
            return digits.isEmpty || !range.contains(value) ? nil : value
        }

        /// Reads `[+-]h[:m[:s]]` as seconds.
        mutating func time() -> Int? {
            let sign = !skip("+") && skip("-") ? -1 : 1
            guard let hours = number(in: 0...167),
                let minutes = skip(":") ? number(in: 0...59) : 0,
                let seconds = skip(":") ? number(in: 0...59) : 0
            else { return nil }
            return sign * (3_600 * hours + 60 * minutes + seconds)
        }

        /// Reads an offset, which this format counts towards the west.
        mutating func offset() -> Int? {
            time().flatMap { abs($0) <= ZoneRules.offsetMax ? -$0 : nil }
        }

        mutating func day() -> Day? {
            if skip("J") { return number(in: 1...365).map(Day.withoutLeapDay) }
            guard skip("M") else { return number(in: 0...365).map(Day.ofYear) }
            guard let month = number(in: 1...12), skip("."), let week = number(in: 1...5),
                skip("."), let weekday = number(in: 0...6)
            else { return nil }
            return .weekday(month: month, week: week, weekday: weekday)
        }

        mutating func moment() -> Moment? {
            guard skip(","), let day = day(), let seconds = skip("/") ? time() : 7_200 else {
                return nil
            }
            return Moment(day: day, seconds: seconds)
        }
    }

    private static let secondsPerDay = 86_400
    /// The average length of a year, in seconds.
    private static let secondsPerYear = 31_556_952

    private let standard: Int
    private var summer: Summer?

    /// Parses a rule, or returns `nil` if it is malformed.
    init?(_ text: ArraySlice<UInt8>) {
        var parser = Parser(rest: text)
        guard parser.skipName(), let standard = parser.offset() else { return nil }
        self.standard = standard
        guard !parser.rest.isEmpty else { return }
        guard parser.skipName(),
            let offset = parser.rest.first == UInt8(ascii: ",")
                ? standard + 3_600 : parser.offset(),
            let start = parser.moment(), let end = parser.moment(), parser.rest.isEmpty
        else { return nil }
        summer = Summer(offset: offset, start: start, end: end)
    }

    /// Returns the seconds by which the zone is ahead of UTC at a Unix time.
    func offset(at time: Int) -> Int {
        guard let summer else { return standard }
        let year = 1970 + min(max(0, time / Self.secondsPerYear), 1 << 20)
        // The estimate can be a year off, and a change can lie in the next or the previous year.
        var latest = (time: Int.min, offset: standard)
        for year in (year - 2)...(year + 1) {
            let start = Self.localTime(of: summer.start, in: year) - standard
            let end = Self.localTime(of: summer.end, in: year) - summer.offset
            // A summer that starts just as the previous one ends lasts all year.
            if start <= time, start >= latest.time { latest = (start, summer.offset) }
            if end <= time, end > latest.time { latest = (end, standard) }
        }
        return latest.offset
    }

    private static func localTime(of moment: Moment, in year: Int) -> Int {
        let days: Int
        switch moment.day {
        case .ofYear(let day): days = firstDay(of: 1, in: year) + day
        case .withoutLeapDay(let day):
            days =
                day < 60
                ? firstDay(of: 1, in: year) + day - 1 : firstDay(of: 3, in: year) + day - 60
        case .weekday(let month, let week, let weekday):
            let first = firstDay(of: month, in: year)
            let day = first + (weekday - (first + 4) % 7 + 7) % 7 + 7 * (week - 1)
            days = day < firstDay(of: month + 1, in: year) ? day : day - 7
        }
        return days * secondsPerDay + moment.seconds
    }

    /// Returns the first day of a month in days since 1970, where month 13 is the next January.
    private static func firstDay(of month: Int, in year: Int) -> Int {
        // Years that start in March have their leap day last.
        let years = month < 3 ? year - 1 : year
        let ofYear = (153 * ((month + 9) % 12) + 2) / 5
        return 365 * years + years / 4 - years / 100 + years / 400 + ofYear - 719_468
    }
}
