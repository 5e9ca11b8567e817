import Foundation
public import WiberBackup

/// A backup of topics: read from a node, checked as it comes, and written.
public struct BackupRun {
    private let client: LineClient
    private let target: BackupTarget
    private let observer: BackupObserver
    private var check = BackupCheck()
    /// The topics that were deleted before their turn, if that was allowed.
    public private(set) var deleted: [String] = []

    /// A backup into `target`.
    public init(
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
    /// - Throws: ``ClientError``, also if the node cannot say for long which topics there are.
    public static func allTopics(_ client: LineClient) throws -> [String] {
        let json = try client.readAll("/api/topics")
        let list = try? JSONSerialization.jsonObject(with: Data(json.utf8)) as? [[String: Any]]
        guard let list else { throw ClientError.unexpected(json) }
        return list.filter { $0["restoring"] == nil && $0["lost"] == nil }
            .compactMap { $0["name"] as? String }
    }

    /// Backs topics up, one after the other.
    ///
    /// `areOptional` says that those that are deleted before their turn are left out.
    ///
    /// - Returns: what each of them holds.
    /// - Throws: ``ClientError``; what was written then is no whole backup.
    public mutating func run(
        _ topics: [String],
        areOptional: Bool = false
    ) throws -> [(topic: String, totals: BackupTotals)] {
        for topic in topics {
            let stream = try HTTPStream.get("/api/topics/\(topic.inURL)/backup", client.httpAddress)
            guard stream.status == 200 else {
                let text = try Self.words(stream.text())
                guard areOptional, try !Self.allTopics(client).contains(topic) else {
                    throw ClientError.refused("Cannot back up topic \(topic). " + text)
                }
                deleted.append(topic)
                continue
            }
            try target.begin(topic)
            try read(topic, from: stream)
            try target.end()
        }
        try target.finish(ContentsBlock(topics: check.topics))
        return check.topics.map { (topic: $0.name, totals: $0.totals) }
    }

    private mutating func read(_ topic: String, from stream: HTTPStream) throws {
        var splitter = BlockSplitter()
        var progress = BackupProgress(topic: topic)
        do {
            while let piece = try stream.next() {
                splitter.append(piece)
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

    private static func words(_ json: String) -> String {
        let object = try? JSONSerialization.jsonObject(with: Data(json.utf8)) as? [String: Any]
        return object?["error"] as? String ?? String(json.prefix(200))
    }
}

extension BackupProgress {
    /// Counts what a block brings.
    public mutating func add(_ item: BackupItem) {
        switch item {
        case .topic(let topic):
            messages.all = topic.totals.messages
            bytes.all = topic.totals.bytes
        case .messages(let block):
            messages.done += UInt64(block.messages.count)
            bytes.done += block.byteCount
        case .end, .contents: break
        }
    }
}

extension String {
    /// The text as a part of a URL.
    public var inURL: String {
        let allowed = CharacterSet.alphanumerics.union(CharacterSet(charactersIn: "-_."))
        return addingPercentEncoding(withAllowedCharacters: allowed) ?? ""
    }
}
