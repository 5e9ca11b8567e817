/// The values of `io_threads`, and of the environment variable that stands in for it.
package enum IOThreadSetting {
    /// An environment variable with a value that is not allowed.
    package struct Invalid: Error, CustomStringConvertible {
        let text: String

        package var description: String { "\(variable) is '\(text)', but must be \(expected)." }
    }

    private static let variable = "WIBER_IO_THREADS"
    static let range = 0...64
    static let expected = "auto, or a number from \(range.lowerBound) to \(range.upperBound)"

    /// Returns the number of threads that the environment asks for, or `nil` for `auto` or none.
    ///
    /// - Throws: ``Invalid`` for any other value.
    package static func read(from environment: [String: String]) throws(Invalid) -> Int? {
        guard let text = environment[variable], !text.isEmpty, text != "auto" else { return nil }
        guard let count = Int(text), range.contains(count) else { throw Invalid(text: text) }
        return count
    }
}
