/// An error or a warning in a configuration file.
public struct ConfigurationProblem: Sendable, Equatable {
    /// The line number, from 1; 0 refers to the whole file.
    public var line: Int
    /// The column number, from 1.
    public var column: Int
    /// A message with the cause and the remedy.
    public var text: String
}

/// All errors in a configuration file or an HTTP request body.
public struct ConfigurationError: Error, CustomStringConvertible {
    /// The file's path; empty for a request body, whose errors are shown without positions.
    public var path: String
    /// The errors, in file order.
    public var problems: [ConfigurationProblem]

    /// One line per error, prefixed with `file:line:column:` if there is a file.
    public var description: String {
        problems.map { path.isEmpty ? $0.text : "\(path):\($0.line):\($0.column): \($0.text)" }
            .joined(separator: "\n")
    }
}
