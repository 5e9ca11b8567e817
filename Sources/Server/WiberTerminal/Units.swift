import Foundation
import WiberBase

/// Formats numbers, sizes and durations for display.
package enum Units {
    /// A number with thousands separators: `1,234,567`.
    package static func count(_ number: some BinaryInteger) -> String {
        CountText(number).description
    }

    /// A number of things: `1 message`, `1,234 messages`.
    package static func count(_ number: some BinaryInteger, _ noun: String) -> String {
        CountText(number, noun).description
    }

    /// A size in binary units, with at most one decimal: `512 B`, `1.5 KiB`, `1 GiB`.
    package static func bytes(_ bytes: some BinaryInteger) -> String {
        guard bytes >= 1_024 else { return "\(bytes) B" }
        let units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"]
        var value = Double(bytes)
        var index = 0
        // Anything larger would be rounded to 1024.
        while value >= 1_023.95, index < units.count - 1 {
            value /= 1_024
            index += 1
        }
        return "\(decimal(value)) \(units[index])"
    }

    /// A rate, with one decimal if it is small: `0.3`, `12,500`.
    package static func rate(_ perSecond: Double) -> String {
        guard perSecond >= 100, let whole = UInt64(exactly: perSecond.rounded()) else {
            return decimal(perSecond)
        }
        return count(whole)
    }

    /// An exact duration in the form that options accept: `500ms`, `1h30m`, `24h`, `7d`.
    package static func duration(milliseconds: UInt64) -> String {
        let day: UInt64 = 86_400_000
        var units: [(String, UInt64)] = [("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)]
        if milliseconds >= 2 * day { units.insert(("d", day), at: 0) }
        var rest = milliseconds
        var text = ""
        for (name, length) in units where rest >= length {
            text += "\(rest / length)\(name)"
            rest %= length
        }
        return text.isEmpty ? "0s" : text
    }

    /// An age, rounded down to its largest unit: `12s`, `5m`, `3d`.
    package static func age(seconds: UInt64) -> String {
        let units: [(String, UInt64)] = [("d", 86_400), ("h", 3_600), ("m", 60)]
        let (name, length) = units.first { seconds >= $0.1 } ?? ("s", 1)
        return "\(seconds / length)\(name)"
    }

    /// A measured duration, without its sign: `0.142 ms`, `2.000 s`, `60.0 d`.
    package static func measured(milliseconds: Double) -> String {
        let size = abs(milliseconds)
        let units: [(String, Double)] = [("d", 86_400_000), ("h", 3_600_000), ("min", 60_000)]
        if let (name, length) = units.first(where: { size >= 2 * $0.1 }) {
            return String(format: "%.1f ", size / length) + name
        }
        return size < 1_000 ? String(format: "%.3f ms", size) : String(format: "%.3f s", size / 1e3)
    }

    /// The difference between two clocks: `+4.012 ms`, `-2.000 s`.
    package static func offset(milliseconds: Double) -> String {
        (milliseconds < 0 ? "-" : "+") + measured(milliseconds: milliseconds)
    }

    private static func decimal(_ value: Double) -> String {
        let text = String(format: "%.1f", value)
        return text.hasSuffix(".0") ? String(text.dropLast(2)) : text
    }

    /// The seconds from now to an RFC 3339 time in UTC; 0 if the text is invalid.
    package static func secondsUntil(_ time: String) -> Double {
        (try? Date("\(time.prefix(19))Z", strategy: .iso8601))?.timeIntervalSinceNow ?? 0
    }
}
