/// The configuration file.
extension NATSServerOptions {
    /// Reads a file of settings, with the files and environment variables that it refers to.
    init(file path: String, source: SettingsSource = .process) throws(OptionError) {
        guard let bytes = source.read(path) else {
            throw OptionError("Cannot read the configuration file \(path). Check the path of -c.")
        }
        try self.init(try SettingsParser.parse(bytes, path: path, source: source), path: path)
    }

    /// Parses the text of a file, which can refer to no other file and no environment variable.
    package init(text: String, path: String) throws(OptionError) {
        try self.init(try SettingsParser.parse(Array(text.utf8), path: path), path: path)
    }

    private init(_ settings: [Setting], path: String) throws(OptionError) {
        self.init()
        let file = try screen.screen(.map(settings), as: .server)
        do {
            try file.read { try set($0, to: $1) }
        } catch {
            let name = error.keys.joined(separator: ".")
            let position = "\(error.file ?? path):\(error.line ?? 1)"
            guard error.isUnsupported else {
                throw OptionError("\(position): Invalid `\(name)`: \(error).")
            }
            throw OptionError("\(position): Wiber does not support the key `\(name)`. \(error)")
        }
    }
}
