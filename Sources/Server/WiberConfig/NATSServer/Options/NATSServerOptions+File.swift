import Foundation

/// The configuration file.
extension NATSServerOptions {
    /// The longest file, in bytes.
    private static let fileLengthMax = 1 << 20

    /// Reads a file of settings.
    init(file path: String) throws(OptionError) {
        let data: Data
        do {
            let file = try FileHandle(forReadingFrom: URL(filePath: path))
            data = try file.read(upToCount: Self.fileLengthMax + 1) ?? Data()
        } catch {
            throw OptionError("Cannot read the configuration file \(path). Check the path of -c.")
        }
        guard data.count <= Self.fileLengthMax, let text = String(data: data, encoding: .utf8)
        else { throw OptionError("\(path) must be UTF-8 text of at most 1 MiB.") }
        try self.init(text: text, path: path)
    }

    /// Parses the text of a file; `path` appears only in errors.
    package init(text: String, path: String) throws(OptionError) {
        let file = SettingValue.map(try SettingsParser.parse(text))
        self.init()
        do {
            try file.read { try set($0, to: $1) }
        } catch {
            let name = error.keys.joined(separator: ".")
            let position = "\(path):\(error.line ?? 1)"
            guard error.isUnsupported else {
                throw OptionError("\(position): Invalid `\(name)`: \(error).")
            }
            let reason = MissingFeature(named: name)?.reason ?? error.description
            throw OptionError("\(position): Wiber does not support the key `\(name)`. \(reason)")
        }
    }
}
