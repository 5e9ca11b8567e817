import Foundation
import WiberAdminClient
import WiberBackup
import WiberBase
import WiberManagementAPI
import WiberTerminal

/// Prints the progress of a backup or restore to standard error, and builds its summary.
struct BackupReport {
    private let verb: String
    private let start = ContinuousClock.now
    private var shownAt = ContinuousClock.now
    private var progress = BackupProgress(topic: "")

    /// `verb` begins each progress line, such as "Restoring".
    init(doing verb: String) { self.verb = verb }

    /// Prints the progress, at most once a second.
    mutating func show(_ progress: BackupProgress) {
        let now = ContinuousClock.now
        guard now - shownAt >= .seconds(1) else { return }
        shownAt = now
        let messages =
            "\(Units.count(progress.messages.done)) of \(Units.count(progress.messages.all))"
        let bytes = "\(Units.bytes(progress.bytes.done)) of \(Units.bytes(progress.bytes.all))"
        Terminal.printError(
            "\(verb) \(progress.topic): \(messages) messages, \(bytes) (\(progress.percentage)%)"
        )
    }

    /// Counts a block of a backup.
    mutating func show(_ item: BackupItem) {
        if case .topic(let topic) = item {
            progress = BackupProgress(topic: topic.configuration.qualifiedName.description)
        }
        progress.add(item)
        show(progress)
    }

    /// The final report with `--json`.
    struct Output: Document {
        struct Topic: Document {
            let topic: String
            let messages, bytes: UInt64
            let consumers: UInt32
        }

        struct Loss: Document {
            let topic: String
            let first, last: UInt64
        }

        let topics: [Topic]
        let messages, bytes: UInt64
        let seconds: Double
        let to: String?
        var lacks: [String]?
        var inert: [String]?
        var users: Int?
        var clusterId: String?
        var notArchived: [Loss]?
    }

    /// The final report, as text and as JSON.
    struct Summary {
        private(set) var text: String
        private(set) var document: Output

        /// Adds a sentence for each thing that is left out.
        mutating func add(lacking sentences: [String]) {
            text = ([text] + sentences.map(Terminal.safe)).joined(separator: "\n")
            if !sentences.isEmpty { document.lacks = (document.lacks ?? []) + sentences }
        }

        /// Adds a sentence about the stored users, which starts with `verb`.
        mutating func add(_ verb: String, users count: Int) {
            text += "\n\(verb) \(Units.count(count, "stored user"))."
            document.users = count
        }
    }

    func summary(
        _ what: String,
        _ topics: [ContentsBlock.Entry],
        to destination: String?
    ) -> Summary {
        let messages = topics.reduce(0) { $0 + $1.totals.messages }
        let bytes = topics.reduce(0) { $0 + $1.totals.bytes }
        let seconds = (ContinuousClock.now - start) / .seconds(1)
        var lines = topics.map { entry in
            let isQueue = TopicName(qualified: entry.name).name.starts(with: DelayQueue.namePrefix)
            let noun = isQueue ? "delayed message" : "message"
            let consumers = isQueue ? 0 : Int(entry.consumers)
            return "\(entry.name): \(Units.count(entry.totals.messages, noun)), "
                + Units.bytes(entry.totals.bytes)
                + (consumers > 0 ? ", \(Units.count(consumers, "consumer"))" : "")
        }
        let rate = Units.rate(Double(messages) / max(seconds, 0.001))
        let size = "\(Units.count(messages, "message")), \(Units.bytes(bytes))"
        let suffix = destination.map { " to \($0)" } ?? ""
        lines.append(
            "\(what) \(Units.count(topics.count, "topic")) (\(size))\(suffix)"
                + " in \(String(format: "%.1f", seconds))s, \(rate) messages/s."
        )
        let list = topics.map {
            Output.Topic(
                topic: $0.name.text,
                messages: $0.totals.messages,
                bytes: $0.totals.bytes,
                consumers: $0.consumers
            )
        }
        let document = Output(
            topics: list,
            messages: messages,
            bytes: bytes,
            seconds: seconds,
            to: destination
        )
        return Summary(text: lines.joined(separator: "\n"), document: document)
    }

    /// The report of a restore from an archive, with the messages that the archive lacked.
    func summary(of outcome: RestoreOperation.ArchiveOutcome) -> Summary {
        let all = summary("Restored", outcome.topics.map(\.entry), to: nil)
        var lines = [all.text]
        var losses: [Output.Loss] = []
        for (entry, origin) in outcome.topics where !origin.unarchived.isEmpty {
            let (first, last) = (
                origin.unarchived.lowerBound, origin.unarchived.upperBound.previous
            )
            lines.append(
                "Topic \(entry.name) lacks the messages \(first) to \(last), which were not archived yet."
            )
            losses.append(.init(topic: entry.name.text, first: first.rawValue, last: last.rawValue))
        }
        if let age = outcome.topics.map(\.origin.ageSeconds).min() {
            lines.append(
                "The newest manifest of cluster \(outcome.cluster) is \(Units.age(seconds: age)) old. Messages that"
                    + " were published after a topic's manifest are missing."
            )
        }
        var document = all.document
        document.clusterId = outcome.cluster
        document.notArchived = losses
        return Summary(text: lines.joined(separator: "\n"), document: document)
    }
}
