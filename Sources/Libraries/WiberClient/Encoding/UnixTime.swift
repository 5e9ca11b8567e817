#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

/// A time with the server's precision, which `Date` does not have.
public struct UnixTime: Sendable, Hashable, Comparable, CustomStringConvertible {
    private static let second: UInt64 = 1_000_000_000

    /// The nanoseconds since 1970-01-01T00:00:00Z.
    public var nanoseconds: UInt64

    /// Creates a time from the nanoseconds since 1970.
    public init(nanoseconds: UInt64) { self.nanoseconds = nanoseconds }

    /// Creates a time from a date, which is clamped to the years 1970 to 2554.
    public init(_ date: Date) {
        let value = (date.timeIntervalSince1970 * 1e9).rounded()
        nanoseconds = UInt64(exactly: value) ?? (value > 0 ? .max : 0)
    }

    /// Parses a time such as `2026-01-31T12:00:00.25Z`, which is clamped as a date is.
    public init?(rfc3339 text: String) {
        guard text.utf8.count <= 64 else { return nil }
        let whole = text.prefix { $0 != "." }
        let digits = text[whole.endIndex...].dropFirst().prefix { ("0"..."9").contains($0) }
        let fraction = UInt64((digits + "000000000").prefix(9))
        guard let fraction,
            let date = try? Date(whole + text[digits.endIndex...], strategy: .iso8601)
        else { return nil }
        let seconds = Int128(date.timeIntervalSince1970.rounded())
        nanoseconds = UInt64(clamping: seconds * Int128(Self.second) + Int128(fraction))
    }

    /// The time of this machine's clock.
    public static var now: UnixTime { UnixTime(Date()) }

    /// The time as a date, which is precise to about a microsecond.
    public var date: Date { Date(timeIntervalSince1970: Double(nanoseconds) / 1e9) }

    /// The time in RFC 3339, in UTC and with nine decimal places.
    public var description: String {
        let whole = Date(timeIntervalSince1970: Double(nanoseconds / Self.second))
        let fraction = String(Self.second + nanoseconds % Self.second).dropFirst()
        return "\(whole.formatted(.iso8601).dropLast()).\(fraction)Z"
    }

    /// Returns whether the first time is earlier than the second.
    public static func < (first: Self, second: Self) -> Bool {
        first.nanoseconds < second.nanoseconds
    }

    /// Adds a duration, and clamps the result.
    public static func + (time: Self, duration: Duration) -> Self {
        UnixTime(
            nanoseconds: UInt64(
                clamping: Int128(time.nanoseconds) + Int128(duration.wholeNanoseconds)
            )
        )
    }

    /// Subtracts a duration, and clamps the result.
    public static func - (time: Self, duration: Duration) -> Self { time + (.zero - duration) }
}
