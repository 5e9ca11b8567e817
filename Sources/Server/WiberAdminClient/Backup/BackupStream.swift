import WiberBackup
import WiberBase
import WiberNodeClient

/// The backup of one topic that a node has captured, and is sending.
final class BackupStream {
    let topic: BackupOperation.Topic
    /// The first block.
    let head: TopicBlock
    private var response: NodeResponse?
    private var unread: ArraySlice<[UInt8]>

    /// Waits for the first block, whose bytes ``next()`` still returns.
    init(_ topic: BackupOperation.Topic, _ response: NodeResponse) async throws {
        var pieces: [[UInt8]] = []
        var splitter = BlockSplitter()
        var first: TopicBlock?
        do {
            while first == nil, let piece = try await response.next() {
                pieces.append(piece)
                splitter.append(piece[...])
                if let (block, _) = try splitter.next() { first = try TopicBlock(block) }
            }
        } catch let error as BackupError {
            throw Self.damage(error, in: topic)
        }
        guard let first else { throw Self.interruption(of: topic) }
        self.topic = topic
        self.response = response
        head = first
        unread = pieces[...]
    }

    /// Visits each block to the end of the topic.
    func forEachBlock(_ visit: (Block, ArraySlice<UInt8>) throws -> Void) async throws {
        var splitter = BlockSplitter()
        var hasEnded = false
        do {
            while let piece = try await next() {
                splitter.append(piece[...])
                while let (block, bytes) = try splitter.next() {
                    try visit(block, bytes)
                    hasEnded = block.kind == .end
                }
            }
        } catch let error as BackupError {
            throw Self.damage(error, in: topic)
        }
        guard hasEnded, !splitter.hasRest else { throw Self.interruption(of: topic) }
    }

    /// Returns the next bytes, or `nil` at the end.
    private func next() async throws -> [UInt8]? {
        if let piece = unread.popFirst() { return piece }
        return try await response?.next()
    }

    /// Drops the connection, so that the node ends the backup.
    func close() { response = nil }

    private static func damage(_ error: BackupError, in topic: BackupOperation.Topic) -> ClientError
    {
        .backup(path: "Topic \(topic), as received from the node", error)
    }

    private static func interruption(of topic: BackupOperation.Topic) -> ClientError {
        .failed(
            .unavailable,
            "The backup of topic \(topic) is incomplete, because the node stopped or the topic was"
                + " deleted. Run the backup again, into a new directory."
        )
    }
}
