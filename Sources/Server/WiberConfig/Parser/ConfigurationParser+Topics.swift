import WiberBase
import WiberShardContext
import Yams

extension ConfigurationParser {
    private static let limits = [
        "policy", "max_age", "max_bytes", "max_messages", "max_per_subject",
    ]

    mutating func parseTopics(_ node: Node?, nodes: Int) -> [TopicConfiguration] {
        guard let list = reader.list(node, "topics") else { return [] }
        var topics: [TopicConfiguration] = []
        var names: Set<ByteString> = []
        var subjects = SubjectOverlap()
        for entry in list {
            guard let topic = parseTopic(entry, nodes: nodes) else { continue }
            if !topic.name.isEmpty, !names.insert(topic.name).inserted {
                reader.error(entry, "Duplicate topic '\(topic.name)'. Keep only one.")
                // Its default subjects were already checked for the first topic of this name.
                if entry.mapping?["subjects"] == nil { continue }
            }
            let position = "line \(entry.mark?.line ?? 1), column \(entry.mark?.column ?? 1)"
            let label = topic.name.isEmpty ? "the topic at \(position)" : "topic \(topic.name)"
            for subject in topic.subjects {
                guard let taken = subjects.add(subject.text, of: label) else { continue }
                reader.error(
                    entry,
                    "Subject '\(subject)' of \(label) overlaps '\(taken.text)' of \(taken.topic)."
                        + " A subject can belong to only one topic."
                )
            }
            topics.append(topic)
        }
        return topics
    }

    /// Checks every field of a topic, whose name is empty if it is missing or invalid.
    mutating func parseTopic(_ node: Node, nodes: Int) -> TopicConfiguration? {
        let known =
            [
                "name", "description", "subjects", "replicas", "retention", "dedup",
                "delete_after_idle", "rollup", "message_ttl", "default_ttl", "keep_from",
                "placement", "quota", "compression", "archive",
            ] + Self.originKeys
        guard let fields = reader.fields(node, "a topic", known: known) else { return nil }
        let name = parseName(fields["name"], of: node)
        var topic = TopicConfiguration(name: name ?? "", replicas: nodes >= 3 ? 3 : 1)
        if name == nil { topic.subjects = [] }
        let description = reader.text(fields["description"], "description", limit: 1_024)
        topic.description = ByteString(description ?? "")
        topic.replicas = parseReplicas(fields["replicas"], nodes: nodes) ?? topic.replicas
        if fields["replicas"] == nil { topic.replicaGoal = .clusterDefault }
        parseOrigins(fields, &topic)
        parseSubjects(fields["subjects"], &topic)
        // Listed subjects were just checked. The default ones are derived from the name.
        if let refusal = ReservedSubjects.refusal(ofAny: topic.subjects) {
            reader.error(fields["name"], refusal)
        }
        parseRetention(fields["retention"], &topic)
        parseDedup(fields["dedup"], &topic)
        topic.deleteAfterIdle = reader.duration(fields["delete_after_idle"], "delete_after_idle")
        topic.allowsRollup = reader.flag(fields["rollup"], "rollup") ?? false
        topic.allowsTimeToLive = reader.flag(fields["message_ttl"], "message_ttl") ?? false
        topic.timeToLiveDefault = fields["default_ttl"].flatMap { Self.timeToLive(&reader, $0) }
        topic.keepFrom = fields["keep_from"].flatMap { Self.keepFromSequence(&reader, $0) }
        topic.placement = parsePlacement(fields["placement"]) ?? topic.placement
        topic.quota = parseQuota(fields["quota"]) ?? topic.quota
        topic.compression = parseCompression(fields["compression"]) ?? topic.compression
        topic.isArchived = reader.flag(fields["archive"], "archive") ?? false
        if let refusal = topic.retentionRefusal { reader.error(fields["retention"], refusal) }
        return topic
    }

    private mutating func parseName(_ node: Node?, of topic: Node) -> String? {
        if node == nil { reader.error(topic, "The topic has no `name`.") }
        guard let name = reader.text(node, "name") else { return nil }
        guard TopicConfiguration.isValidName(Array(name.utf8)) else {
            let shown = ConfigurationReader.shown(name)
            reader.error(
                node,
                "Invalid topic name '\(shown)': \(TopicConfiguration.nameRule)."
            )
            return nil
        }
        return name
    }

    private mutating func parseReplicas(_ node: Node?, nodes: Int) -> Int? {
        guard let count = reader.integer(node, "replicas", in: 1...15) else { return nil }
        if count > nodes {
            let listed = Plural.of(nodes, "node")
            reader.error(
                node,
                "Cannot place \(count) replicas: the configuration has only \(listed)."
            )
        } else if count.isMultiple(of: 2) {
            reader.warn(
                node,
                "\(count) replicas tolerate no more failures than \(count - 1). Use an odd number."
            )
        }
        return count
    }

    /// Parses a topic update; `null` removes a limit.
    mutating func parseChanges(_ node: Node) -> TopicChanges? {
        let known = [
            "description", "subjects", "retention", "dedup", "delete_after_idle", "rollup",
            "message_ttl", "default_ttl", "keep_from", "placement", "quota", "compression",
            "archive",
        ]
        guard let fields = reader.fields(node, "a topic update", known: known) else {
            return nil
        }
        var changes = TopicChanges()
        if let description = fields["description"], description.isNull {
            reader.error(description, "`description` cannot be null. Omit it or provide text.")
        }
        changes.description = reader.text(fields["description"], "description", limit: 1_024)
            .map { ByteString($0) }
        if let subjects = fields["subjects"] {
            var topic = TopicConfiguration(name: "", replicas: 1)
            parseSubjects(subjects, &topic)
            changes.subjects = topic.subjects
        }
        if let retention = fields["retention"] {
            let limits = reader.fields(retention, "retention", known: Self.limits) ?? [:]
            changes.retentionPolicy = parsePolicy(limits["policy"])
            changes.maxAge = limit(limits["max_age"]) { $0.duration($1, "max_age") }
            changes.maxBytes = limit(limits["max_bytes"]) { $0.bytes($1, "max_bytes") }
            changes.maxMessages = limit(limits["max_messages"]) { reader, node in
                reader.integer(node, "max_messages", in: 1...Int.max / 2).map { UInt64($0) }
            }
            changes.maxPerSubject = limit(limits["max_per_subject"]) { reader, node in
                reader.integer(node, "max_per_subject", in: 1...Int.max / 2).map { UInt64($0) }
            }
        }
        changes.deleteAfterIdle = limit(fields["delete_after_idle"]) {
            $0.duration($1, "delete_after_idle")
        }
        changes.allowsRollup = reader.flag(fields["rollup"], "rollup")
        changes.allowsTimeToLive = reader.flag(fields["message_ttl"], "message_ttl")
        changes.timeToLiveDefault = limit(fields["default_ttl"], Self.timeToLive)
        changes.keepFrom = limit(fields["keep_from"], Self.keepFromSequence)
        changes.compression = parseCompression(fields["compression"])
        changes.isArchived = reader.flag(fields["archive"], "archive")
        parseLimitChanges(fields, &changes)
        if let dedup = fields["dedup"] {
            let limits = reader.fields(dedup, "dedup", known: ["window"]) ?? [:]
            changes.dedupWindow = reader.duration(limits["window"], "dedup.window")
        }
        return changes
    }

    /// Parses the TTL of messages that do not set their own, in nanoseconds.
    private static func timeToLive(_ reader: inout ConfigurationReader, _ node: Node) -> UInt64? {
        guard let duration = reader.duration(node, "default_ttl") else { return nil }
        guard duration >= 1_000_000_000 else {
            reader.error(node, "`default_ttl` must be at least 1s.")
            return nil
        }
        return duration
    }

    private mutating func parsePolicy(_ node: Node?) -> TopicConfiguration.RetentionPolicy? {
        let policies = TopicConfiguration.RetentionPolicy.allCases
        let name = reader.choice(node, "retention.policy", among: policies.map(\.name))
        return policies.first { $0.name == name }
    }

    private mutating func parseCompression(_ node: Node?) -> TopicConfiguration.Compression? {
        switch reader.choice(node, "compression", among: ["none", "zstd"]) {
        case "none": TopicConfiguration.Compression.none
        case "zstd": .zstd
        case _: nil
        }
    }

    /// Parses `keep_from`, the first sequence that retention must not delete.
    private static func keepFromSequence(
        _ reader: inout ConfigurationReader,
        _ node: Node
    ) -> UInt64? {
        reader.integer(node, "keep_from", in: 1...Int.max / 2).map { UInt64($0) }
    }

    /// Returns `nil` if the key is absent, and `.some(nil)` for `null`.
    private mutating func limit(
        _ node: Node?,
        _ read: (inout ConfigurationReader, Node) -> UInt64?
    ) -> UInt64?? {
        guard let node else { return nil }
        return node.isNull ? .some(nil) : .some(read(&reader, node))
    }

    private mutating func parseSubjects(_ node: Node?, _ topic: inout TopicConfiguration) {
        guard let node else { return }
        // The default subjects do not apply, so an invalid list must not leave them to overlap.
        topic.subjects = []
        guard let list = reader.list(node, "subjects") else { return }
        guard node.sequence != nil else {
            let text = "`subjects` has no value. Omit it, or use [] to capture no subjects."
            return reader.error(node, text)
        }
        if list.count > 64 {
            reader.error(node, "`subjects` has \(list.count) entries. The limit is 64.")
        }
        var subjects: [ByteString] = []
        for entry in list {
            guard let subject = reader.text(entry, "subject") else { continue }
            guard SubjectPattern.isValid(subject) else {
                reader.error(
                    entry,
                    "Invalid subject '\(ConfigurationReader.shown(subject))': use tokens"
                        + " separated by dots. `*` matches one token, and a final `>` matches the"
                        + " rest."
                )
                continue
            }
            if let refusal = ReservedSubjects.refusal(of: subject) {
                reader.error(entry, refusal)
                continue
            }
            subjects.append(ByteString(subject))
        }
        topic.subjects = subjects
    }

    private mutating func parseRetention(_ node: Node?, _ topic: inout TopicConfiguration) {
        guard let node else { return }
        guard let fields = reader.fields(node, "retention", known: Self.limits) else { return }
        topic.stream.retentionPolicy = parsePolicy(fields["policy"]) ?? .limits
        topic.retention.maxAge = reader.duration(fields["max_age"], "max_age")
        topic.retention.maxBytes = reader.bytes(fields["max_bytes"], "max_bytes")
        topic.retention.maxMessages =
            reader.integer(fields["max_messages"], "max_messages", in: 1...Int.max / 2)
            .map { UInt64($0) }
        topic.retention.maxPerSubject =
            reader.integer(fields["max_per_subject"], "max_per_subject", in: 1...Int.max / 2)
            .map { UInt64($0) }
    }

    private mutating func parseDedup(_ node: Node?, _ topic: inout TopicConfiguration) {
        guard let node else { return }
        guard let fields = reader.fields(node, "dedup", known: ["window", "by"]) else { return }
        if let window = reader.duration(fields["window"], "dedup.window") {
            topic.dedupWindow = window
        }
        switch reader.choice(fields["by"], "dedup.by", among: ["id", "content", "none"]) {
        case "content": topic.dedupKey = .content
        case "none": topic.dedupKey = .none
        case _: topic.dedupKey = .id
        }
    }
}
