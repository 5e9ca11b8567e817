public import WiberBase
import WiberSubject

/// Finds mirrors and sources that would copy a message in a circle.
///
/// Two topics may copy from each other if their filters let no message return.
struct OriginGraph {
    /// One rule of an origin: the subjects that it takes from a topic, and those that it stores.
    private struct Edge {
        let origin: ByteString
        let rule: SubjectTransform
        let stored: [[UInt8]]
    }

    private let topic: TopicConfiguration
    private let others: (ByteString) -> TopicConfiguration?
    private var edges: [ByteString: [Edge]] = [:]
    /// The remaining bytes to compare, after which the topics count as a cycle.
    private var budget = 32 << 20

    /// Creates the graph in which `topic` replaces any other topic of its name.
    init(with topic: TopicConfiguration, others: @escaping (ByteString) -> TopicConfiguration?) {
        self.topic = topic
        self.others = others
    }

    /// Returns whether a message that the topic has copied could be copied into it again.
    mutating func hasCycle() -> Bool {
        guard isOwnOrigin() else { return false }
        for (index, edge) in edges(into: topic.name).enumerated() {
            var visited: [ByteString: Set<Int>] = [:]
            var open = [edge]
            while let later = open.popLast() {
                for (number, earlier) in edges(into: later.origin).enumerated() {
                    budget -= earlier.stored.reduce(64) { $0 + later.rule.source.count + $1.count }
                    guard budget > 0 else { return true }
                    guard earlier.stored.contains(where: later.rule.overlaps) else { continue }
                    if later.origin == topic.name, number == index { return true }
                    if visited[later.origin, default: []].insert(number).inserted {
                        open.append(earlier)
                    }
                }
            }
        }
        return false
    }

    /// Returns whether the names alone form a cycle.
    private func isOwnOrigin() -> Bool {
        var visited: Set<ByteString> = []
        var open = topic.stream.copying.localOrigins.map(\.name)
        while let name = open.popLast() {
            if name == topic.name { return true }
            guard visited.insert(name).inserted else { continue }
            open += others(name)?.stream.copying.localOrigins.map(\.name) ?? []
        }
        return false
    }

    private mutating func edges(into name: ByteString) -> [Edge] {
        if let known = edges[name] { return known }
        guard let copying = (name == topic.name ? topic : others(name))?.stream.copying else {
            return []
        }
        let ingest = copying.transform.flatMap { try? SubjectTransform($0) }
        let found = copying.localOrigins.flatMap { origin in
            origin.rules.compactMap { try? SubjectTransform($0) }.map { rule in
                let renamed = ingest.flatMap { $0.overlaps(rule.results) ? [$0.results] : nil }
                return Edge(
                    origin: origin.name,
                    rule: rule,
                    stored: [rule.results] + (renamed ?? [])
                )
            }
        }
        edges[name] = found
        budget -= found.reduce(0) { $0 + 1_024 + 32 * $1.rule.source.count }
        return found
    }
}

extension MetaState {
    /// Whether the topic's mirror or sources would copy a message in a circle.
    public func formsCycle(_ topic: TopicConfiguration) -> Bool {
        guard topic.stream.copying.hasOrigins else { return false }
        var graph = OriginGraph(with: topic) { name in
            group(named: TopicName(name, in: topic.account)).flatMap { self.topic($0) }?
                .configuration
        }
        return graph.hasCycle()
    }

    /// Refuses origins that form a cycle, and the settings that a mirror cannot have.
    func refusal(ofCopying topic: TopicConfiguration) -> String? {
        if topic.isMirror, !topic.hasStoredSettings,
            !topic.subjects.isEmpty || topic.dedupKey == .content
        {
            return "Topic \(topic.name) is a mirror, so it cannot have subjects or deduplicate by"
                + " content. Use sources instead."
        }
        for origin in topic.stream.copying.origins where !origin.isRemote {
            let source = record(named: TopicName(origin.name, in: topic.account))
            if source?.configuration.isJobQueue == true {
                return
                    "Queue \(origin.name) cannot be copied. Use `wiber backup` or `wiber standby`."
            }
            guard let group = group(named: TopicName(origin.name, in: topic.account)),
                let target = self.topic(group)?.configuration.delayTarget
            else { continue }
            return "A delay queue cannot be copied. Copy topic \(target) instead."
        }
        return formsCycle(topic)
            ? "Topic \(topic.name) would copy its own messages in a cycle. Remove one of the"
                + " origins, or give it a filter." : nil
    }
}
