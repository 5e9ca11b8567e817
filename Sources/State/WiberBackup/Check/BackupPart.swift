public import WiberBase
public import WiberTopic

/// Some messages of a topic, as `STREAM.EXPORT` returns them (decision 94).
///
/// It is a `topic` block whose ID is the topic's identity, any `messages` blocks, and an `end` block.
public struct BackupPart: Sendable {
    /// The state of the whole topic.
    public let topic: TopicBlock
    /// The messages, which include remnants and those that were deleted a moment ago.
    public private(set) var messages: [ImportedMessage] = []
    /// The sequence at which the next part starts.
    public let end: Sequence

    /// Decodes and verifies the blocks.
    ///
    /// - Throws: ``BackupError`` if they are damaged, or a message could harm a client's connection.
    public init(_ bytes: [UInt8]) throws(BackupError) {
        var (blocks, rest) = ([Block](), bytes[...])
        while !rest.isEmpty {
            guard let length = try Block.length(rest), length <= rest.count else {
                throw .incomplete
            }
            let block = try Block.decode(rest.prefix(length))
            guard block.previous == blocks.last?.checksum ?? 0 else { throw .misplaced(block.kind) }
            blocks.append(block)
            rest = rest.dropFirst(length)
        }
        guard let first = blocks.first, let last = blocks.last else { throw .incomplete }
        (topic, end) = (try TopicBlock(first), try EndBlock(last).nextSequence)
        for block in blocks.dropFirst().dropLast() { messages += try MessageBlock(block).messages }
        guard messages.last?.sequence ?? .zero < end, messages.allSatisfy(Self.isSafe) else {
            throw .misplaced(.messages)
        }
    }

    /// A space or a line break in a subject would inject operations into clients' connections.
    private static func isSafe(_ message: ImportedMessage) -> Bool {
        message.body.withUnsafeBytes { bytes in
            guard let body = try? MessageBody.decode(bytes), !body.isBatch else { return false }
            return body.subject?.contains { $0 == 32 || $0 == 9 || $0 == 10 || $0 == 13 } != true
        }
    }
}
