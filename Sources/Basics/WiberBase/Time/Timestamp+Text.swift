extension Timestamp {
    /// Parses an RFC 3339 time with any UTC offset and up to nine fractional digits.
    ///
    /// Examples are `2026-11-23T00:36:04Z` and `2026-11-23T01:36:04.5+01:00`. Returns `nil` for
    /// other text, and for times outside the years 1970 to 2553.
    public init?(rfc3339 text: String) {
        guard let (seconds, fraction) = Self.parse(text), seconds >= 0 else { return nil }
        let (whole, isOver) = UInt64(seconds).multipliedReportingOverflow(by: 1_000_000_000)
        let (sum, isSumOver) = whole.addingReportingOverflow(fraction)
        guard !isOver, !isSumOver else { return nil }
        self.init(rawValue: sum)
    }

    /// Parses an RFC 3339 time of any year, and clamps it to 0 through `Int64.max` nanoseconds.
    ///
    /// Go's zero time, `0001-01-01T00:00:00Z`, becomes 0.
    public init?(clampingRFC3339 text: String) {
        guard let (seconds, fraction) = Self.parse(text) else { return nil }
        let whole = UInt64(min(max(seconds, 0), 10_000_000_000)) * 1_000_000_000
        self.init(rawValue: seconds < 0 ? 0 : min(whole + fraction, UInt64(Int64.max)))
    }

    /// Reads a producer's event time: RFC 3339, or nanoseconds since 1970 in decimal.
    public init?(eventTime text: String) {
        guard text.utf8.allSatisfy({ (48...57).contains($0) }) else {
            self.init(rfc3339: text)
            return
        }
        guard let nanoseconds = UInt64(text) else { return nil }
        self.init(rawValue: nanoseconds)
    }

    /// Returns the seconds since 1970, which may be negative, and the nanoseconds after them.
    private static func parse(_ text: String) -> (seconds: Int, fraction: UInt64)? {
        var reader = DateReader(rest: Array(text.utf8)[...])
        guard let year = reader.number(4), reader.take("-"), let month = reader.number(2),
            reader.take("-"), let day = reader.number(2), reader.take("T") || reader.take("t"),
            let hour = reader.number(2), reader.take(":"), let minute = reader.number(2),
            reader.take(":"), let second = reader.number(2), let fraction = reader.fraction(),
            let offset = reader.offset(), reader.rest.isEmpty,
            (1...12).contains(month),
            (1...Self.length(of: month, in: year)).contains(day),
            hour < 24, minute < 60, second < 60
        else { return nil }
        let days = Self.days(before: year, month) + day - 1
        return (days * 86_400 + hour * 3_600 + minute * 60 + second - offset, fraction)
    }

    private static func isLeap(_ year: Int) -> Bool {
        year.isMultiple(of: 4) && (!year.isMultiple(of: 100) || year.isMultiple(of: 400))
    }

    private static func length(of month: Int, in year: Int) -> Int {
        let lengths = [31, isLeap(year) ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]
        return lengths[month - 1]
    }

    /// The number of days from 1970-01-01 to the first day of a month.
    private static func days(before year: Int, _ month: Int) -> Int {
        let last = year - 1
        let leaps = last / 4 - last / 100 + last / 400 - (1_969 / 4 - 1_969 / 100 + 1_969 / 400)
        let months = (1..<month).reduce(0) { $0 + length(of: $1, in: year) }
        return (year - 1970) * 365 + leaps + months
    }
}

/// Consumes the fields of an RFC 3339 time.
private struct DateReader {
    var rest: ArraySlice<UInt8>

    mutating func take(_ text: Unicode.Scalar) -> Bool {
        guard rest.first == UInt8(ascii: text) else { return false }
        rest.removeFirst()
        return true
    }

    /// Reads a number of exactly `count` digits.
    mutating func number(_ count: Int) -> Int? {
        guard rest.count >= count, rest.prefix(count).allSatisfy({ (48...57).contains($0) }) else {
            return nil
        }
        defer { rest.removeFirst(count) }
        return rest.prefix(count).reduce(0) { $0 * 10 + Int($1) - 48 }
    }

    /// Reads a decimal point and one to nine digits as nanoseconds; 0 if there is no point.
    mutating func fraction() -> UInt64? {
        guard take(".") else { return 0 }
        let count = rest.prefix { (48...57).contains($0) }.count
        guard (1...9).contains(count), let digits = number(count) else { return nil }
        return (count..<9).reduce(UInt64(digits)) { value, _ in value * 10 }
    }

    /// Reads the UTC offset, in seconds east of UTC.
    mutating func offset() -> Int? {
        if take("Z") || take("z") { return 0 }
        let isWest = take("-")
        guard isWest || take("+"), let hours = number(2), take(":"), let minutes = number(2),
            hours < 24, minutes < 60
        else { return nil }
        return (isWest ? -1 : 1) * (hours * 3_600 + minutes * 60)
    }
}
