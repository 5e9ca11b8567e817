import WiberAuth
import WiberBase
import Yams

/// The `exports` and `imports` of an account, which have the keys of nats-server.
extension ConfigurationParser {
    mutating func parseExport(_ node: Node) -> Export? {
        let known = [
            "stream", "service", "accounts", "account_token_position", "response",
            "response_threshold",
        ]
        guard let fields = reader.fields(node, "an export", known: known),
            let kind = sharingKind(fields, of: node),
            let subject = reader.text(fields[kind.rawValue], "subject", limit: 1_024)
        else { return nil }
        var export = Export(kind, ByteString(subject))
        if let list = reader.list(fields["accounts"], "accounts") {
            if list.isEmpty {
                let text = "`accounts` is empty. List an account, or remove it to allow all."
                reader.error(fields["accounts"], text)
            }
            export.importers = Set(list.compactMap { knownAccount($0) })
        }
        let position = "account_token_position"
        export.accountTokenPosition = reader.integer(fields[position], position, in: 1...512)
        let replies = ["singleton", "stream", "chunked"]
        if let response = reader.choice(fields["response"], "response", among: replies) {
            export.allowsSeveralReplies = response != "singleton"
        }
        if let lifetime = reader.timeout(fields["response_threshold"], "response_threshold") {
            export.replyLifetime = lifetime
        }
        if kind == .stream, let other = fields["response"] ?? fields["response_threshold"] {
            reader.error(other, "Only a service has replies. Remove this key.")
        }
        if let refusal = export.refusal { reader.error(node, "Invalid export: \(refusal).") }
        return export
    }

    mutating func parseImport(_ node: Node) -> Import? {
        let known = ["stream", "service", "prefix", "to", "share"]
        guard let fields = reader.fields(node, "an import", known: known),
            let kind = sharingKind(fields, of: node), let block = fields[kind.rawValue],
            let origin = reader.fields(block, "`\(kind.rawValue)`", known: ["account", "subject"])
        else { return nil }
        if origin.count < 2 { reader.error(block, "An import needs an `account` and a `subject`.") }
        guard let account = accountName(origin["account"]),
            let subject = reader.text(origin["subject"], "subject", limit: 1_024)
        else { return nil }
        var rule = Import(kind, ByteString(subject), from: account)
        let prefix = reader.text(fields["prefix"], "prefix")
        let local = reader.text(fields["to"], "to", limit: 1_024)
        if let refusal = rule.rename(prefix: prefix, to: local) {
            reader.error(node, "Invalid import: \(refusal).")
        }
        rule.sharesClient = reader.flag(fields["share"], "share") == true
        if kind == .stream, let share = fields["share"] {
            reader.error(share, "Only a service can have `share`. Remove it.")
        }
        return rule
    }

    private mutating func sharingKind(_ fields: [String: Node], of node: Node) -> SharingKind? {
        guard (fields["stream"] == nil) != (fields["service"] == nil) else {
            reader.error(node, "Give each export and import either `stream` or `service`.")
            return nil
        }
        return fields["stream"] == nil ? .service : .stream
    }
}
