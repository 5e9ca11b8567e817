import WiberBase

/// Parses sizes and durations with units.
package enum Quantities {
    /// Parses a size in bytes, such as `1048576`, `1MiB` or `500 MB`.
    ///
    /// Returns `nil` for invalid text, which includes fractions and signs.
    package static func bytes(_ text: String) -> UInt64? { SizeText.parse(text.utf8) }

    /// The form of a size, for error messages.
    static let sizeRule =
        "a size such as 500MB or 1GiB: a whole number above 0, with a unit like MB, MiB, GB or GiB"

    /// Parses a duration such as `100ms`, `1h30m` or `7d`; `nil` if it is invalid or has no unit.
    package static func nanoseconds(_ text: String) -> UInt64? {
        DurationText.parse(text.utf8).flatMap { $0.nanoseconds <= Int64.max ? $0.nanoseconds : nil }
    }

    /// A whole number from 0 to 100, with an optional `%`.
    static func percent(_ text: String) -> Int? {
        Int(text.hasSuffix("%") ? text.dropLast() : text[...])
            .flatMap { (0...100).contains($0) ? $0 : nil }
    }
}
