package import WiberBase
import WiberManagementAPI

/// Writes a topic's messages as lines of JSON (docs/design/protocols.md#exports-and-imports).
package final class TopicExport {
    private let client: TopicClient
    /// The topic when the export began.
    private let topic: TopicReport
    private let filter: SubjectFilter?
    private let first, last: UInt64
    private var buffer = MessageBuffer()
    /// The first sequence that was read, and the first one after it that was missing.
    private var firstRead, firstGap: UInt64?
    /// The sequence after the last one that was read.
    private var next: UInt64?

    /// The number of messages that were read, including those that the filter has refused.
    package private(set) var readCount = 0
    /// The number of messages that were written.
    package private(set) var count = 0

    /// Selects the messages that were stored from `since` on, and before `until`.
    ///
    /// Messages that are published later are left out, so that the export of a busy topic ends.
    package init(
        _ client: TopicClient,
        topic name: String,
        matching filter: SubjectFilter?,
        since: Timestamp?,
        until: Timestamp?
    ) throws {
        // After this linearizable read, the replica's statistics are current too.
        let newest = try client.pages(of: name)(nil, 1).last?.sequence ?? 0
        let topic = try client.requireTopic(name)
        let reader = HistoryReader(client, topic: topic) { _ in true }
        let end = try until.map(reader.sequence(since:)) ?? .max
        first = max(1, try since.map(reader.sequence(since:)) ?? topic.firstSequence)
        last = min(max(newest, topic.lastSequence), max(1, end) - 1)
        (self.client, self.topic, self.filter) = (client, topic, filter)
    }

    /// The most messages that the export reads.
    package var readCountMax: Int { min(span(from: first), Int(clamping: topic.messages)) }

    /// Passes the lines to `write`, a page at a time.
    ///
    /// - Returns: the most messages that the topic may have deleted before the export read them.
    package func run(write: ([UInt8]) throws -> Void) throws -> Int {
        try withoutActuallyEscaping(write) { write in
            let pages = client.pagesAhead(of: topic.name) { try self.buffer.flush(to: write) }
            try HistoryReader(firstSequence: first, where: { _ in true }, pages: pages)
                .scan(from: first, through: last, expecting: .max) { message in
                    add(message)
                    return true
                }
        }
        if let next, next <= last { firstGap = firstGap ?? next }
        let lost = try lostCount()
        try buffer.flush(to: write)
        return lost
    }

    private func add(_ message: StoredMessage) {
        if let next, message.sequence > next { firstGap = firstGap ?? next }
        (firstRead, next) = (firstRead ?? message.sequence, message.sequence &+ 1)
        readCount += 1
        guard filter?.matches(message.subject) ?? true else { return }
        count += 1
        buffer.addJSONLine(ImportMark.removed(from: message), of: topic.name)
    }

    private func span(from start: UInt64) -> Int {
        start > last ? 0 : Int(clamping: last - start + 1)
    }

    /// Tells the gaps that have opened during the export from older ones, by the topic's counts.
    private func lostCount() throws -> Int {
        let start = firstRead ?? first
        let gaps = span(from: start) - readCount
        guard gaps > 0 else { return 0 }
        let now = try client.requireTopic(topic.name)
        // The topic was deleted, and created again.
        guard now.lastSequence >= topic.lastSequence else { return gaps }
        func growth(_ old: UInt64, _ new: UInt64) -> Int { Int(clamping: max(old, new) - old) }
        let trimmed = growth(topic.firstSequence, now.firstSequence)
        let added = growth(topic.lastSequence, now.lastSequence)
        let deleted = Int(clamping: topic.messages) + added - Int(clamping: now.messages)
        guard first <= max(1, topic.firstSequence), last >= topic.lastSequence else {
            let mayHaveHit = now.firstSequence > firstGap ?? start || deleted > trimmed
            return mayHaveHit ? max(0, min(gaps, deleted)) : 0
        }
        // The export begins with its first read. A full topic deletes messages until then.
        let early = min(trimmed, growth(first, start))
        return max(0, min(Int(clamping: topic.messages) - readCount, deleted) - early)
    }
}

extension TopicClient {
    /// Returns the statistics of a topic that was found before.
    func requireTopic(_ name: String) throws -> TopicReport {
        guard let topic = try findTopic(name) else {
            throw ClientError.failed(.noTopic, "Topic \(name) was deleted.")
        }
        return topic
    }
}
