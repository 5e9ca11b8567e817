public import WiberBase
public import WiberTopic

/// Some messages of a topic, as `STREAM.EXPORT` returns them
/// (docs/design/standby.md#following-a-primary).
///
/// It is a `topic` block whose ID is the topic's identity, any `messages` blocks, and an `end` block.
public struct BackupPart: Sendable {
    /// The size in bytes after which a part takes no further log entry, unless it asks for less.
    public static let sizeMax = 2 << 20
    /// The highest offset of a block of messages.
    public static let startMax = 3 << 20

    /// The state of the whole topic.
    public let topic: TopicBlock
    /// The messages, which include remnants and jobs that were finished a moment ago.
    public private(set) var messages: [ImportedMessage] = []
    /// The sequence at which the next part starts.
    public let end: Sequence

    /// Decodes and verifies the blocks.
    ///
    /// - Throws: ``BackupError`` if they are damaged, or more than a part can have.
    public init(_ bytes: [UInt8]) throws(BackupError) {
        var (blocks, rest) = ([Block](), bytes[...])
        while !rest.isEmpty {
            guard let length = try Block.length(rest), length <= rest.count else {
                throw .incomplete
            }
            let block = try Block.decode(rest.prefix(length))
            guard block.previous == blocks.last?.checksum ?? 0 else { throw .misplaced(block.kind) }
            guard block.kind == .end || rest.startIndex <= Self.startMax, blocks.last?.kind != .end
            else { throw .tooMuch }
            blocks.append(block)
            rest = rest.dropFirst(length)
        }
        guard let first = blocks.first, let last = blocks.last else { throw .incomplete }
        (topic, end) = (try TopicBlock(first), try EndBlock(last).nextSequence)
        for block in blocks.dropFirst().dropLast() { messages += try MessageBlock(block).messages }
        guard messages.last?.sequence ?? .zero < end else { throw .misplaced(.messages) }
    }
}
