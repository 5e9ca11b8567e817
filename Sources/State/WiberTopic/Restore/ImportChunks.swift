public import WiberBase

/// Builds the chunks of a restore that have no messages of their own.
public enum ImportChunks {
    /// Builds the chunk that adds the messages of objects in the archive, without copying them.
    ///
    /// `totals` counts the messages of the entry's ranges, apart from its gaps
    /// (docs/design/backups.md#borrowed-objects).
    ///
    /// - Throws: ``ImportError`` if the ranges cannot follow the log.
    /// - Precondition: `entry` directly follows the log, and all earlier entries are applied.
    public static func objects(
        _ objects: ArchiveEntry,
        totals: (messages: UInt64, bytes: UInt64),
        for topic: TopicState,
        group: GroupID,
        entry: EntryID
    ) throws(ImportError) -> Chunk {
        guard topic.configuration.isRestoring, topic.openChunk.isEmpty else { throw .notRestoring }
        let (sequences, time) = (objects.sequences, objects.ranges.last?.lastTime ?? .zero)
        let missing = objects.gaps.reduce(0) {
            $0 + $1.upperBound.rawValue - $1.lowerBound.rawValue
        }
        guard
            sequences.lowerBound == topic.tail.nextSequence
                || topic.tail.nextSequence == Sequence(1),
            sequences.upperBound <= topic.configuration.borrowed.end, time < TopicState.timeMax,
            sequences.upperBound.rawValue - sequences.lowerBound.rawValue - missing
                == totals.messages
        else { throw .outOfOrder(sequences.lowerBound) }
        var (header, objects) = (topic.header(group: group, entry: entry), objects)
        if topic.tail.liveMessages == 0 {
            header.firstSequence = sequences.lowerBound
            while let gap = objects.gaps.first, gap.lowerBound == header.firstSequence {
                header.firstSequence = objects.gaps.removeFirst().upperBound
            }
        }
        let cost = objects.gaps.reduce(UInt64(topic.removals.byteCount)) {
            $0 &+ Removals.cost(ofRow: $1.upperBound.rawValue - $1.lowerBound.rawValue)
        }
        guard cost <= TopicState.importedRemovalBytesMax else {
            throw .tooMuchGone(before: sequences.upperBound)
        }
        (objects.previous, objects.asOf) = (topic.archive.lastIndex, entry.index.previous)
        for index in objects.ranges.indices { objects.ranges[index].asOf = objects.asOf }
        (header.kind, header.baseSequence) = (.archive, sequences.upperBound)
        header.baseTime = max(time, topic.tail.lastTime)
        header.isSwept = false
        header.liveMessages &+= totals.messages
        header.liveBytes &+= totals.bytes
        return Chunk.control(header, bytes: objects.encoded)
    }

    /// Builds the chunk that deletes the messages of `source` that lie in the sorted `ranges`.
    ///
    /// - Returns: `nil` if there are none, or if the topic is not being restored.
    /// - Precondition: `entry` directly follows the log.
    public static func removals(
        _ ranges: ArraySlice<Range<Sequence>>,
        in source: Chunk,
        for topic: TopicState,
        group: GroupID,
        entry: EntryID
    ) -> Chunk? {
        guard topic.configuration.isRestoring, topic.openChunk.isEmpty else { return nil }
        var (header, ranges) = (topic.header(group: group, entry: entry), ranges)
        var gone: [Removal] = []
        source.forEachRow { row in
            while let range = ranges.first, range.upperBound <= row.sequence {
                ranges.removeFirst()
            }
            guard ranges.first?.contains(row.sequence) == true, topic.isLive(row.sequence) else {
                return
            }
            header.liveMessages -= min(header.liveMessages, 1)
            header.liveBytes -= min(header.liveBytes, UInt64(row.length))
            if row.sequence == header.firstSequence {
                let kept = topic.removals.firstKept(from: row.sequence.next)
                header.firstSequence = min(kept, topic.tail.nextSequence)
            } else if gone.last?.end == row.sequence {
                gone[gone.count - 1].count += 1
            } else {
                gone.append(Removal(first: row.sequence, count: 1))
            }
        }
        guard header.liveMessages < topic.tail.liveMessages else { return nil }
        return topic.tail.trimChunk(header, gone[...])
    }
}
