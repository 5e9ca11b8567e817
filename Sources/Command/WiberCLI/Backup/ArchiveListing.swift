import WiberAdminClient
import WiberBackup
import WiberBase
import WiberManagementAPI
import WiberTerminal

/// The output of `wiber archive`.
struct ArchiveListing {
    let location: String
    let isVerified: Bool
    var topics: [(topic: ArchivedTopic, problems: [String])] = []
    var unreadable: [ArchiveCatalog.Unreadable] = []

    var problemCount: Int { topics.reduce(unreadable.count) { $0 + $1.problems.count } }

    var text: String {
        guard !topics.isEmpty || !unreadable.isEmpty else {
            return "No topics found in \(location)."
        }
        var lines: [String] = []
        let head = ["TOPIC", "MESSAGES", "SIZE", "SEQUENCES", "AGE", "NOT ARCHIVED", "ENCRYPTED"]
        for cluster in Set(topics.map(\.topic.cluster)).sorted() {
            let own = topics.map(\.topic).filter { $0.cluster == cluster }
            let table = Table(
                columns: [.text, .number, .number, .label, .number, .number, .label],
                rows: [head] + own.sorted { $0.name < $1.name }.map(Self.row)
            )
            lines += ["Cluster \(cluster)"] + table.lines + [""]
        }
        var notes = topics.filter(\.topic.isReplaced).map { topic, _ in
            "To restore the replaced topic \(topic.name), add /\(topic.folder) to the location."
        }
        for topic in topics.map(\.topic) where !topic.borrowers.isEmpty {
            notes.append(
                "Do not delete \(topic.folder): these restored topics read its objects: "
                    + topic.borrowers.joined(separator: ", ") + "."
            )
        }
        for topic in topics.map(\.topic)
        where topic.manifest.configuration.intended.stream.hasDelayQueue {
            notes.append(
                "The archive lacks the delayed messages of \(topic.name). Use `wiber backup`."
            )
        }
        notes += unreadable.map(\.description)
        notes += topics.flatMap { topic, problems in problems.map { "\(topic.name): \($0)" } }
        return (lines + notes.map(Terminal.safe) + [summary]).joined(separator: "\n")
    }

    private var summary: String {
        guard problemCount == 0 else { return "Found \(Units.count(problemCount, "problem"))." }
        let objects = topics.flatMap(\.topic.objects)
        let size = Units.bytes(objects.reduce(0) { $0 + UInt64($1.size) })
        return (isVerified ? "The archive is intact. Verified " : "Found ")
            + "\(Units.count(topics.count, "topic")) (\(Units.count(objects.count, "object")), \(size))."
    }

    /// The listing with `--json`.
    struct Output: Document {
        struct Topic: Document {
            let clusterId, folder, topic: String
            let replaced: Bool
            let messages, bytes, firstSequence, lastSequence, notArchived, ageSeconds: UInt64
            let consumers: UInt32
            let objects: Int
            let storedBytes: UInt64
            let encrypted: String
            let problems, borrowers: [String]
        }

        struct Unreadable: Document {
            let folder, error: String
        }

        let topics: [Topic]
        let verified: Bool
        let problems: Int
        let unreadable: [Unreadable]
    }

    var document: Output {
        Output(
            topics: topics.map(Self.entry),
            verified: isVerified,
            problems: problemCount,
            unreadable: unreadable.map { .init(folder: $0.folder, error: $0.reason) }
        )
    }

    private static func row(_ topic: ArchivedTopic) -> [String] {
        let (totals, sequences) = (topic.estimate, topic.sequences)
        return [
            topic.name.description + (topic.isReplaced ? " (replaced)" : ""),
            Units.count(totals.messages), Units.bytes(totals.bytes),
            sequences.isEmpty ? "-" : "\(sequences.lowerBound)-\(sequences.upperBound.previous)",
            Units.age(seconds: topic.ageSeconds), Units.count(topic.unarchived.sequenceCount),
            topic.encryption.rawValue,
        ]
    }

    private static func entry(_ topic: ArchivedTopic, _ problems: [String]) -> Output.Topic {
        let (totals, objects) = (topic.estimate, topic.objects)
        return Output.Topic(
            clusterId: topic.cluster,
            folder: topic.folder,
            topic: topic.name.description,
            replaced: topic.isReplaced,
            messages: totals.messages,
            bytes: totals.bytes,
            firstSequence: topic.sequences.lowerBound.rawValue,
            lastSequence: topic.sequences.upperBound.previous.rawValue,
            notArchived: topic.unarchived.sequenceCount,
            ageSeconds: topic.ageSeconds,
            consumers: topic.manifest.consumerCount,
            objects: objects.count,
            storedBytes: objects.reduce(0) { $0 + UInt64($1.size) },
            encrypted: topic.encryption.rawValue,
            problems: problems,
            borrowers: topic.borrowers
        )
    }
}
