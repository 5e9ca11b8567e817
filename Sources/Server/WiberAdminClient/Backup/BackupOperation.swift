import Foundation
package import WiberBackup
package import WiberBase
import WiberClient

/// Reads topics from a node, verifies each block, and writes the backup.
package struct BackupOperation {
    /// A topic to back up.
    package struct Topic: Hashable, CustomStringConvertible {
        package let name: ByteString
        /// `nil` for the account of the client.
        let account: AccountName?

        package init(_ name: String, in account: AccountName? = nil) {
            (self.name, self.account) = (ByteString(name), account)
        }

        package var description: String { TopicName(name, in: account ?? .global).description }

        /// The topic that would hold this one's delayed messages.
        package var queue: Topic { Topic(DelayQueue.name(for: name).text, in: account) }
    }

    private let client: ManagementClient
    private let target: BackupTarget
    private let observer: BackupObserver
    private var check = BackupCheck()
    private var saved: Set<Topic> = []
    /// The optional topics that were deleted before the backup reached them.
    package private(set) var deleted: [Topic] = []

    /// Creates a backup that writes to `target`.
    package init(
        client: ManagementClient,
        target: BackupTarget,
        observer: @escaping BackupObserver
    ) {
        self.client = client
        self.target = target
        self.observer = observer
    }

    /// Lists the topics of one account or of all.
    ///
    /// - Throws: ``ClientError``, also if the node cannot confirm the list within 10 seconds.
    package static func list(
        _ client: ManagementClient,
        ofAllAccounts: Bool
    ) async throws -> [(topic: Topic, report: TopicReport)] {
        let path = ofAllAccounts ? ManagementClient.topicsOfAllAccounts : "/api/topics"
        return try await [TopicReport](json: client.readAll(path)).map {
            (Topic($0.name, in: ofAllAccounts ? $0.qualifiedName.account : nil), $0)
        }
    }

    /// Backs up the topics in order, each after its delay queue.
    ///
    /// If `areOptional` is true, a topic that has been deleted in the meantime is skipped.
    ///
    /// - Returns: the summary of each topic.
    /// - Throws: ``ClientError``. The output is then an incomplete backup.
    package mutating func run(
        _ topics: [Topic],
        areOptional: Bool = false
    ) async throws -> [ContentsBlock.Entry] {
        let (all, queues) = (Set(topics), Set(topics.map(\.queue)))
        for topic in topics where !queues.contains(topic) {
            // Saved after its topic, a queue would lack the messages that became due in between.
            var parts = [topic]
            while all.contains(parts[0].queue) { parts.insert(parts[0].queue, at: 0) }
            for part in parts { try await save(part, isOptional: areOptional) }
        }
        try target.finish(ContentsBlock(topics: check.topics))
        return check.topics
    }

    private mutating func save(_ topic: Topic, isOptional: Bool) async throws {
        var http = try client.http(timeout: ManagementClient.readWait)
        http.account = topic.account ?? client.servers.account
        let stream = try await http.follow("/api/topics/\(topic.name.text.inURL)/backup")
        guard stream.status == 200 else {
            let body = try await stream.text()
            let text = NodeResponse.errorMessage(in: body) ?? String(body.prefix(200))
            guard isOptional,
                try await !Self.list(client, ofAllAccounts: topic.account != nil)
                    .contains(where: { $0.topic == topic })
            else { throw ClientError.refused("Cannot back up topic \(topic). " + text) }
            return deleted.append(topic)
        }
        do {
            try await read(topic, from: stream)
        } catch is QueueMissing {
            try await save(topic.queue, isOptional: false)
            return try await save(topic, isOptional: isOptional)
        }
        try target.end()
        saved.insert(topic)
    }

    /// The topic has a delay queue, which was not named or has just been created.
    private struct QueueMissing: Error {}

    private mutating func read(_ topic: Topic, from stream: NodeResponse) async throws {
        var splitter = BlockSplitter()
        var progress = BackupProgress(topic: topic.description)
        let count = check.topics.count
        do {
            while let piece = try await stream.next() {
                splitter.append(piece[...])
                while let (block, bytes) = try splitter.next() {
                    if block.kind == .topic, !saved.contains(topic.queue),
                        try TopicBlock(block).configuration.stream.hasDelayQueue
                    {
                        throw QueueMissing()
                    }
                    let item = try check.take(block)
                    if case .topic(let first) = item {
                        try target.begin(first.configuration.qualifiedName.description)
                    }
                    observe(item, &progress)
                    try target.write(bytes)
                }
            }
            guard check.isBetweenTopics, check.topics.count > count, !splitter.hasRest else {
                throw ClientError.refused(
                    "The backup of topic \(topic) is incomplete, because the node stopped or the"
                        + " topic was deleted. Run the backup again, into a new directory."
                )
            }
        } catch let error as BackupError {
            throw ClientError.backup(path: "Topic \(topic), as received from the node", error)
        }
    }

    private func observe(_ item: BackupItem, _ progress: inout BackupProgress) {
        progress.add(item)
        observer(progress)
    }
}

extension BackupProgress {
    /// Adds one block's messages and bytes.
    package mutating func add(_ item: BackupItem) {
        switch item {
        case .topic(let topic):
            messages.all = topic.totals.messages
            bytes.all = topic.totals.bytes
        case .messages(let block): add(block.totals)
        case .consumers, .end, .contents: break
        }
    }

    mutating func add(_ totals: BackupTotals) {
        messages.done += totals.messages
        bytes.done += totals.bytes
    }
}

extension String {
    /// The text, percent-encoded for use in a URL's path or query.
    package var inURL: String {
        let allowed = CharacterSet.alphanumerics.union(CharacterSet(charactersIn: "-_."))
        return addingPercentEncoding(withAllowedCharacters: allowed) ?? ""
    }
}
