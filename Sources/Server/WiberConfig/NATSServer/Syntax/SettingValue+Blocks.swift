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
                if try apply(key, setting.value) { continue }
                failure.isUnsupported = true
            } catch {
                failure = error as? OptionError ?? OptionError("\(error)")
            }
            failure.keys.insert(String(key.prefix(64)), at: 0)
            failure.line = failure.line ?? setting.line
            throw failure
        }
    }

    /// The items of a list, or else the value itself.
    var items: [SettingValue] { if case .list(let items) = self { items } else { [self] } }
}
