/// Log time: nanoseconds since 1970-01-01 UTC, strictly increasing within a topic.
public struct Timestamp: Identifier {
    /// Nanoseconds since 1970-01-01 UTC.
    public let rawValue: UInt64
    /// Wraps nanoseconds.
    public init(rawValue: UInt64) { self.rawValue = rawValue }

    /// RFC 3339 in UTC with nine fractional digits: `2026-11-23T00:36:04.000000001Z`.
    public var rfc3339: String {
        var bytes: [UInt8] = []
        appendRFC3339(to: &bytes)
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Appends ``rfc3339`` as 30 ASCII bytes.
    ///
    /// The date conversion follows Howard Hinnant, "chrono-Compatible Low-Level Date Algorithms".
    public func appendRFC3339(to bytes: inout [UInt8]) {
        let seconds = rawValue / 1_000_000_000
        let shifted = seconds / 86_400 + 719_468
        let era = shifted / 146_097
        let dayOfEra = shifted % 146_097
        let yearOfEra =
            (dayOfEra - dayOfEra / 1_460 + dayOfEra / 36_524 - dayOfEra / 146_096) / 365
        let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
        let monthFromMarch = (5 * dayOfYear + 2) / 153
        let month = monthFromMarch < 10 ? monthFromMarch + 3 : monthFromMarch - 9
        let year = yearOfEra + era * 400 + (month <= 2 ? 1 : 0)
        let secondOfDay = seconds % 86_400
        let start = bytes.count
        bytes.appendLiteral("0000-00-00T00:00:00.000000000Z")
        bytes.withUnsafeMutableBufferPointer { text in
            @inline(__always)
            func write(_ value: UInt64, _ positions: Range<Int>) {
                var rest = value
                for position in positions.reversed() {
                    text[start + position] &+= UInt8(truncatingIfNeeded: rest % 10)
                    rest /= 10
                }
            }
            write(year, 0..<4)
            write(month, 5..<7)
            write(dayOfYear - (153 * monthFromMarch + 2) / 5 + 1, 8..<10)
            write(secondOfDay / 3_600, 11..<13)
            write(secondOfDay / 60 % 60, 14..<16)
            write(secondOfDay % 60, 17..<19)
            write(rawValue % 1_000_000_000, 20..<29)
        }
    }
}
