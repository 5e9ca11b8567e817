import WiberAuth
import WiberBase
import WiberJetStream
import WiberSettings
import Yams

extension ConfigurationParser {
    private static let settingPaths: [[String]] = TopicSetting.all.map {
        $0.path.split(separator: ".").map(String.init)
    }
    /// The first parts of the paths of a topic's settings, in the order of the table.
    private static let settingKeys: [String] = settingPaths.reduce(into: []) { keys, path in
        if !keys.contains(path[0]) { keys.append(path[0]) }
    }
    /// The keys that have a block of settings, each with the names in it.
    private static let settingBlocks: [(key: String, names: [String])] = settingKeys.compactMap {
        key in
        let names: [String] = settingPaths.filter { $0.count == 2 && $0[0] == key }.map { $0[1] }
        return names.isEmpty ? nil : (key, names)
    }

    mutating func parseTopics(_ fields: [String: Node], nodes: Int) -> [TopicConfiguration] {
        guard let list = reader.list(fields["topics"], "topics") else { return [] }
        var topics: [TopicConfiguration] = []
        var names: Set<TopicName> = []
        var subjects: [AccountName: SubjectOverlap] = [:]
        for entry in list {
            guard var topic = parseTopic(entry, nodes: nodes, otherKeys: ["account"]) else {
                continue
            }
            topic.account = reader.knownAccount(entry["account"]) ?? .global
            if let account = accounts[topic.account], account.jetStream == nil {
                reader.error(
                    entry,
                    "The account \(account.name) has no JetStream, so it cannot have topics. Give"
                        + " the topic another `account`."
                )
            }
            if topic.isTiered, fields["archive"] == nil {
                reader.error(entry["retention"], SettingReader.noArchiveText)
            }
            let name = topic.qualifiedName
            if !topic.name.isEmpty, !names.insert(name).inserted {
                reader.error(entry, "Duplicate topic '\(name)'. Keep only one.")
                // Its default subjects were already checked for the first topic of this name.
                if entry.mapping?["subjects"] == nil { continue }
            }
            let position = "line \(entry.mark?.line ?? 1), column \(entry.mark?.column ?? 1)"
            let label = topic.name.isEmpty ? "the topic at \(position)" : "topic \(name)"
            for subject in topic.subjects {
                let taken = subjects[topic.account, default: SubjectOverlap()].add(
                    subject.text,
                    of: label
                )
                guard let taken else { continue }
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
    ///
    /// The caller reads `otherKeys`. `base` changes the defaults of a topic with the given name.
    mutating func parseTopic(
        _ node: Node,
        nodes: Int,
        otherKeys: [String] = [],
        base: (inout TopicConfiguration) -> Void = { _ in }
    ) -> TopicConfiguration? {
        let errorCount = reader.errors.count
        let others = ["name", "replicas"] + Self.originKeys + otherKeys
        guard let values = settingValues(node, "a topic", others: others) else { return nil }
        let fields = values.nodes
        let name = parseName(fields["name"], of: node)
        var topic = TopicConfiguration(name: name ?? "", replicas: nodes >= 3 ? 3 : 1)
        if name == nil { topic.subjects = [] }
        topic.replicas = parseReplicas(fields["replicas"], nodes: nodes) ?? topic.replicas
        if fields["replicas"] == nil { topic.replicaGoal = .clusterDefault }
        base(&topic)
        parseOrigins(fields, &topic)
        // The subjects are set first, so that the default ones do not count as earlier subjects.
        if let subjects = values.changes["subjects"] { topic.subjects = subjects.list }
        topic = values.changes.applied(to: topic)
        // Listed subjects were just checked. The default ones are derived from the name.
        if let refusal = ReservedSubjects.refusal(ofAny: topic.subjects) {
            reader.error(fields["name"], refusal)
        }
        if let refusal = topic.retentionRefusal { reader.error(fields["retention"], refusal) }
        var checked = topic
        if fields["replicas"] == nil { checked.replicas = 1 }
        if reader.errors.count == errorCount,
            let conflict = StreamConfiguration.conflict(in: checked)
        {
            reader.error(node, conflict)
        }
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

    /// Parses a topic update; `null` removes a setting.
    mutating func parseChanges(_ node: Node, of what: String = "a topic update") -> TopicChanges? {
        guard let values = settingValues(node, what, others: ["sources"])
        else { return nil }
        var changes = values.changes
        changes.sources = values.nodes["sources"].map { parseSources($0) }
        return changes
    }

    /// Reads the settings of `TopicSetting.all`, and returns the nodes of all keys by their paths.
    private mutating func settingValues(
        _ node: Node,
        _ what: String,
        others: [String]
    ) -> (changes: TopicChanges, nodes: [String: Node])? {
        let keys = Self.settingKeys + others.filter { !Self.settingKeys.contains($0) }
        guard var nodes = reader.fields(node, what, known: keys) else { return nil }
        for (key, known) in Self.settingBlocks {
            guard let block = nodes[key] else { continue }
            for (name, value) in reader.fields(block, key, known: known) ?? [:] {
                nodes["\(key).\(name)"] = value
            }
        }
        var changes = TopicChanges()
        for setting in TopicSetting.all {
            guard let value = nodes[setting.path] else { continue }
            changes[setting.path] = SettingReader.value(of: setting, in: value, &self)
        }
        return (changes, nodes)
    }

    /// Returns no subjects for an invalid list, so that the default ones cannot overlap instead.
    mutating func parseSubjects(_ node: Node) -> [ByteString] {
        guard let list = reader.list(node, "subjects") else { return [] }
        guard node.sequence != nil else {
            reader.error(
                node,
                "`subjects` has no value. Omit it, or use [] to capture no subjects."
            )
            return []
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
        return subjects
    }
}
