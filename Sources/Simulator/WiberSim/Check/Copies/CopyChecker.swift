import WiberBase
import WiberClientProtocols

/// Checks that a source copies each message once and in order, and that a mirror equals its origin
/// (docs/design/copies.md#copies).
///
/// A copy may skip only the messages that its origin has deleted.
final class CopyChecker {
    /// One origin of one copy.
    private struct Feed {
        let copy: String
        let origin: String
        var filter = ""
        /// The first sequence of the origin that has not been copied or skipped.
        var next: UInt64 = 1
    }

    private struct Original {
        let time: Timestamp
        let subject: String
        let payload: [UInt8]
    }

    private static let source = "merged"
    private static let plan = [
        Feed(copy: "mirror", origin: "keys"), Feed(copy: "part", origin: "keys", filter: "keys.1"),
        Feed(copy: source, origin: "ids"), Feed(copy: source, origin: "keys", filter: "keys.1"),
    ]
    /// The time for which the logs of the copies must stay unchanged at the end, in nanoseconds.
    private static let quietSpan: UInt64 = 6_000_000_000

    private var feeds = CopyChecker.plan
    /// The committed messages of each origin, by sequence.
    private var originals: [String: [UInt64: Original]] = [:]
    private var lastEntryAt: UInt64 = 0

    /// The copies, of which the source keeps few messages so that its log is trimmed.
    static func topics(replicas: Int) -> [TopicConfiguration] {
        ["mirror", "part", source].map { name in
            var topic = TopicConfiguration(name: name, replicas: replicas)
            let origins = plan.filter { $0.copy == name }.map { feed in
                var origin = TopicConfiguration.Origin(name: ByteString(feed.origin))
                origin.filter = ByteString(feed.filter)
                return origin
            }
            (topic.subjects, topic.dedupWindow) = ([], 0)
            if name == source {
                (topic.stream.copying.sources, topic.retention.maxMessages) = (origins, 10)
            } else {
                topic.stream.copying.mirror = origins.first
            }
            return topic
        }
    }

    static func isCopy(_ topic: String) -> Bool { plan.contains { $0.copy == topic } }

    /// Checks an entry when the first node applies it, and returns whether its topic is a copy.
    func committed(_ chunk: Chunk, in topic: String, _ world: World) -> Bool {
        guard world.settings.scenario == .copies else { return false }
        let isCopy = Self.isCopy(topic)
        if isCopy { lastEntryAt = world.now }
        chunk.forEachMessage { message in
            let seen = Original(
                time: message.time,
                subject: message.body.subject.map { String(decoding: $0, as: UTF8.self) } ?? topic,
                payload: Array(message.body.payload)
            )
            if isCopy {
                world.history.topic(topic).texts[message.sequence.rawValue] = seen.payload
                let problem = problem(with: message, seen, in: topic, world)
                world.checker.require(
                    problem == nil,
                    "copies",
                    "\(chunk.id) of \(topic) \(problem ?? "")"
                )
            } else {
                originals[topic, default: [:]][message.sequence.rawValue] = seen
            }
            return true
        }
        return isCopy
    }

    private func problem(
        with message: Message,
        _ copy: Original,
        in topic: String,
        _ world: World
    ) -> String? {
        let header = message.body.headers.flatMap {
            NATSHeaders.value(of: "Nats-Stream-Source", in: $0)
        }
        let words = header.map { String(decoding: $0, as: UTF8.self).split(separator: " ") } ?? []
        let isMirror = topic != Self.source
        let found = feeds.firstIndex {
            $0.copy == topic && (isMirror || words.first == $0.origin[...])
        }
        let number =
            isMirror ? message.sequence.rawValue : words.dropFirst().first.flatMap { UInt64($0) }
        guard let index = found, let sequence = number,
            let original = originals[feeds[index].origin]?[sequence]
        else { return "has a message that no origin has committed" }
        let feed = feeds[index]
        let text = "message \(sequence) of \(feed.origin)"
        guard sequence >= feed.next else { return "repeats \(text)" }
        if let missed = firstWanted(by: feed, before: sequence, world) {
            return "has \(text), but lacks message \(missed)"
        }
        feeds[index].next = sequence + 1
        let isSame =
            copy.subject == original.subject && copy.payload == original.payload
            && (!isMirror || copy.time == original.time)
        return isSame && (feed.filter.isEmpty || feed.filter == copy.subject)
            ? nil : "alters \(text)"
    }

    /// Returns the next message that a feed must copy, because it matches and is not deleted.
    private func firstWanted(by feed: Feed, before end: UInt64, _ world: World) -> UInt64? {
        (feed.next..<max(feed.next, end)).first { sequence in
            let subject = originals[feed.origin]?[sequence]?.subject
            return (feed.filter.isEmpty || feed.filter == subject)
                && !world.history.areDeleted(feed.origin, sequence, before: sequence + 1)
        }
    }

    /// Checks that the copies of a converged cluster become complete, and then stop growing.
    func finish(_ world: World) {
        guard world.settings.scenario == .copies, world.checker.violation == nil else { return }
        var problem: String?
        _ = world.run(within: Simulation.recoveryTimeout + Self.quietSpan) {
            guard world.now > lastEntryAt + Self.quietSpan else {
                problem = "the logs of the copies keep growing"
                return false
            }
            problem =
                feeds.lazy.compactMap { feed in
                    let end = (world.history.topics[feed.origin]?.last ?? 0) + 1
                    return self.firstWanted(by: feed, before: end, world).map {
                        "\(feed.copy) never gets message \($0) of \(feed.origin)"
                    }
                }.first
            return problem == nil
        }
        world.checker.require(problem == nil, "copies", problem ?? "")
    }
}
