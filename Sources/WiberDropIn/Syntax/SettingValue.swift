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
}

/// The reason why the server cannot start with the given flags and file.
struct OptionError: Error, CustomStringConvertible {
    var description: String

    init(_ description: String) { self.description = description }
}
