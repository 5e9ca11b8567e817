/// The numbers and lists in the text of findings.
enum Wording {
    /// The time for which a past loss stays in the list as a notice, in milliseconds.
    static let memory: UInt64 = 86_400_000

    /// A number of things: `1 topic`, `1,234 topics`.
    static func count(
        _ number: some BinaryInteger,
        _ noun: String,
        _ plural: String? = nil
    ) -> String {
        var digits = Array(String(number))
        for index in stride(from: digits.count - 3, to: 0, by: -3) { digits.insert(",", at: index) }
        return String(digits) + " " + (number == 1 ? noun : plural ?? noun + "s")
    }

    /// A duration, rounded down to the largest unit of which it has at least two: `90 seconds`.
    static func duration(milliseconds: UInt64) -> String {
        let units: [(String, UInt64)] = [
            ("day", 86_400_000), ("hour", 3_600_000), ("minute", 60_000),
        ]
        let (name, length) = units.first { milliseconds >= 2 * $0.1 } ?? ("second", 1_000)
        return count(milliseconds / length, name)
    }

    /// A size, rounded down to one decimal: `512 B`, `1.5 GiB`.
    static func size(_ bytes: UInt64) -> String {
        let units: [(String, UInt64)] = [
            ("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10),
        ]
        let (name, length) = units.first { bytes >= $0.1 } ?? ("B", 1)
        let tenths = bytes % length * 10 / length
        return "\(bytes / length)\(tenths == 0 ? "" : ".\(tenths)") \(name)"
    }

    /// A rate such as `6 messages per minute`, in the unit that suits the rate `other`.
    static func rate(_ perSecond: Double, beside other: Double) -> String {
        let (amount, unit) = other < 10 ? (perSecond * 60, "minute") : (perSecond, "second")
        return count(UInt64(exactly: amount.rounded()) ?? 0, "message") + " per " + unit
    }

    /// Joins names as in `n1, n2 and n3`.
    static func list(_ names: [String]) -> String {
        guard names.count > 1, let last = names.last else { return names.joined() }
        return names.dropLast().joined(separator: ", ") + " and " + last
    }

    /// Splits an explanation into its first sentence and the advice that follows, if there is any.
    static func split(_ explanation: String) -> (cause: String, advice: String?) {
        let parts = explanation.split(separator: ". ", maxSplits: 1)
        return parts.count == 2 ? (parts[0] + ".", String(parts[1])) : (explanation, nil)
    }
}
