/// The grouped description of one topic that `topic info` prints.
struct TopicDetails {
    private typealias Row = DetailSection.Row

    private let fields: [String: Any]
    private let topic: TopicOverview

    /// Reads the object of `/api/topics/<name>`.
    init(_ fields: [String: Any]) {
        self.fields = fields
        topic = TopicOverview(fields)
    }

    func print() {
        DetailSection.print(
            [
                DetailSection.lines("Configuration", configuration),
                DetailSection.lines("Limits", limits), DetailSection.lines("State", state),
                ["Replicas"] + replicas.lines,
            ] + origins
        )
    }

    /// One section for the mirror, or for each source.
    private var origins: [[String]] {
        (fields["origins"] as? [[String: Any]] ?? []).map { entry in
            let origin = TopicDetails(entry)
            let rules = (entry["rules"] as? [[String: Any]] ?? []).compactMap(Self.rule)
            let kind = origin.text("kind") == "mirror" ? "Mirror of" : "Source"
            let rows: [Row] = [
                ("Subjects", rules.isEmpty ? "all" : rules.joined(separator: ", ")),
                ("Read up to", origin.count("sequence")), ("Lag", origin.count("lag")),
                (
                    "Last contact",
                    origin.text("last_contact").map { "\($0.prefix(19))Z" } ?? "never"
                ),
                ("Error", origin.text("error")),
            ]
            return DetailSection.lines("\(kind) \(origin.text("name") ?? "")", rows)
        }
    }

    /// Describes a filter or a transform, or returns `nil` if it keeps all subjects as they are.
    private static func rule(_ fields: [String: Any]) -> String? {
        let (source, destination) = (fields["source"] as? String, fields["destination"] as? String)
        guard let destination, !destination.isEmpty else { return source == "" ? nil : source }
        return "\(source.flatMap { $0.isEmpty ? nil : $0 } ?? ">") as \(destination)"
    }

    private var configuration: [Row] {
        [
            ("Name", topic.name),
            ("Description", text("description")),
            ("Subjects", list("subjects") ?? "none"),
            ("Subject transform", (fields["transform"] as? [String: Any]).flatMap(Self.rule)),
            ("Republish", (fields["republish"] as? [String: Any]).flatMap(Self.rule)),
            ("Required tags", list("placement", "tags")),
            ("Spread by", text("placement", "spread")),
            ("Deduplication", deduplication),
            ("Compression", text("compression")),
            ("Archive", flag("archive")),
            ("Allow rollup", flag("rollup")),
            ("Allow message TTL", flag("message_ttl")),
            ("Restored from", text("restored_from")),
        ]
    }

    private var limits: [Row] {
        [
            ("Retention policy", text("retention", "policy")),
            ("Maximum age", duration("retention", "max_age_ms") ?? "unlimited"),
            ("Maximum size", size("retention", "max_bytes") ?? "unlimited"),
            ("Maximum messages", count("retention", "max_messages") ?? "unlimited"),
            ("Maximum per subject", count("retention", "max_per_subject") ?? "unlimited"),
            ("Default TTL", duration("default_ttl_ms")),
            ("Keep from sequence", count("keep_from")),
            ("Size quota", size("quota", "bytes")),
            ("Message quota", count("quota", "messages")),
            ("Delete after idle", duration("delete_after_idle_ms")),
        ]
    }

    private var state: [Row] {
        let hasGaps = value(["removed"]) as? UInt64 ?? 0 > 0
        return [
            ("Status", topic.status + (topic.isCopyingStopped ? " (see below)" : "")),
            ("Messages", Units.count(topic.messages)),
            ("Size", Units.bytes(topic.bytes)),
            ("First sequence", topic.messages == 0 ? nil : sequence("first")),
            ("Last sequence", sequence("last")),
            ("Removed messages", hasGaps ? count("removed") : nil),
            ("Pending erasures", count("erasures_pending")),
            ("Distinct subjects", count("subject_count")),
            ("Publish rate", "\(Units.rate(topic.publishRate)) messages/s"),
            ("Subscribers", count("subscribers").map { "\($0) on this node" }),
            ("Consumers", count("consumers")),
            ("Leader", topic.leader.map { "\($0) (term \(count("term") ?? "0"))" } ?? "none"),
            ("Moving to", list("moving_to")),
        ]
    }

    private var replicas: Table {
        let rows = topic.replicas.map { replica in
            let isInSync = topic.leader == nil ? nil : replica.isInSync
            let state = isInSync.map { $0 ? "in sync" : "NOT IN SYNC" } ?? "unknown"
            return [replica.node, replica.role, state]
        }
        return Table(columns: [.text, .label, .label], rows: rows, indent: 2)
    }

    private var deduplication: String {
        guard let key = text("dedup", "by"), key != "none",
            value(["dedup", "window_ms"]) as? UInt64 != 0
        else { return "off" }
        let window = duration("dedup", "window_ms") ?? "0s"
        return "by \(key == "id" ? "message ID" : key), within \(window)"
    }

    /// The first or the last sequence, with the time of its message to the second.
    private func sequence(_ end: String) -> String? {
        let time = text("\(end)_time").map { " at \($0.prefix(19))Z" } ?? ""
        return count("\(end)_sequence").map { $0 + time }
    }

    private func value(_ path: [String]) -> Any? {
        var value: Any? = fields
        for key in path { value = (value as? [String: Any])?[key] }
        return value
    }

    private func text(_ path: String...) -> String? {
        (value(path) as? String).flatMap { $0.isEmpty ? nil : $0 }
    }

    private func list(_ path: String...) -> String? {
        (value(path) as? [String]).flatMap { $0.isEmpty ? nil : $0.joined(separator: ", ") }
    }

    private func flag(_ path: String...) -> String? {
        (value(path) as? Bool).map { $0 ? "yes" : "no" }
    }

    private func count(_ path: String...) -> String? {
        (value(path) as? UInt64).map { Units.count($0) }
    }

    private func size(_ path: String...) -> String? {
        (value(path) as? UInt64).map { Units.bytes($0) }
    }

    private func duration(_ path: String...) -> String? {
        (value(path) as? UInt64).map { Units.duration(milliseconds: $0) }
    }
}
