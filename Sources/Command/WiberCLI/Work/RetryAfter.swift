import Foundation

/// Reads the header `Retry-After` (RFC 9110 §10.2.3).
enum RetryAfter {
    /// The range of a delay in seconds, whose lower bound keeps the worker from spinning.
    private static let bounds = 1.0...365 * 86_400
    private static let months = [
        "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
    ]

    /// Returns the delay for a number of seconds or a date; `nil` if the value is neither.
    ///
    /// A date counts from the response's own `date`, so that the two clocks need not agree.
    static func delay(_ value: String?, date: String?, now: Date) -> Duration? {
        guard let value else { return nil }
        let isNumber = value.utf8.allSatisfy { (UInt8(ascii: "0")...UInt8(ascii: "9")) ~= $0 }
        let start = date.flatMap(parse) ?? now
        guard let seconds = isNumber ? Double(value) : parse(value)?.timeIntervalSince(start) else {
            return nil
        }
        return .seconds(min(max(seconds, bounds.lowerBound), bounds.upperBound))
    }

    /// Parses the three forms of RFC 9110 §5.6.7.
    private static func parse(_ text: String) -> Date? {
        var words = text.split { ", -".contains($0) }.dropFirst().map(String.init)
        // The form of `asctime` has the month, the day, the time and the year.
        if words.count == 4 { words = [words[1], words[0], words[3], words[2], "GMT"] }
        guard words.count == 5, words[4] == "GMT", let day = UInt8(words[0]),
            let month = months.firstIndex(of: words[1]), let year = UInt16(words[2])
        else { return nil }
        let fullYear = Int(year) + (words[2].count == 2 ? 2_000 : 0)
        let date = String(format: "%04d-%02d-%02d", fullYear, month + 1, Int(day))
        return try? Date("\(date)T\(words[3])Z", strategy: .iso8601)
    }
}
