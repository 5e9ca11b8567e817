public import WiberBase

/// An immutable snapshot of which committed messages a topic retains.
public struct TopicContents: Sendable {
    /// The sequence of the oldest retained message.
    public let firstSequence: Sequence
    /// The sequence after the last message.
    public let nextSequence: Sequence
    /// The number of retained messages.
    public let liveMessages: UInt64
    /// The total size of their bodies, in bytes.
    public let liveBytes: UInt64
    /// The entries that hold relocated messages.
    public let relocations: RelocationTable
    /// The ranges of messages in the archive.
    public let archive: ArchiveTable
    private let removed: SequenceSet

    init(_ topic: TopicState) {
        firstSequence = topic.firstSequence
        nextSequence = topic.appliedNextSequence
        liveMessages = topic.liveMessages
        liveBytes = topic.liveBytes
        relocations = topic.relocations
        archive = topic.archive
        removed = topic.removals.committed
    }

    /// Whether the topic retained this message.
    public func has(_ sequence: Sequence) -> Bool {
        sequence >= firstSequence && sequence < nextSequence && !removed.contains(sequence)
    }

    /// Whether the message was deleted, from the head or from the middle.
    public func isRemoved(_ sequence: Sequence) -> Bool {
        sequence < firstSequence || removed.contains(sequence)
    }

    /// Calls `visit` with each message of a chunk that is not deleted, until it returns `false`.
    ///
    /// A chunk keeps the bytes of deleted messages until it is compacted. Every reader that passes
    /// messages on must therefore get them here, or from a `MessageCursor`.
    public func forEachRetained(
        in chunk: Chunk,
        from first: Sequence = .zero,
        since start: Timestamp = .zero,
        _ visit: (Message) -> Bool
    ) {
        chunk.forEachMessage(from: first, since: start) { isRemoved($0.sequence) || visit($0) }
    }

    /// The first `most` ranges of messages from `start` on that were deleted from the middle.
    public func removedRuns(from start: Sequence, most: Int) -> [Range<Sequence>] {
        removed.runs(from: max(start, firstSequence), to: nextSequence, most: most)
    }

    /// The ranges of messages within `sequences` that were deleted from the middle.
    public func removedRuns(in sequences: Range<Sequence>) -> [Range<Sequence>] {
        removed.runs(
            from: max(sequences.lowerBound, firstSequence),
            to: sequences.upperBound,
            most: .max
        )
    }

    /// The number of retained messages within `sequences`.
    public func liveCount(in sequences: Range<Sequence>) -> UInt64 {
        let live = sequences.clamped(to: firstSequence..<nextSequence)
        return live.upperBound.rawValue - live.lowerBound.rawValue
            - removed.count(from: live.lowerBound, to: live.upperBound)
    }

    /// The first retained sequence from `start` on, or ``nextSequence`` if there is none.
    public func firstKept(from start: Sequence) -> Sequence {
        min(nextSequence, removed.firstAbsent(from: max(start, firstSequence)))
    }
}

extension TopicState {
    /// A snapshot of the messages that the committed log retains now.
    public var contents: TopicContents { TopicContents(self) }
}
