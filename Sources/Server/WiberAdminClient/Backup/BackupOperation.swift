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
    }

    private let client: LineClient
    private let target: BackupTarget
    private let observer: BackupObserver
    private var check = BackupCheck()
    /// The optional topics that were deleted before the backup reached them.
    package private(set) var deleted: [Topic] = []

    /// Creates a backup that writes to `target`.
    package init(
        client: LineClient,
        target: BackupTarget,
        observer: @escaping BackupObserver
    ) {
        self.client = client
        self.target = target
        self.observer = observer
    }

    /// The topics of one account or of all, except those that are lost or being restored.
    ///
    /// - Throws: ``ClientError``, also if the node cannot confirm the list within 10 seconds.
    package static func allTopics(_ client: LineClient, ofAllAccounts: Bool) async throws -> [Topic]
    {
        let path = ofAllAccounts ? LineClient.topicsOfAllAccounts : "/api/topics"
        return try await [TopicReport](json: client.readAll(path))
            .filter { $0.restoring == nil && $0.lost == nil }
            .map { Topic($0.name, in: ofAllAccounts ? $0.qualifiedName.account : nil) }
    }

    /// Backs up the topics in order.
    ///
    /// If `areOptional` is true, a topic that has been deleted in the meantime is skipped.
    ///
    /// - Returns: the summary of each topic.
    /// - Throws: ``ClientError``. The output is then an incomplete backup.
    package mutating func run(
        _ topics: [Topic],
        areOptional: Bool = false
    ) async throws -> [ContentsBlock.Entry] {
        var http = try client.http(timeout: LineClient.readWait)
        for topic in topics {
            http.account = topic.account ?? client.servers.account
            let stream = try await http.follow("/api/topics/\(topic.name.text.inURL)/backup")
            guard stream.status == 200 else {
                let body = try await stream.text()
                let text = NodeResponse.errorMessage(in: body) ?? String(body.prefix(200))
                guard areOptional,
                    try await !Self.allTopics(client, ofAllAccounts: topic.account != nil).contains(
                        topic
                    )
                else {
                    throw ClientError.refused("Cannot back up topic \(topic). " + text)
                }
                deleted.append(topic)
                continue
            }
            try await read(topic.description, from: stream)
            try target.end()
        }
        try target.finish(ContentsBlock(topics: check.topics))
        return check.topics
    }

    private mutating func read(_ topic: String, from stream: NodeResponse) async throws {
        var splitter = BlockSplitter()
        var progress = BackupProgress(topic: topic)
        let count = check.topics.count
        do {
            while let piece = try await stream.next() {
                splitter.append(piece[...])
                while let (block, bytes) = try splitter.next() {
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
        case .messages(let block):
            messages.done += UInt64(block.messages.count)
            bytes.done += block.byteCount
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
