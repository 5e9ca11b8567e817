import WiberAuth
import WiberBase
import Yams

/// The `accounts` section and `system_account`.
extension ConfigurationParser {
    /// Reads the accounts, before any section that refers to one.
    mutating func parseAccounts(_ fields: [String: Node]) -> AccountTable {
        // In operator mode, the accounts are not known before the node has their JWTs.
        guard fields["operator"] == nil else { return AccountTable() }
        var system = accountName(fields["system_account"]) ?? .system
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
        accountNames = names
        var accounts: [Account] = []
        var importNodes: [AccountName: [Node]] = [:]
        for entry in entries {
            guard let (account, imports) = parseAccount(entry, system: system) else { continue }
            guard importNodes[account.name] == nil else {
                reader.error(entry, "Duplicate account '\(account.name)'. Keep only one.")
                continue
            }
            importNodes[account.name] = imports
            accounts.append(account)
        }
        let table = AccountTable(accounts, system: system)
        for problem in table.problems {
            reader.error(importNodes[problem.importer]?[problem.position], problem.description)
        }
        return table
    }

    /// Reads a reference to an account, which must be one of ``accountNames``.
    mutating func knownAccount(_ node: Node?) -> AccountName? {
        guard let name = accountName(node) else { return nil }
        if let accountNames, !accountNames.contains(name) {
            reader.error(node, "Unknown account '\(name)'. Add it to `accounts`.")
        }
        return name
    }

    mutating func accountName(_ node: Node?) -> AccountName? {
        guard let text = reader.text(node, "account name") else { return nil }
        guard let name = AccountName(text) else {
            let shown = ConfigurationReader.shown(text)
            reader.error(node, "Invalid account name '\(shown)': \(AccountName.rule).")
            return nil
        }
        return name
    }

    /// Returns an account, and the node of each of its imports.
    private mutating func parseAccount(_ node: Node, system: AccountName) -> (Account, [Node])? {
        let known = ["name", "limits", "jetstream", "exports", "imports", "mappings"]
        guard let fields = reader.fields(node, "an account", known: known) else { return nil }
        if fields["name"] == nil { reader.error(node, "The account has no `name`.") }
        guard let name = accountName(fields["name"]) else { return nil }
        var account = Account(name, hasJetStream: name != system)
        if let node = fields["limits"] { account.limits = parseAccountLimits(node) }
        if let node = fields["jetstream"] { account.jetStream = parseJetStreamLimits(node) }
        if name == system, account.jetStream != nil {
            let text = "The system account cannot have JetStream. Remove its `jetstream`."
            reader.error(fields["jetstream"], text)
        }
        account.mappings = parseMappings(fields["mappings"])
        if name.isGlobal, let node = fields["mappings"] {
            reader.error(node, "Put the mappings of $G in the top-level `mappings`.")
        }
        let exports = reader.list(fields["exports"], "exports") ?? []
        account.exports = exports.compactMap { parseExport($0) }
        var importNodes: [Node] = []
        for entry in reader.list(fields["imports"], "imports") ?? [] {
            guard let rule = parseImport(entry) else { continue }
            account.imports.append(rule)
            importNodes.append(entry)
        }
        return (account, importNodes)
    }

    // MARK: Limits

    private mutating func parseAccountLimits(_ node: Node) -> AccountLimits {
        let known = [
            "max_connections", "max_subscriptions", "max_payload", "max_messages_per_second",
            "max_bytes_per_second",
        ]
        let fields = reader.fields(node, "limits", known: known) ?? [:]
        var limits = AccountLimits()
        limits.connections = count(fields, "max_connections", from: 0)
        limits.subscriptions = count(fields, "max_subscriptions", from: 0)
        limits.payloadBytes = reader.bytes(fields["max_payload"], "max_payload").map {
            Int(clamping: $0)
        }
        limits.messagesPerSecond = reader.integer(
            fields["max_messages_per_second"],
            "max_messages_per_second",
            in: AccountLimits.messagesPerSecondRange
        )
        let rate = reader.bytes(fields["max_bytes_per_second"], "max_bytes_per_second")
        limits.bytesPerSecond = rate.map {
            min(Int(clamping: $0), AccountLimits.bytesPerSecondRange.upperBound)
        }
        return limits
    }

    private mutating func parseJetStreamLimits(_ node: Node) -> JetStreamLimits? {
        var limits = JetStreamLimits()
        guard node.mapping != nil else {
            return reader.flag(node, "jetstream") == false ? nil : limits
        }
        let known = [
            "max_memory", "max_disk", "max_topics", "max_consumers", "max_ack_pending",
            "memory_max_topic_bytes", "disk_max_topic_bytes", "max_bytes_required",
        ]
        let fields = reader.fields(node, "an account's jetstream", known: known) ?? [:]
        limits.all.memoryBytes = storage(fields, "max_memory")
        limits.all.diskBytes = storage(fields, "max_disk")
        limits.all.topics = count(fields, "max_topics", from: 1)
        limits.all.consumers = count(fields, "max_consumers", from: 1)
        limits.all.ackPending = count(fields, "max_ack_pending", from: 1)
        let (memory, disk) = ("memory_max_topic_bytes", "disk_max_topic_bytes")
        limits.all.memoryTopicBytes = reader.bytes(fields[memory], memory)
        limits.all.diskTopicBytes = reader.bytes(fields[disk], disk)
        limits.all.requiresMaxBytes =
            reader.flag(fields["max_bytes_required"], "max_bytes_required") == true
        return limits
    }

    private mutating func count(_ fields: [String: Node], _ key: String, from least: Int) -> Int? {
        reader.integer(fields[key], key, in: least...1_000_000_000)
    }

    /// A size, where zero permits no topic with that storage.
    private mutating func storage(_ fields: [String: Node], _ key: String) -> UInt64? {
        fields[key]?.scalar?.string == "0" ? 0 : reader.bytes(fields[key], key)
    }
}
