extension SettingValue {
    /// Passes each key of a block, in lower case, to `apply`, which returns whether it knows it.
    ///
    /// - Throws: An error with the line and the path of the first key that is refused.
    func read(_ apply: (String, SettingValue) throws -> Bool) throws(OptionError) {
        guard case .map(let settings) = self else { throw OptionError("expected a block in { }") }
        for setting in settings {
            let key = setting.key.lowercased()
            var failure = OptionError("Remove it.")
            do {
                if try apply(key, setting.value) || setting.isVariable { continue }
                failure.isUnsupported = true
            } catch {
                failure = error as? OptionError ?? OptionError("\(error)")
            }
            failure.keys.insert(setting.followsSecret ? "…" : String(key.prefix(64)), at: 0)
            throw failure.located(at: setting)
        }
    }

    /// Converts each block of a list, and gives an error the line of its block.
    func blocks<Item>(_ convert: (SettingValue) throws -> Item) throws(OptionError) -> [Item] {
        try items.map { item throws(OptionError) in
            do {
                return try convert(item)
            } catch {
                let failure = error as? OptionError ?? OptionError("\(error)")
                throw item.firstSetting.map(failure.located(at:)) ?? failure
            }
        }
    }

    /// The first key of a block, which stands for the block's place in the file.
    var firstSetting: Setting? { if case .map(let settings) = self { settings.first } else { nil } }

    /// The value of a key in lower case, if this is a block that has it.
    subscript(key: String) -> SettingValue? {
        guard case .map(let settings) = self else { return nil }
        return settings.last { $0.key.lowercased() == key }?.value
    }

    /// Whether this is empty text, an empty list or an empty block.
    var isEmpty: Bool { [.text(""), .list([]), .map([])].contains(self) }

    /// The items of a list, or else the value itself.
    var items: [SettingValue] { if case .list(let items) = self { items } else { [self] } }
}
