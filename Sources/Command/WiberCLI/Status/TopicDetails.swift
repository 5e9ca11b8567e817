import WiberAdminClient
import WiberTerminal

/// The grouped description of one topic that `topic info` prints.
struct TopicDetails {
    private typealias Row = DetailSection.Row

    /// The fields of `/api/topics/<name>` that no other command reads.
    private struct Fields: JSONReply {
        struct Retention: JSONReply {
            let policy: String?
            let maxAgeMs, maxBytes, maxMessages, maxPerSubject: UInt64?
            let localMaxAgeMs, localMaxBytes: UInt64?
        }
        struct Quota: JSONReply { let bytes, messages: UInt64? }
        struct Placement: JSONReply {
            let tags: [String]
            let spread: String?
        }
        struct Dedup: JSONReply {
            let by: String
            let windowMs: UInt64
        }

        let description, compression, firstTime, lastTime: String?
        let transform, republish: Rule?
        let retention: Retention
        let quota: Quota?
        let placement: Placement?
        let dedup: Dedup
        let rollup, messageTtl: Bool
        let defaultTtlMs, keepFrom, deleteAfterIdleMs, erasuresPending, subjectCount: UInt64?
        let term, removed, subscribers, consumers: UInt64
        let origins: [Origin]?
    }

    /// A filter or a transform of subjects.
    private struct Rule: JSONReply {
        let source, destination: String?

        /// `nil` if the rule keeps all subjects as they are.
        var text: String? {
            guard let destination = destination?.unlessEmpty else { return source?.unlessEmpty }
            return "\(source?.unlessEmpty ?? ">") as \(destination)"
        }
    }

    /// The mirror, or one source.
    private struct Origin: JSONReply {
        let kind, name: String
        let remote, api: String?
        let consume: Bool?
        let rules: [Rule]
        let sequence, lag: UInt64?
        let lastContact, error: String?

        var section: [String] {
            let place = remote ?? api
            let isLagKnown = place == nil || error?.unlessEmpty == nil && lastContact != nil
            let rows: [Row] = [
                ("Subjects", list(rules.compactMap(\.text)) ?? "all"),
                ("Consumes origin", consume.map(flag)), ("Read up to", count(sequence)),
                ("Lag", isLagKnown ? count(lag) : "unknown"),
                ("Last contact", lastContact.map { "\($0.prefix(19))Z" } ?? "never"),
                ("Error", error?.unlessEmpty),
            ]
            let title = "\(kind == "mirror" ? "Mirror of" : "Source") \(name)"
            return DetailSection.lines(title + (place.map { " at \($0)" } ?? ""), rows)
        }
    }

    private let topic: TopicReport
    private let fields: Fields
    private let isClustered: Bool

    /// Reads the object of `/api/topics/<name>`.
    init(json: String, isClustered: Bool = false) throws {
        self.isClustered = isClustered
        (topic, fields) = try (TopicReport(json: json), Fields(json: json))
    }

    /// The lines of each section.
    var sections: [[String]] {
        [
            DetailSection.lines("Configuration", configuration),
            DetailSection.lines("Limits", limits), DetailSection.lines("State", state),
            ["Replicas"] + replicas.lines + singleReplicaNote,
        ] + tiering + (fields.origins ?? []).map(\.section)
    }

    private var singleReplicaNote: [String] {
        guard isClustered, topic.replicas.count == 1 else { return [] }
        return [
            "  Only one replica. \(SingleReplica.risk)",
            "  To add more, use `wiber topic replicas`.",
        ]
    }

    /// The section on the archive, if the topic uses it.
    private var tiering: [[String]] {
        guard let status = topic.tiering else { return [] }
        let objects = Units.count(status.objects, "object")
        let backlog = Units.count(status.backlogMessages, "message")
        let rows: [Row] = [
            ("Local size", "\(Units.bytes(status.localBytes)) on the leader"),
            ("Archived size", "\(Units.bytes(status.archivedBytes)) in \(objects)"),
            ("Restorable up to", count(status.restorableSequence).map { "sequence \($0)" }),
            ("Backlog", "\(backlog), \(Units.bytes(status.backlogBytes))"),
            (
                "Upload overdue by",
                topic.isArchiveBehind ? Units.age(seconds: status.lagMs / 1_000) : nil
            ),
            ("Error", status.error),
        ]
        return [DetailSection.lines("Archive", rows)]
    }

    private var configuration: [Row] {
        [
            ("Name", topic.name),
            ("Account", topic.account),
            ("Description", fields.description?.unlessEmpty),
            ("Subjects", list(topic.subjects) ?? "none"),
            ("Subject transform", fields.transform?.text),
            ("Republish", fields.republish?.text),
            ("Required tags", list(fields.placement?.tags)),
            ("Spread by", fields.placement?.spread?.unlessEmpty),
            ("Deduplication", deduplication),
            ("Compression", fields.compression),

            ("Allow rollup", flag(fields.rollup)),
            ("Allow message TTL", flag(fields.messageTtl)),
            ("Restored from", topic.restoredFrom),
        ]
    }

    private var limits: [Row] {
        [
            ("Retention policy", fields.retention.policy),
            ("Maximum age", duration(fields.retention.maxAgeMs) ?? "unlimited"),
            ("Maximum size", size(fields.retention.maxBytes) ?? "unlimited"),
            ("Maximum messages", count(fields.retention.maxMessages) ?? "unlimited"),
            ("Maximum per subject", count(fields.retention.maxPerSubject) ?? "unlimited"),
            ("Local maximum age", duration(fields.retention.localMaxAgeMs)),
            ("Local maximum size", size(fields.retention.localMaxBytes)),
            ("Default TTL", duration(fields.defaultTtlMs)),
            ("Keep from sequence", count(fields.keepFrom)),
            ("Size quota", size(fields.quota?.bytes)),
            ("Message quota", count(fields.quota?.messages)),
            ("Delete after idle", duration(fields.deleteAfterIdleMs)),
        ]
    }

    private var state: [Row] {
        let hasDetails = topic.isCopyingStopped || topic.isArchiveBehind
        let first = sequence(topic.firstSequence, at: fields.firstTime)
        return [
            ("Status", topic.status + (hasDetails ? " (see below)" : "")),
            ("Messages", count(topic.messages)),
            ("Size", size(topic.bytes)),
            ("First sequence", topic.messages == 0 ? nil : first),
            ("Last sequence", sequence(topic.lastSequence, at: fields.lastTime)),
            ("Removed messages", fields.removed > 0 ? count(fields.removed) : nil),
            ("Pending erasures", count(fields.erasuresPending)),
            ("Distinct subjects", count(fields.subjectCount)),
            ("Publish rate", "\(Units.rate(topic.publishRate)) messages/s"),
            ("Subscribers", "\(Units.count(fields.subscribers)) on this node"),
            ("Consumers", count(fields.consumers)),
            ("Leader", topic.leader.map { "\($0) (term \(Units.count(fields.term)))" } ?? "none"),
            ("Moving to", list(topic.movingTo)),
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
        let (key, window) = (fields.dedup.by, fields.dedup.windowMs)
        guard key != "none", window != 0 else { return "off" }
        return
            "by \(key == "id" ? "message ID" : key), within \(Units.duration(milliseconds: window))"
    }

    /// A sequence, with the time of its message to the second.
    private func sequence(_ number: UInt64, at time: String?) -> String {
        Units.count(number) + (time.map { " at \($0.prefix(19))Z" } ?? "")
    }
}

private func list(_ texts: [String]?) -> String? { texts?.joined(separator: ", ").unlessEmpty }
private func flag(_ isOn: Bool) -> String { isOn ? "yes" : "no" }
private func count(_ number: UInt64?) -> String? { number.map { Units.count($0) } }
private func size(_ bytes: UInt64?) -> String? { bytes.map { Units.bytes($0) } }
private func duration(_ span: UInt64?) -> String? { span.map { Units.duration(milliseconds: $0) } }

extension String {
    fileprivate var unlessEmpty: String? { isEmpty ? nil : self }
}
