import WiberAuth
import WiberBase
import Yams

/// Reads the `permissions` of a user, and `default_permissions`.
enum PermissionsParser {
    static func parse(_ node: Node, role: Role?, _ reader: inout ConfigurationReader) -> Permissions
    {
        let fields = restrictions(
            node,
            "permissions",
            ["publish", "subscribe", "allow_responses"],
            &reader
        )
        // Restricting a reader's subscriptions must not permit it to publish.
        let unstated = role == .reader ? Permissions.readOnly.publish : SubjectRules()
        return Permissions(
            publish: parseRules(fields["publish"], "publish", &reader) ?? unstated,
            subscribe: parseRules(fields["subscribe"], "subscribe", &reader) ?? SubjectRules(),
            responses: parseResponses(fields["allow_responses"], &reader)
        )
    }

    /// Refuses an empty mapping, which reads as "nothing" but would permit everything.
    private static func restrictions(
        _ node: Node,
        _ what: String,
        _ known: [String],
        _ reader: inout ConfigurationReader
    ) -> [String: Node] {
        if node.mapping?.isEmpty == true {
            reader.error(node, "`\(what)` is empty. Add `\(known[0])` or `\(known[1])`.")
        }
        return reader.fields(node, what, known: known) ?? [:]
    }

    private static func parseRules(
        _ node: Node?,
        _ action: String,
        _ reader: inout ConfigurationReader
    ) -> SubjectRules? {
        guard let node else { return nil }
        guard node.mapping != nil else {
            return SubjectRules(allowTemplates: parseList(node, action, &reader))
        }
        let fields = restrictions(node, action, ["allow", "deny"], &reader)
        return SubjectRules(
            allowTemplates: fields["allow"].map { parseList($0, action, &reader) },
            denyTemplates: fields["deny"].map { parseList($0, action, &reader) } ?? []
        )
    }

    private static func parseList(
        _ node: Node,
        _ action: String,
        _ reader: inout ConfigurationReader
    ) -> [RuleTemplate] {
        let entries = node.scalar != nil && !node.isNull ? [node] : reader.list(node, action) ?? []
        let allowsQueue = action == "subscribe"
        return entries.compactMap { entry in
            guard let text = reader.text(entry, "\(action) rule", limit: 1_024) else { return nil }
            if let rule = RuleTemplate.parse(text, allowsQueue: allowsQueue) { return rule }
            let (shown, syntax) = (ConfigurationReader.shown(text), RuleTemplate.syntax(for: text))
            reader.error(entry, "Invalid \(action) rule '\(shown)': \(syntax).")
            return nil
        }
    }

    private static func parseResponses(
        _ node: Node?,
        _ reader: inout ConfigurationReader
    ) -> Permissions.Responses? {
        var responses = Permissions.Responses()
        guard let node, node.mapping != nil else {
            return reader.flag(node, "allow_responses") == true ? responses : nil
        }
        let fields = reader.fields(node, "allow_responses", known: ["max", "expires"]) ?? [:]
        if let count = reader.integer(fields["max"], "allow_responses.max", in: 1...1_000_000_000) {
            responses.count = count
        }
        if let lifetime = reader.timeout(fields["expires"], "allow_responses.expires") {
            responses.lifetime = lifetime
        }
        return responses
    }
}
