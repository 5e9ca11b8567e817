import WiberAuth
import WiberBase

extension Account {
    /// The limits, exports and imports as fields of a JSON object, without limits that are not set.
    func fields(in table: AccountTable) -> [String: Any] {
        var all = jetStream.flatMap { $0.tiers.isEmpty ? $0.all.fields : nil } ?? [:]
        all["max_connections"] = limits.connections
        all["max_subscriptions"] = limits.subscriptions
        all["max_payload"] = limits.payloadBytes
        all["max_messages_per_second"] = limits.messagesPerSecond
        all["max_bytes_per_second"] = limits.bytesPerSecond
        let tiers = (jetStream?.tiers ?? [:]).sorted { $0.key < $1.key }.map {
            tier -> [String: Any] in
            ["replicas": tier.key, "limits": tier.value.fields]
        }
        // The cause is left out, because it tells whether another account exists.
        let invalid = Set(table.problems.filter { $0.importer == name }.map(\.position))
        let imported = imports.enumerated().map { position, rule -> [String: Any] in
            [
                "type": rule.kind.rawValue, "subject": rule.subject.text,
                "account": rule.account.description,
                "local_subject": (rule.localSubject ?? rule.subject).text,
                "invalid": invalid.contains(position),
            ]
        }
        let exported = exports.map { rule -> [String: Any] in
            var fields: [String: Any] = ["type": rule.kind.rawValue, "subject": rule.subject.text]
            fields["accounts"] = rule.importers?.sorted().map(\.description)
            return fields
        }
        return ["limits": all, "tiers": tiers, "exports": exported, "imports": imported]
    }
}

extension TopicLimits {
    fileprivate var fields: [String: Any] {
        var fields: [String: Any] = [:]
        fields["max_disk_bytes"] = diskBytes
        fields["max_memory_bytes"] = memoryBytes
        fields["max_topics"] = topics
        fields["max_consumers"] = consumers
        fields["max_ack_pending"] = ackPending
        fields["max_disk_topic_bytes"] = diskTopicBytes
        fields["max_memory_topic_bytes"] = memoryTopicBytes
        return fields
    }
}
