import WiberAuth
import WiberBase
import WiberManagementAPI

extension AccountDetail {
    /// Sets the limits, exports and imports, without limits that are not set.
    mutating func setRules(of account: Account, in table: AccountTable) {
        limits = account.jetStream.flatMap { $0.tiers.isEmpty ? $0.all.fields : nil } ?? [:]
        let given = account.limits
        limits["max_connections"] = given.connections.map { UInt64(clamping: $0) }
        limits["max_subscriptions"] = given.subscriptions.map { UInt64(clamping: $0) }
        limits["max_payload"] = given.payloadBytes.map { UInt64(clamping: $0) }
        limits["max_messages_per_second"] = given.messagesPerSecond.map { UInt64(clamping: $0) }
        limits["max_bytes_per_second"] = given.bytesPerSecond.map { UInt64(clamping: $0) }
        limits["max_users"] = given.users.flatMap { $0 == .max ? nil : UInt64(clamping: $0) }
        limits["max_user_bytes"] = given.userBytes.flatMap {
            $0 == .max ? nil : UInt64(clamping: $0)
        }
        tiers = (account.jetStream?.tiers ?? [:]).sorted { $0.key < $1.key }.map {
            Tier(replicas: $0.key, limits: $0.value.fields)
        }
        // The cause is left out, because it tells whether another account exists.
        let invalid = Set(table.problems.filter { $0.importer == account.name }.map(\.position))
        imports = account.imports.enumerated().map { position, rule in
            var entry = Import()
            entry.type = rule.kind.rawValue
            entry.subject = rule.subject.text
            entry.account = rule.account.description
            entry.localSubject = (rule.localSubject ?? rule.subject).text
            entry.invalid = invalid.contains(position)
            return entry
        }
        exports = account.exports.map { rule in
            var entry = Export()
            entry.type = rule.kind.rawValue
            entry.subject = rule.subject.text
            entry.accounts = rule.importers?.sorted().map(\.description)
            return entry
        }
    }
}

extension TopicLimits {
    fileprivate var fields: [String: UInt64] {
        var fields: [String: UInt64] = [:]
        fields["max_disk_bytes"] = diskBytes
        fields["max_memory_bytes"] = memoryBytes
        fields["max_topics"] = topics.map { UInt64(clamping: $0) }
        fields["max_consumers"] = consumers.map { UInt64(clamping: $0) }
        fields["max_ack_pending"] = ackPending.map { UInt64(clamping: $0) }
        fields["max_disk_topic_bytes"] = diskTopicBytes
        fields["max_memory_topic_bytes"] = memoryTopicBytes
        return fields
    }
}
