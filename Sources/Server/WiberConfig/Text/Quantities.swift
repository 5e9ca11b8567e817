import WiberBase

/// Parses sizes and durations with units.
package enum Quantities {
    /// Parses a size in bytes, such as `1048576`, `1MiB` or `500 MB`.
    ///
    /// Returns `nil` for invalid text, which includes fractions and signs.
    package static func bytes(_ text: String) -> UInt64? { SizeText.parse(text.utf8) }

    /// Parses a duration such as `100ms`, `1h30m` or `7d`; `nil` if it is invalid or has no unit.
    package static func nanoseconds(_ text: String) -> UInt64? {
        let second: UInt64 = 1_000_000_000
        let units: [String: UInt64] = [
            "ns": 1, "us": 1_000, "µs": 1_000, "ms": 1_000_000, "s": second, "m": 60 * second,
            "min": 60 * second, "h": 3_600 * second, "d": 86_400 * second, "w": 604_800 * second,
        ]
        var rest = text[...]
        var sum: UInt64 = 0
        repeat {
            guard let part = term(&rest, units) else { return nil }
            sum += part  // Both are at most Int64.max: this cannot overflow.
            guard sum <= UInt64(Int64.max) else { return nil }
        } while !rest.isEmpty
        return sum
    }

    /// Consumes one number with its unit from the start of `text`.
    private static func term(_ text: inout Substring, _ units: [String: UInt64]) -> UInt64? {
        let digits = text.prefix { $0.isASCII && $0.isNumber }
        let unit = text.dropFirst(digits.count).drop { $0 == " " }.prefix { $0.isLetter }
        guard let number = UInt64(digits), let factor = units[unit.lowercased()] else { return nil }
        text = text[unit.endIndex...]
        let (product, overflow) = number.multipliedReportingOverflow(by: factor)
        return overflow || product > UInt64(Int64.max) ? nil : product
    }

    /// A whole number from 0 to 100, with an optional `%`.
    static func percent(_ text: String) -> Int? {
        Int(text.hasSuffix("%") ? text.dropLast() : text[...])
            .flatMap { (0...100).contains($0) ? $0 : nil }
    }
}
