extension Duration {
    private static let units: [String: Double] = [
        "ns": 1e-9, "us": 1e-6, "µs": 1e-6, "ms": 1e-3, "s": 1, "m": 60, "h": 3_600,
        "min": 60, "d": 86_400, "w": 604_800,
    ]

    /// The nanoseconds, clamped to the range of the protocol's numbers.
    var wholeNanoseconds: Int64 { Int64(clamping: attoseconds / 1_000_000_000) }

    /// The duration as headers and metadata spell it, rounded down to milliseconds.
    var settingText: String {
        let milliseconds = wholeNanoseconds / 1_000_000
        return milliseconds % 1_000 == 0 ? "\(milliseconds / 1_000)s" : "\(milliseconds)ms"
    }

    /// Parses a duration such as `250ms` or `1m30s`.
    init?(settingText text: String) {
        var rest = text.filter { $0 != " " }[...]
        var seconds = 0.0
        repeat {
            let number = rest.prefix { !$0.isLetter }
            let unit = rest[number.endIndex...].prefix(while: \.isLetter)
            guard let value = Double(number), let factor = Self.units[unit.lowercased()] else {
                return nil
            }
            seconds += value * factor
            rest = rest[unit.endIndex...]
        } while !rest.isEmpty
        guard let nanoseconds = Int64(exactly: (seconds * 1e9).rounded()) else { return nil }
        self = .nanoseconds(nanoseconds)
    }
}
