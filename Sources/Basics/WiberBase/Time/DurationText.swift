/// Durations with units, such as `250ms`, `1.5s`, `1h30m` or `3d`.
public enum DurationText {
    private static let second: UInt64 = 1_000_000_000

    static func isDigit(_ byte: UInt8) -> Bool { (48...57).contains(byte) }

    /// Parses a duration in any of Wiber's own options, files, headers and keys.
    ///
    /// The syntax adds the units `min`, `d` and `w` to Go's, and allows capitals and spaces before a unit.
    ///
    /// - Returns: `nil` if the text is not a duration, or if the value overflows.
    public static func parse(_ text: some Collection<UInt8>) -> Instant.Span? {
        parse(text) { name in
            switch name.drop(while: { $0 == " " }).lowercased() {
            case "min": 60 * second
            case "d": 86_400 * second
            case "w": 604_800 * second
            case let other: goUnit(other)
            }
        }
    }

    /// Parses only Go's notation, for the texts that nats-server defines.
    public static func parseGo(_ text: some Collection<UInt8>) -> Instant.Span? {
        parse(text, unit: goUnit)
    }

    private static func parse(
        _ text: some Collection<UInt8>,
        unit: (String) -> UInt64?
    ) -> Instant.Span? {
        guard !text.isEmpty else { return nil }
        var rest = ArraySlice(text)
        var sum: UInt64 = 0
        while !rest.isEmpty {
            let digits = rest.prefix(while: isDigit)
            rest = rest[digits.endIndex...]
            var fraction: ArraySlice<UInt8> = []
            if rest.first == UInt8(ascii: ".") {
                fraction = rest.dropFirst().prefix(while: isDigit)
                rest = rest[(rest.startIndex + 1 + fraction.count)...]
            }
            let name = rest.prefix { !isDigit($0) && $0 != UInt8(ascii: ".") }
            rest = rest[name.endIndex...]
            guard !(digits.isEmpty && fraction.isEmpty),
                let unit = unit(String(decoding: name, as: UTF8.self)),
                let part = scaled(digits, fraction: fraction, unit: unit)
            else { return nil }
            let (total, isOver) = sum.addingReportingOverflow(part)
            guard !isOver else { return nil }
            sum = total
        }
        return Instant.Span(nanoseconds: sum)
    }

    /// Formats a duration as Go does: `0s`, `250ms`, `1.5s` or `1h30m0s`.
    public static func format(nanoseconds: UInt64) -> String {
        switch nanoseconds {
        case 0: return "0s"
        case ..<1_000: return "\(nanoseconds)ns"
        case ..<1_000_000: return decimal(nanoseconds, unit: 1_000) + "\u{b5}s"
        case ..<second: return decimal(nanoseconds, unit: 1_000_000) + "ms"
        case _:
            let minutes = nanoseconds / (60 * second)
            return (minutes >= 60 ? "\(minutes / 60)h" : "")
                + (minutes > 0 ? "\(minutes % 60)m" : "")
                + decimal(nanoseconds % (60 * second), unit: second) + "s"
        }
    }

    /// Divides by a power of ten, and leaves out trailing zeros.
    private static func decimal(_ number: UInt64, unit: UInt64) -> String {
        var fraction = String(unit + number % unit).dropFirst()
        while fraction.last == "0" { fraction.removeLast() }
        return "\(number / unit)" + (fraction.isEmpty ? "" : ".\(fraction)")
    }

    private static func goUnit(_ name: String) -> UInt64? {
        switch name {
        case "ns": 1
        case "us", "\u{b5}s", "\u{3bc}s": 1_000
        case "ms": 1_000_000
        case "s": second
        case "m": 60 * second
        case "h": 3_600 * second
        case _: nil
        }
    }

    /// Converts a decimal number of units to nanoseconds, rounding down; `nil` on overflow.
    private static func scaled(
        _ digits: ArraySlice<UInt8>,
        fraction: ArraySlice<UInt8>,
        unit: UInt64
    ) -> UInt64? {
        var number: UInt64 = 0
        for digit in digits {
            let (tens, isOver) = number.multipliedReportingOverflow(by: 10)
            let (sum, isMore) = tens.addingReportingOverflow(UInt64(digit - 48))
            guard !isOver, !isMore else { return nil }
            number = sum
        }
        let (whole, isOver) = number.multipliedReportingOverflow(by: unit)
        var (part, scale): (UInt64, UInt64) = (0, unit)
        for digit in fraction {
            scale /= 10
            part += UInt64(digit - 48) * scale  // Cannot overflow: a unit is at most a week.
        }
        let (sum, isMore) = whole.addingReportingOverflow(part)
        return isOver || isMore ? nil : sum
    }
}
