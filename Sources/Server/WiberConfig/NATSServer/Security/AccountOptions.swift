import WiberAuth
import WiberBase

/// The `accounts` block and `system_account`.
struct AccountOptions: Equatable, Sendable {
    /// An account, with the places in the file that an error can name.
    private struct Entry: Equatable {
        var account: Account
        var position = ""
        var exportPositions: [String] = []
        var importPositions: [String] = []
        /// The path of `users_file`.
        var userFile: String?
    }

    /// The value of `system_account`.
    var system = AccountName.system
    /// The users of all accounts, to which their account's `default_permissions` are applied.
    private(set) var users: [UserOptions] = []
    /// The `default_permissions` of the accounts that have them.
    private(set) var defaultPermissions: [AccountName: Permissions] = [:]
    private var entries: [Entry] = []
    private var names: Set<AccountName> = []

    /// Whether no account is listed.
    var isEmpty: Bool { names.isEmpty }

    /// Whether an account besides the system account is listed.
    var hasTenants: Bool { names.contains { $0 != system } }

    /// Whether an account has users, or a file of them that may be empty.
    var hasUsers: Bool { !users.isEmpty || entries.contains { $0.userFile != nil } }

    /// Adds the users of each account's `users_file`.
    mutating func readUserFiles() throws(OptionError) {
        for entry in entries {
            guard let path = entry.userFile else { continue }
            let members = try UserOptions.list(inFile: path)
            for var user in members {
                user.account = entry.account.name
                user.permissions = defaultPermissions[entry.account.name]
                users.append(user)
            }
        }
    }

    /// Reads `accounts`, which is a block of accounts or a list of their names.
    mutating func read(_ value: SettingValue) throws(OptionError) {
        guard case .map(let settings) = value else {
            for item in value.items { entries.append(Entry(account: Account(try claim(item)))) }
            return
        }
        for setting in settings {
            do {
                try add(setting)
            } catch {
                var failure = error.located(at: setting)
                failure.keys.insert(ConfigurationReader.shown(setting.key), at: 0)
                throw failure
            }
        }
    }

    /// Checks the references between the accounts, and resolves the imports.
    func table() throws(OptionError) -> AccountTable {
        guard system == .system || names.contains(system) else {
            throw OptionError("`system_account` must name one of the `accounts`.")
        }
        for entry in entries { try check(entry) }
        // As on nats-server, the global account loses JetStream once there are tenants.
        let global = Account(.global, hasJetStream: !hasTenants)
        let table = AccountTable([global] + entries.map(\.account), system: system)
        if let problem = table.problems.first,
            let entry = entries.first(where: { $0.account.name == problem.importer })
        {
            throw OptionError("\(entry.importPositions[problem.position]): \(problem)")
        }
        return table
    }

    private func check(_ entry: Entry) throws(OptionError) {
        guard entry.account.name != system || entry.account.jetStream == nil else {
            throw OptionError(
                "\(entry.position): The system account cannot have JetStream. Remove its"
                    + " `jetstream`."
            )
        }
        for (export, position) in zip(entry.account.exports, entry.exportPositions) {
            guard let unknown = export.importers?.subtracting(names).min() else { continue }
            throw OptionError(
                "\(position): The export names the account \(unknown), which does not exist. Add"
                    + " it, or correct the name."
            )
        }
    }

    private mutating func claim(_ value: SettingValue) throws(OptionError) -> AccountName {
        let name = try value.accountName()
        guard names.insert(name).inserted else {
            throw OptionError("the account \(name) is listed twice")
        }
        return name
    }

    private mutating func add(_ setting: Setting) throws(OptionError) {
        var entry = Entry(account: Account(try claim(.text(setting.key))))
        entry.position = setting.position
        var members: [UserOptions] = []
        var permissions: Permissions?
        try setting.value.read { key, value in
            switch key {
            case "users": members += try UserOptions.list(value)
            case "users_file": entry.userFile = try value.nonEmptyString()
            case "default_permissions": permissions = try value.permissions()
            case _:
                let positions = value.items.map { ($0.firstSetting ?? setting).position }
                if key == "exports" { entry.exportPositions = positions }
                if key == "imports" { entry.importPositions = positions }
                return try entry.account.set(key, to: value)
            }
            return true
        }
        defaultPermissions[entry.account.name] = permissions
        for var user in members {
            user.account = entry.account.name
            user.permissions = user.permissions ?? permissions
            users.append(user)
        }
        entries.append(entry)
    }
}
