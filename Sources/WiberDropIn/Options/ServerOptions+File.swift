import Foundation

/// The configuration file.
extension ServerOptions {
    /// The longest file, in bytes.
    private static let fileLengthMax = 1 << 20

    /// Reads a file and applies its settings.
    mutating func read(file path: String) throws(OptionError) {
        let data: Data
        do {
            let file = try FileHandle(forReadingFrom: URL(filePath: path))
            data = try file.read(upToCount: Self.fileLengthMax + 1) ?? Data()
        } catch {
            throw OptionError("Cannot read the configuration file \(path). Check the path of -c.")
        }
        guard data.count <= Self.fileLengthMax, let text = String(data: data, encoding: .utf8)
        else { throw OptionError("\(path) must be UTF-8 text of at most 1 MiB.") }
        try apply(try SettingsParser.parse(text), path: path)
    }

    /// Applies the top-level settings of a file; `path` appears only in errors.
    mutating func apply(_ settings: [Setting], path: String) throws(OptionError) {
        for setting in settings {
            guard setting.key.lowercased() == "jetstream", case .map(let block) = setting.value
            else {
                try apply(setting, isJetStream: false, path: path)
                continue
            }
            hasJetStream = true
            for inner in block { try apply(inner, isJetStream: true, path: path) }
        }
    }

    private mutating func apply(
        _ setting: Setting,
        isJetStream: Bool,
        path: String
    ) throws(OptionError) {
        let (key, value) = (setting.key.lowercased(), setting.value)
        let name = (isJetStream ? "jetstream." : "") + key.prefix(64)
        let position = "\(path):\(setting.line)"
        do {
            if try isJetStream ? setJetStream(key, to: value) : set(key, to: value) { return }
        } catch {
            throw OptionError("\(position): Invalid `\(name)`: \(error).")
        }
        let reason = MissingFeature(named: name)?.reason ?? "Remove it."
        throw OptionError("\(position): Wiber does not support the key `\(name)`. \(reason)")
    }
}
