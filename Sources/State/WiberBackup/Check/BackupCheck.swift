import WiberBase
import WiberTopic

/// A decoded block whose position in the backup has been verified.
public enum BackupItem: Equatable, Sendable {
    /// The start of a topic.
    case topic(TopicBlock)
    /// A batch of the current topic's messages.
    case messages(MessageBlock)
    /// A part of the state of the current topic's consumers.
    case consumers(ConsumerBlock)
    /// The end of the topic, with the entry that describes it in the backup's contents.
    case end(EndBlock, ContentsBlock.Entry)
    /// Stored users, which follow the topics.
    case users(UserBlock)
    /// The end of the backup.
    case contents(ContentsBlock)
}

/// Verifies that a backup's blocks are complete, in order and consistent with their totals.
public struct BackupCheck: Sendable {
    private struct Open {
        let topic: TopicBlock
        var checksum: UInt32
        var number: UInt32
        var last = Sequence.zero
        var lastTime = Timestamp.zero
        var totals = BackupTotals()
        var hasConsumers = false
    }

    private var open: Open?
    /// The topics that have been verified to their end.
    public private(set) var topics: [ContentsBlock.Entry] = []
    /// The checksum of the last block of users; `nil` before the first.
    public private(set) var usersChecksum: UInt32?
    /// Whether the `contents` block has been verified.
    public private(set) var isComplete = false

    /// Creates a check that expects the backup's first block.
    public init() {}

    /// Whether every topic that has started has also ended.
    public var isBetweenTopics: Bool { open == nil }

    /// Verifies and decodes the next block.
    ///
    /// - Throws: ``BackupError`` if the block cannot come next. The check must then not be reused.
    public mutating func take(_ block: Block) throws(BackupError) -> BackupItem {
        guard !isComplete else { throw .tooMuch }
        guard var current = open else { return try begin(block) }
        guard block.previous == current.checksum, block.number == current.number &+ 1 else {
            throw .misplaced(block.kind)
        }
        current.checksum = block.checksum
        current.number = block.number
        switch block.kind {
        case .topic, .contents, .removals, .outline, .objects, .users, .userPage,
            .contentsWithUsers:
            throw .misplaced(block.kind)
        case .messages:
            let messages = try MessageBlock(block)
            try Self.add(messages, to: &current)
            open = current
            return .messages(messages)
        case .consumers:
            let consumers = try ConsumerBlock(block)
            guard consumers.last == current.last,
                consumers.nextSequence == current.topic.nextSequence
            else { throw .misplaced(.consumers) }
            if !consumers.hasPositions { current.hasConsumers = true }
            open = current
            return .consumers(consumers)
        case .end:
            let end = try EndBlock(block)
            let entry = try Self.finish(end, current, block.checksum)
            topics.append(entry)
            open = nil
            return .end(end, entry)
        }
    }

    private mutating func begin(_ block: Block) throws(BackupError) -> BackupItem {
        if block.kind == .users {
            guard block.previous == usersChecksum ?? 0 else { throw .misplaced(.users) }
            usersChecksum = block.checksum
            return .users(try UserBlock(payload: block.payload))
        }
        if block.kind.isContents {
            let contents = try ContentsBlock(block)
            guard contents.topics == topics else { throw .otherTopics }
            guard contents.usersChecksum == usersChecksum else { throw .incomplete }
            isComplete = true
            return .contents(contents)
        }
        guard block.number == 0, block.previous == 0, topics.count < ContentsBlock.topicsMax else {
            throw .misplaced(block.kind)
        }
        let topic = try TopicBlock(block)
        open = Open(topic: topic, checksum: block.checksum, number: 0)
        return .topic(topic)
    }

    private static func add(
        _ block: MessageBlock,
        to open: inout Open
    ) throws(BackupError) {
        guard block.after == open.last, let first = block.messages.first,
            first.time > open.lastTime,
            block.messages.first(where: { !$0.isRemnant })?.sequence ?? Sequence(.max)
                >= open.topic.firstSequence,
            block.last < open.topic.nextSequence, !open.hasConsumers
        else { throw .misplaced(.messages) }
        open.last = block.last
        open.lastTime = block.messages.last?.time ?? open.lastTime
        open.totals.add(block.totals)
    }

    private static func finish(
        _ end: EndBlock,
        _ open: Open,
        _ checksum: UInt32
    ) throws(BackupError) -> ContentsBlock.Entry {
        let name = ByteString(open.topic.configuration.qualifiedName)
        guard end.last == open.last, end.nextSequence == open.topic.nextSequence,
            end.totals == open.totals, (end.consumers > 0) == open.hasConsumers
        else { throw .misplaced(.end) }
        guard open.totals == open.topic.totals else {
            throw .otherTotals(topic: name, expected: open.topic.totals, found: open.totals)
        }
        return ContentsBlock.Entry(
            name: name,
            checksum: checksum,
            totals: open.totals,
            consumers: end.consumers
        )
    }
}
