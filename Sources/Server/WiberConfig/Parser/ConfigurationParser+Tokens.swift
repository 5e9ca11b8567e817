import WiberAuth
import WiberBase
import Yams

/// The keys of operator mode, and the `auth_callout` section.
extension ConfigurationParser {
    /// The top-level keys of operator mode.
    static let operatorKeys = [
        "operator", "resolver", "resolver_preload", "resolver_pinned_accounts", "default_sentinel",
    ]

    /// Returns the policy of operator mode; `nil` without an operator.
    mutating func parseOperator(_ fields: [String: Node]) -> AccessPolicy? {
        guard let node = fields["operator"] else {
            for key in Self.operatorKeys where fields[key] != nil {
                reader.error(
                    fields[key],
                    "`\(key)` needs an `operator`. Add it, or remove the key."
                )
            }
            return nil
        }
        for key in ["accounts", "authorization"] where fields[key] != nil {
            reader.error(
                fields[key],
                "With `operator`, all accounts and users come from JWTs. Remove `\(key)`."
            )
        }
        var settings = OperatorSettings()
        settings.operators = items(node, "operator").compactMap { token($0, "operator") }
        if node.sequence?.isEmpty == true {
            reader.error(node, "`operator` is empty. Give it a JWT or a path.")
        }
        settings.systemAccount = fields["system_account"].flatMap {
            accountKey($0, "system_account")
        }
        settings.fullResolver = parseResolver(fields["resolver"])
        settings.defaultSentinel = token(fields["default_sentinel"], "default_sentinel").map {
            Secret($0)
        }
        let pinned = items(fields["resolver_pinned_accounts"], "resolver_pinned_accounts")
        settings.pinnedAccounts = Set(pinned.compactMap { accountKey($0, "pinned account") })
        if let preload = fields["resolver_preload"], preload.mapping == nil {
            reader.error(preload, "Invalid resolver_preload: expected one `KEY: JWT` per line.")
        }
        for (key, value) in fields["resolver_preload"]?.mapping ?? [:] {
            guard let name = accountKey(key, "account") else { continue }
            settings.preloaded[ByteString(name)] = token(value, "account JWT")
        }
        return AccessPolicy(settings)
    }

    /// Reads the section, after the users and the accounts of `policy`.
    mutating func parseCallout(_ node: Node?, for policy: AccessPolicy) -> CalloutSettings? {
        let known = ["issuer", "account", "auth_users", "allowed_accounts", "xkey"]
        guard let node, let fields = reader.fields(node, "auth_callout", known: known) else {
            return nil
        }
        var callout = CalloutSettings(
            issuer: reader.text(fields["issuer"], "issuer") ?? "",
            account: reader.accountName(fields["account"]) ?? .global
        )
        callout.exemptUsers = Set(texts(fields["auth_users"], "auth_users"))
        callout.allowedAccounts = Set(texts(fields["allowed_accounts"], "allowed_accounts"))
        callout.encryptionKey = reader.text(fields["xkey"], "xkey")
        if let problem = policy.problem(with: callout) { reader.error(node, problem) }
        return callout
    }

    /// Returns `nil` for the memory resolver; the default is the full one.
    private mutating func parseResolver(_ node: Node?) -> OperatorSettings.FullResolver? {
        var full = OperatorSettings.FullResolver()
        let types = ["full", "memory"]
        guard let node, node.mapping != nil else {
            return reader.choice(node, "resolver", among: types) == "memory" ? nil : full
        }
        let fields =
            reader.fields(node, "resolver", known: ["type", "dir", "allow_delete", "limit"]) ?? [:]
        full.directory = reader.text(fields["dir"], "resolver.dir", limit: 1_024)
        full.allowsDelete = reader.flag(fields["allow_delete"], "allow_delete") == true
        full.limit = reader.integer(fields["limit"], "resolver.limit", in: 1...1_000_000_000)
        return reader.choice(fields["type"], "resolver.type", among: types) == "memory" ? nil : full
    }

    private mutating func items(_ node: Node?, _ what: String) -> [Node] {
        if let node, node.scalar != nil { [node] } else { reader.list(node, what) ?? [] }
    }

    private mutating func texts(_ node: Node?, _ what: String) -> [ByteString] {
        items(node, what).compactMap { reader.text($0, what) }.map { ByteString($0) }
    }

    private mutating func token(_ node: Node?, _ what: String) -> String? {
        reader.text(node, what, limit: OperatorSettings.tokenBytesMax)
    }

    private mutating func accountKey(_ node: Node, _ what: String) -> AccountName? {
        let name = AccountName(publicKey: node.scalar?.string ?? "")
        if name == nil { reader.error(node, "Invalid \(what): \(AccountName.keySyntax).") }
        return name
    }
}
