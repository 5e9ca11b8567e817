import WiberBase
import WiberClient
import WiberJSON
import WiberManagementAPI

/// The settings of a topic that decide how an import stores messages in it.
struct ImportTarget {
    /// The headers that had their effect at the first publish, or that no client may set.
    private static let spent: [Header] = [
        .conditions, .rollup, .batchID, .batchSequence, .batchCommit, .increment, .counterSources,
        .schedules, .delay, .replaces, .after, .lamport, .source, .requestHash, .requestInfo,
        .traceDestination, .traceOnly, .mqttStored,
    ]

    let name: String
    let isQueue: Bool
    /// Whether the topic deletes messages once they are processed, and their marks with them.
    let isConsumed: Bool
    /// `id`, `content` or `none`.
    let dedup: String
    private let removedHeaders: [Header]
    private let patterns: [SubjectFilter]
    /// The starts of the subjects that the topic captures, before any wildcard.
    private let roots: [String]

    /// Reads the reply to `STATS`.
    init(json: [UInt8]) throws {
        let topic = JSONObject(json) ?? JSONObject()
        let subjects = topic.texts("subjects")
        let name = topic.text("name") ?? ""
        let problem: String? =
            topic.text("inert_reason")
            ?? (subjects.isEmpty
                ? "Topic \(name) captures no subject, so it takes no import." : nil)
            ?? (topic.flag("counter") == true
                ? "Topic \(name) takes only increments. Copy counters with `wiber backup`." : nil)
        if let problem { throw ClientError.failed(.badState, problem) }
        self.name = name
        isQueue = topic.text("kind") == TopicKind.queue.rawValue
        isConsumed = isQueue || topic.object("retention")?.text("policy") ?? "limits" != "limits"
        dedup = topic.object("dedup")?.text("by") ?? "id"
        let forJobs: [Header] = isQueue ? Header.all(with: .refusedInJob) : []
        let forExpiry: [Header] = topic.flag("message_ttl") == true ? [] : [.timeToLive]
        removedHeaders = Self.spent + forJobs + forExpiry
        patterns = subjects.compactMap { SubjectFilter($0) }
        roots = subjects.map { pattern in
            let tokens = pattern.parts(between: ".").prefix { $0 != "*" && $0 != ">" }
            return tokens.prefix(TopicKind.bucket(of: name) == nil ? .max : 2).joined(
                separator: "."
            )
        }
    }

    /// Whether a message loses the header of this name.
    func removes(_ name: UnsafeRawBufferPointer) -> Bool {
        removedHeaders.contains { header in
            (header.isFamily || name.count == header.utf8.count)
                && name.starts(withBytes: header.utf8)
        }
    }

    /// Returns the subject in this topic for one of the topic `source`; `nil` if none fits.
    ///
    /// A subject that the topic does not capture gets the topic's start in place of the source's.
    /// If no wildcard takes the rest, the result is a literal subject, and `isComplete` is `false`.
    func subject(for subject: String, of source: String?) -> (text: String, isComplete: Bool)? {
        if captures(subject) { return (subject, true) }
        let tokens = subject.parts(between: ".")
        let isBucket = source.flatMap { TopicKind.bucket(of: $0) } != nil
        let rest = tokens.dropFirst(isBucket ? 2 : tokens.first == source ? 1 : 0)
        for ending in [rest, tokens[...]] {
            for root in roots {
                let candidate = ([root] + ending).joined(separator: ".")
                if captures(candidate) { return (candidate, true) }
            }
        }
        return patterns.first(where: \.isLiteral).map { ($0.description, false) }
    }

    private func captures(_ subject: String) -> Bool { patterns.contains { $0.matches(subject) } }
}
