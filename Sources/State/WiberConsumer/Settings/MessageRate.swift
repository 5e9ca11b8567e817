public import WiberBase

/// A limit of ``count`` deliveries in each ``period``, which may all be used at once after a pause.
public struct MessageRate: Equatable, Sendable {
    /// The number of deliveries, from 1 to 1,000,000.
    public let count: UInt64
    /// The period in nanoseconds, from a millisecond to a day.
    public let period: UInt64

    /// A description of the texts that ``init(_:)`` accepts, for errors.
    public static let syntax =
        "a number of messages from 1 to 1000000 and a period of up to a day, such as 100/s, 30/m,"
        + " 1000/h, 5/d or 1/10ms"

    private static let units: [ByteString: UInt64] = [
        "ms": 1_000_000, "s": 1_000_000_000, "m": 60_000_000_000, "h": 3_600_000_000_000,
        "d": 86_400_000_000_000,
    ]

    /// Parses a rate such as `100/s`, `30/m` or `1/10ms`, or a number of messages per second.
    public init?(_ text: some UTF8Text) {
        let parts = Array(text.utf8)
            .split(separator: UInt8(ascii: "/"), maxSplits: 1, omittingEmptySubsequences: false)
        let span = parts.count == 2 ? parts[1] : [UInt8(ascii: "s")]
        let digits = span.prefix { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }
        guard let count = UInt64(ByteString(bytes: parts[0]).text), (1...1_000_000).contains(count),
            let unit = Self.units[ByteString(bytes: span.dropFirst(digits.count))],
            let number = digits.isEmpty ? 1 : UInt64(ByteString(bytes: digits).text),
            (1...86_400_000_000_000 / unit).contains(number)
        else { return nil }
        (self.count, period) = (count, number * unit)
    }

    /// The time in which one delivery is earned, in nanoseconds.
    var interval: UInt64 { (period + count - 1) / count }
}

extension MessageRate: CustomStringConvertible {
    /// The rate with the largest unit that divides its period, such as `10/s` or `1/100ms`.
    public var description: String {
        let unit = Self.units.filter { period % $0.value == 0 }.max { $0.value < $1.value }
        let number = period / (unit?.value ?? 1)
        return "\(count)/" + (number == 1 ? "" : "\(number)") + (unit?.key.text ?? "")
    }
}
