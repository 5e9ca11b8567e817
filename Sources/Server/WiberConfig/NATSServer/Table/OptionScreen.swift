/// Applies the table of options to a file, so that only honored keys remain.
struct OptionScreen: Equatable, Sendable {
    /// One sentence for each key without effect, however often the key occurs.
    private(set) var notes: [String] = []

    /// Returns the value with only its honored keys, each under its usual name.
    ///
    /// - Throws: If a key is refused or unknown.
    mutating func screen(
        _ value: SettingValue,
        as block: OptionBlock,
        at path: [String] = []
    ) throws(OptionError) -> SettingValue {
        switch value {
        case .text: return value
        case .list(let items):
            var kept: [SettingValue] = []
            for item in items { kept.append(try screen(item, as: block, at: path)) }
            return .list(kept)
        case .map(let settings):
            var kept: [Setting] = []
            for setting in settings {
                if let honored = try screen(setting, in: block, at: path) { kept.append(honored) }
            }
            return .map(kept)
        }
    }

    /// Records that a key or flag has no effect.
    mutating func note(_ name: String, _ option: ServerOption) {
        let note = "`\(name)` has no effect. \(option.explanation)"
        if !notes.contains(note) { notes.append(note) }
    }

    private mutating func screen(
        _ setting: Setting,
        in block: OptionBlock,
        at parent: [String]
    ) throws(OptionError) -> Setting? {
        let key = setting.key.lowercased()
        guard let option = block[key] else {
            if setting.isVariable { return nil }
            throw Self.unknown(setting, in: block, at: parent)
        }
        var setting = setting
        let isAny = option.name == ServerOption.anyName
        if !isAny { setting.key = option.name }
        // A name from the file is not part of the path, so the table bounds the number of notes.
        let path = parent + [isAny ? option.name : key]
        if let inner = option.block {
            if isAny, setting.isVariable { return nil }
            setting.value = try screen(setting.value, as: inner, at: path)
        }
        let name = path.joined(separator: ".")
        switch option.treatment {
        case .honored: return setting
        case .ignored: if option.block == nil { note(name, option) }
        case .refused(let isHarmless):
            guard !isHarmless(setting.value) else { break }
            throw OptionError(
                "\(setting.position): Wiber does not support the key `\(name)`."
                    + " \(option.explanation)"
            )
        }
        return nil
    }

    private static func unknown(
        _ setting: Setting,
        in block: OptionBlock,
        at parent: [String]
    ) -> OptionError {
        guard !setting.followsSecret else {
            return OptionError(
                "\(setting.position): unknown field after a password or token. Put it in quotes."
            )
        }
        let key = ConfigurationReader.shown(setting.key)
        let place = parent.isEmpty ? "" : " in `\(parent.joined(separator: "."))`"
        let similar = block.options.flatMap(\.names).first {
            Suggestion.distance($0, key.lowercased()) <= min(2, key.count / 4)
        }
        let advice = similar.map { "Did you mean `\($0)`?" } ?? "Remove it."
        return OptionError("\(setting.position): unknown field \"\(key)\"\(place). \(advice)")
    }
}
