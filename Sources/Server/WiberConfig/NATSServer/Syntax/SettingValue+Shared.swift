import WiberBase

/// The rest of what the readers that both syntaxes share need.
extension SettingValue: ConfigurationValue {
    static let isStrict = false

    var isBlock: Bool { if case .map = self { true } else { false } }

    /// ``OptionScreen`` has already checked the keys, and given them their usual names.
    func read(_ section: Section, _ apply: (String, Self) throws -> Bool) throws(OptionError) {
        try read(apply)
    }

    /// The keys keep their case.
    func entries<Item>(
        of noun: String,
        _ convert: (String, Self) throws -> Item
    ) throws(OptionError) -> [Item] {
        guard case .map(let settings) = self else { throw OptionError("expected a block in { }") }
        return try settings.map { setting throws(OptionError) in
            do {
                return try convert(setting.key, setting.value)
            } catch {
                var failure = error as? OptionError ?? OptionError("\(error)")
                failure.keys.insert(ConfigurationReader.shown(setting.key), at: 0)
                throw failure.located(at: setting)
            }
        }
    }

    func list<Item>(
        of noun: String,
        allowsOne: Bool,
        _ convert: (Self) throws -> Item
    ) throws(OptionError) -> [Item] {
        try blocks(convert)
    }

    func secret() throws(OptionError) -> String { try string() }

    func size(in range: ClosedRange<Int>) throws(OptionError) -> Int? { try limit(in: range) }

    /// The name of any account but the global one, which the file cannot refer to.
    func accountName() throws(OptionError) -> AccountName {
        guard let name = AccountName(try string()) else {
            throw OptionError("for the name of an account, \(AccountName.rule)")
        }
        guard !name.isGlobal else {
            throw OptionError("$G is reserved for the users under `authorization`")
        }
        return name
    }

    func localAccount() throws(OptionError) -> AccountName {
        self == .text("$G") || isEmpty ? .global : try accountName()
    }
}
