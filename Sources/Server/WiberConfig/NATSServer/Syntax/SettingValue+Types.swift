import WiberBase

/// Typed values, by nats-server's rules.
///
/// An error says what was expected. The caller adds the name of the flag or key.
extension SettingValue {
    /// The factors of sizes; `k` is 1,000, and `kb`, `ki` and `kib` are 1,024.
    private static let units: [String: Int] = {
        var units = ["": 1]
        var (decimal, binary) = (1, 1)
        for letter in ["k", "m", "g", "t", "p", "e"] {
            (decimal, binary) = (decimal * 1_000, binary << 10)
            units[letter] = decimal
            for suffix in ["b", "i", "ib"] { units[letter + suffix] = binary }
        }
        return units
    }()

    /// The durations that settings may have, in nanoseconds.
    private static let durations = 1e8...86_400e9

    func string() throws(OptionError) -> String {
        guard case .text(let text) = self, text.utf8.count <= 1_024,
            text.utf8.allSatisfy({ $0 >= 32 })
        else { throw OptionError("expected one line of text, of at most 1,024 bytes") }
        return text
    }

    func nonEmptyString() throws(OptionError) -> String {
        guard self != .text("") else { throw OptionError("expected non-empty text") }
        return try string()
    }

    /// The text, or `nil` if it is empty.
    func optionalString() throws(OptionError) -> String? { self == .text("") ? nil : try string() }

    /// Whether this is a Boolean that is false.
    var isFalse: Bool { (try? flag()) == false }

    func flag() throws(OptionError) -> Bool {
        switch try string().lowercased() {
        case "true", "yes", "on", "enable", "enabled", "1": true
        case "false", "no", "off", "disable", "disabled", "0": false
        case _: throw OptionError("expected true or false")
        }
    }

    /// A whole number, which may have a unit as in `64MB`.
    func integer(in range: ClosedRange<Int>) throws(OptionError) -> Int {
        let text = try string()
        let digits = text.prefix { !$0.isLetter }
        if let number = Int(digits),
            let factor = Self.units[text.dropFirst(digits.count).lowercased()],
            case (let product, false) = number.multipliedReportingOverflow(by: factor),
            range.contains(product)
        {
            return product
        }
        let end = range.upperBound == .max ? "upwards" : "to \(range.upperBound)"
        throw OptionError("expected a whole number from \(range.lowerBound) \(end)")
    }

    /// The nearest number in `range`, or `nil` for zero or less, which select the default.
    func limit(in range: ClosedRange<Int>) throws(OptionError) -> Int? {
        guard let number = try? integer(in: Int.min...Int.max) else {
            throw OptionError("expected a whole number, which may have a unit such as MB")
        }
        return number > 0 ? min(max(number, range.lowerBound), range.upperBound) : nil
    }

    /// A duration from 100 ms to 24 hours; a number without a unit means seconds.
    func duration() throws(OptionError) -> Instant.Span {
        guard let nanoseconds = try nanoseconds(), Self.durations.contains(nanoseconds) else {
            throw OptionError("expected a duration from 100ms to 24h")
        }
        return Instant.Span(nanoseconds: UInt64(nanoseconds.rounded()))
    }

    /// The nearest duration from 100 ms to 24 hours, or `nil` for zero.
    func optionalDuration() throws(OptionError) -> Instant.Span? {
        guard let nanoseconds = try nanoseconds() else {
            throw OptionError("expected a duration, such as \"10s\"")
        }
        let nearest = min(max(nanoseconds, Self.durations.lowerBound), Self.durations.upperBound)
        return nanoseconds == 0 ? nil : Instant.Span(nanoseconds: UInt64(nearest.rounded()))
    }

    /// The nearest duration from a second to about 30 years, or `nil` for zero.
    func lifetime() throws(OptionError) -> Instant.Span? {
        guard let nanoseconds = try nanoseconds() else {
            throw OptionError("expected a duration, such as \"72h\"")
        }
        return nanoseconds == 0
            ? nil : Instant.Span(nanoseconds: UInt64(min(max(nanoseconds, 1e9), 1e18)))
    }

    /// Parses seconds, or terms with units and fractions such as `1m1.5s`.
    private func nanoseconds() throws(OptionError) -> Double? {
        let text = try string()
        var rest = (text.contains(where: \.isLetter) ? text : text + "s")[...]
        var sum = 0.0
        repeat {
            let digits = rest.prefix { $0.isNumber || $0 == "." }
            let unit = rest.dropFirst(digits.count).prefix(while: \.isLetter)
            guard let number = Double(digits), let factor = Quantities.nanoseconds("1" + unit)
            else { return nil }
            sum += number * Double(factor)
            rest = rest[unit.endIndex...]
        } while !rest.isEmpty
        return sum
    }

    /// A port; -1 means any free port, and 0 the default.
    func port() throws(OptionError) -> Int { try integer(in: -1...65_535) }

    /// A host name or IP address; `nil` if the value is empty.
    func host() throws(OptionError) -> String? {
        var text = try string()
        if text.hasPrefix("["), text.hasSuffix("]") { text = String(text.dropFirst().dropLast()) }
        guard !text.isEmpty else { return nil }
        guard HostName.isValid(text) else {
            throw OptionError("expected a host name or IP address, such as 127.0.0.1")
        }
        return text
    }

    /// `HOST:PORT`, `:PORT` or `PORT`.
    func address() throws(OptionError) -> (host: String?, port: Int) {
        let text = try string()
        guard let colon = text.lastIndex(of: ":") else { return (nil, try port()) }
        return (
            try Self.text(String(text[..<colon])).host(),
            try Self.text(String(text[colon...].dropFirst())).port()
        )
    }
}
