/// A deliberate error of a node's wall clock, for demos and tests.
package struct ClockOffset: Equatable, Sendable {
    /// A value of ``ClockOffset/variable`` that cannot be used.
    package struct Invalid: Error, CustomStringConvertible {
        let text: String

        /// An error message with the cause and the remedy.
        package var description: String {
            "Invalid \(ClockOffset.variable) '\(ConfigurationReader.shown(text))': use a signed"
                + " duration of at most 3650d, such as +2s or -300ms, or unset the variable."
        }
    }

    /// The environment variable that sets the offset.
    package static let variable = "WIBER_CLOCK_OFFSET"
    private static let nanosecondsMax: UInt64 = 3_650 * 86_400 * 1_000_000_000

    /// The value as it was written.
    package let text: String
    /// Positive if the clock is ahead.
    package let nanoseconds: Int64

    /// Reads ``variable``.
    ///
    /// - Returns: `nil` if the variable is unset or empty.
    /// - Throws: ``Invalid``
    package static func read(from environment: [String: String]) throws(Invalid) -> ClockOffset? {
        guard let text = environment[variable], !text.isEmpty else { return nil }
        let isBehind = text.first == "-"
        let duration = isBehind || text.first == "+" ? String(text.dropFirst()) : text
        let size: UInt64? = duration == "0" ? 0 : Quantities.nanoseconds(duration)
        guard let size, size <= nanosecondsMax else { throw Invalid(text: text) }
        return ClockOffset(text: text, nanoseconds: isBehind ? -Int64(size) : Int64(size))
    }
}
