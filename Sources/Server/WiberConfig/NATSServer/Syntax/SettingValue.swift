/// A value in nats-server's configuration file, or the value of a flag.
enum SettingValue: Equatable {
    /// A string, number or Boolean, without its quotes.
    case text(String)
    case list([SettingValue])
    case map([Setting])
}

/// A key with its value.
struct Setting: Equatable {
    var key: String
    var value: SettingValue
    /// The line of the key, counted from 1.
    var line: Int
    /// The path of the file that has the key.
    var file = ""
    /// Whether the file uses the key as a variable, in which case it need not be an option.
    var isVariable = false
    /// Whether the key may be the rest of an unquoted password, which no error must show.
    var followsSecret = false

    /// The place of the key, for errors.
    var position: String { "\(file):\(line)" }
}

/// The reason why the server cannot start with the given flags and file.
package struct OptionError: Error, CustomStringConvertible {
    /// The cause, and what to do.
    package var description: String
    /// The path of the refused key, which grows as the error leaves each block.
    var keys: [String] = []
    /// The line of the refused key.
    var line: Int?
    /// The path of the file that has the refused key.
    var file: String?
    /// Whether the key itself is refused, and not its value.
    var isUnsupported = false
    /// Whether the errors of a YAML value have been recorded, so that this one only ends its block.
    var isReported = false

    /// Creates an error that is not yet tied to a key.
    package init(_ description: String) { self.description = description }

    /// The error with the place of a key, unless it has a more exact one.
    func located(at setting: Setting) -> OptionError {
        var error = self
        error.line = line ?? setting.line
        if file == nil, !setting.file.isEmpty { error.file = setting.file }
        return error
    }
}
