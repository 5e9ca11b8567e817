import Foundation
package import WiberBackup
import WiberClient

/// Reads topics from a node, verifies each block, and writes the backup.
package struct BackupOperation {
    private let client: LineClient
    private let target: BackupTarget
    private let observer: BackupObserver
    private var check = BackupCheck()
    /// The optional topics that were deleted before the backup reached them.
    package private(set) var deleted: [String] = []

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

    /// The names of all topics, except those that are lost or being restored.
    ///
    /// - Throws: ``ClientError``, also if the node cannot confirm the list within 10 seconds.
    package static func allTopics(_ client: LineClient) async throws -> [String] {
        try await [TopicReport](json: client.readAll("/api/topics"))
            .filter { $0.restoring == nil && $0.lost == nil }.map(\.name)
    }

    /// Backs up the topics in order.
    ///
    /// If `areOptional` is true, a topic that has been deleted in the meantime is skipped.
    ///
    /// - Returns: the summary of each topic.
    /// - Throws: ``ClientError``. The output is then an incomplete backup.
    package mutating func run(
        _ topics: [String],
        areOptional: Bool = false
    ) async throws -> [ContentsBlock.Entry] {
        let http = try client.http(timeout: LineClient.readWait)
        for topic in topics {
            let stream = try await http.follow("/api/topics/\(topic.inURL)/backup")
            guard stream.status == 200 else {
                let body = try await stream.text()
                let text = NodeResponse.errorMessage(in: body) ?? String(body.prefix(200))
                guard areOptional,
                    try await !Self.allTopics(client).contains(where: topic.hasSameBytes)
                else {
                    throw ClientError.refused("Cannot back up topic \(topic). " + text)
                }
                deleted.append(topic)
                continue
            }
            try target.begin(topic)
            try await read(topic, from: stream)
            try target.end()
        }
        try target.finish(ContentsBlock(topics: check.topics))
        return check.topics
    }

    private mutating func read(_ topic: String, from stream: NodeResponse) async throws {
        var splitter = BlockSplitter()
        var progress = BackupProgress(topic: topic)
        do {
            while let piece = try await stream.next() {
                splitter.append(piece[...])
                while let (block, bytes) = try splitter.next() {
                    observe(try check.take(block), &progress)
                    try target.write(bytes)
                }
            }
            guard check.isBetweenTopics, !splitter.hasRest else {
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
}

extension String {
    /// The text, percent-encoded for use in a URL's path or query.
    package var inURL: String {
        let allowed = CharacterSet.alphanumerics.union(CharacterSet(charactersIn: "-_."))
        return addingPercentEncoding(withAllowedCharacters: allowed) ?? ""
    }
}
