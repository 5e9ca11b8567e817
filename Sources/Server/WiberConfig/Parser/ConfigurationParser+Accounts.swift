import WiberAuth
import WiberBase
import Yams

/// The `accounts` section and `system_account`.
extension ConfigurationParser {
    /// Reads the accounts, before any section that refers to one.
    mutating func parseAccounts(_ fields: [String: Node]) -> AccountTable {
        // In operator mode, the accounts are not known before the node has their JWTs.
        guard fields["operator"] == nil else { return AccountTable() }
        var system = reader.accountName(fields["system_account"]) ?? .system
        let entries = reader.list(fields["accounts"], "accounts") ?? []
        // An export may name an account that comes later in the list.
        var names = Set(
            entries.compactMap { $0["name"]?.scalar.flatMap { AccountName($0.string) } }
        )
        if system.isGlobal || system != .system && !names.contains(system) {
            let text = "`system_account` must name one of the `accounts`, other than $G."
            reader.error(fields["system_account"], text)
            system = .system
        }
        names.formUnion([.global, system])
        reader.accountNames = names
        var accounts: [Account] = []
        var nodes: [AccountName: Node] = [:]
        let errorCount = reader.errors.count
        for entry in entries {
            guard let account = parseAccount(entry, system: system) else { continue }
            guard nodes[account.name] == nil else {
                reader.error(entry, "Duplicate account '\(account.name)'. Keep only one.")
                continue
            }
            nodes[account.name] = entry
            accounts.append(account)
        }
        let table = AccountTable(accounts, system: system)
        // An invalid export is left out, and would cause a second error where it is imported.
        guard reader.errors.count == errorCount else { return table }
        for problem in table.problems {
            reader.error(
                nodes[problem.importer]?["imports"]?[problem.position],
                problem.description
            )
        }
        return table
    }

    private mutating func parseAccount(_ node: Node, system: AccountName) -> Account? {
        let name = reader.accountName(node["name"])
        var account = Account(name ?? .global, hasJetStream: name != system)
        let fields = reader.read(node, .account) { try $0 == "name" || account.set($0, to: $1) }
        guard let fields else { return nil }
        if fields["name"] == nil { reader.error(node, "The account has no `name`.") }
        guard let name else { return nil }
        if name == system, account.jetStream != nil {
            let text = "The system account cannot have JetStream. Remove its `jetstream`."
            reader.error(fields["jetstream"], text)
        }
        if name.isGlobal, let mappings = fields["mappings"] {
            reader.error(mappings, "Put the mappings of $G in the top-level `mappings`.")
        }
        return account
    }
}
