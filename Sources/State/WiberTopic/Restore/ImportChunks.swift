public import WiberBase

/// Builds the chunks of a restore or a standby, with the original sequences and timestamps
/// (docs/design/backups.md#backup-and-restore).
///
/// Gaps between sequences are logged as removals. To a reader of the log, the missing messages look
/// as if they had been stored and then deleted.
public enum ImportChunks {
    /// The maximum number of removals in a chunk with messages; more get a separate chunk.
    private static let removalsBesideMessages = 64

    /// Builds the next chunk of a restore or a standby from as many of the first `messages` as fit.
    ///
    /// Remnants get chunks of their own, which also delete them.
    ///
    /// - Returns: The chunk and the number of its messages. That number is zero if the gap before
    ///   the first message needs a chunk of its own.
    /// - Throws: ``ImportError`` if the messages cannot follow the log.
    /// - Precondition: `messages` is not empty, and `entry` directly follows the log.
    public static func importChunk(
        _ messages: ArraySlice<ImportedMessage>,
        for topic: TopicState,
        group: GroupID,
        entry: EntryID,
        digester: Digester
    ) throws(ImportError) -> (chunk: Chunk, count: Int) {
        guard topic.configuration.importsMessages, topic.openChunk.isEmpty,
            let first = messages.first
        else {
            throw .notRestoring
        }
        guard first.sequence >= topic.tail.nextSequence, first.time > topic.tail.lastTime,
            first.sequence.rawValue < ImportedMessage.numberEnd
        else { throw .outOfOrder(first.sequence) }
        var header = topic.header(group: group, entry: entry)
        var gone = try topic.tail.gapRemovals(to: first.sequence, besides: topic.removals, &header)
        let (chunk, bytes) = try messages.firstChunk(DedupRule(topic.configuration), digester)
        let space = chunk.removalsMax - (first.isRemnant ? 1 : 0)
        guard gone.count <= min(removalsBesideMessages, space) else {
            return (topic.tail.gapChunk(header, gone), 0)
        }
        var open = chunk
        header.baseSequence = first.sequence
        header.baseLamport = first.lamport
        header.isSwept = false
        let count = open.count
        if !first.isRemnant {
            header.liveMessages &+= UInt64(count)
            header.liveBytes &+= bytes
        } else if topic.tail.liveMessages > 0 {
            gone.append(Removal(first: first.sequence, count: UInt32(count)))
        } else {
            header.firstSequence = Sequence(first.sequence.rawValue + UInt64(count))
        }
        return (open.finish(header, removals: gone), count)
    }

    /// Builds the next chunk that skips the sequences before `next`, in a restore or a mirror.
    ///
    /// - Returns: `nil` if the log has already reached `next`.
    /// - Throws: ``ImportError`` if the log is past `next`, or the gap is too large.
    /// - Precondition: `entry` directly follows the log.
    public static func importGap(
        to next: Sequence,
        for topic: TopicState,
        group: GroupID,
        entry: EntryID
    ) throws(ImportError) -> Chunk? {
        guard topic.configuration.importsMessages, topic.openChunk.isEmpty else {
            throw .notRestoring
        }
        guard next >= topic.tail.nextSequence, next.rawValue < ImportedMessage.numberEnd else {
            throw .outOfOrder(next)
        }
        guard next > topic.tail.nextSequence else { return nil }
        var header = topic.header(group: group, entry: entry)
        header.baseSequence = next
        let gone = try topic.tail.gapRemovals(to: next, besides: topic.removals, &header)
        return topic.tail.gapChunk(header, gone)
    }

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

extension Tail {
    /// The removals for the gap before `sequence`; an empty topic moves its head instead.
    fileprivate func gapRemovals(
        to sequence: Sequence,
        besides removals: Removals,
        _ header: inout ChunkHeader
    ) throws(ImportError) -> [Removal] {
        guard liveMessages > 0 else {
            header.firstSequence = sequence
            header.baseSequence = sequence
            return []
        }
        let missing = sequence.rawValue - nextSequence.rawValue
        let cost = Removals.cost(ofRow: missing) &+ UInt64(removals.byteCount)
        guard missing == 0 || cost <= TopicState.importedRemovalBytesMax else {
            throw .tooMuchGone(before: sequence)
        }
        var gone: [Removal] = []
        var next = nextSequence
        while next < sequence {
            let count = min(UInt64(Removal.countMax), sequence.rawValue - next.rawValue)
            gone.append(Removal(first: next, count: UInt32(count)))
            next = Sequence(next.rawValue + count)
        }
        return gone
    }

    /// Builds a chunk that skips as much of a gap as fits.
    fileprivate func gapChunk(_ before: ChunkHeader, _ gone: [Removal]) -> Chunk {
        var header = before
        let rows = gone.prefix(ChunkHeader.removalsMax)
        header.baseSequence = rows.last?.end ?? header.baseSequence
        return trimChunk(header, rows)
    }

    /// Builds a chunk that has only removals.
    func trimChunk(_ before: ChunkHeader, _ rows: ArraySlice<Removal>) -> Chunk {
        var header = before
        header.kind = .trim
        header.baseTime = lastTime
        header.removalCount = UInt16(rows.count)
        var bytes: [UInt8] = []
        for removal in rows { removal.encode(into: &bytes) }
        return Chunk.control(header, bytes: bytes)
    }
}

extension ArraySlice<ImportedMessage> {
    /// Collects as many consecutive messages as fit one chunk.
    fileprivate func firstChunk(
        _ rule: DedupRule,
        _ digester: Digester
    ) throws(ImportError) -> (ChunkBuilder, bytes: UInt64) {
        var chunk = ChunkBuilder()
        var bytes: UInt64 = 0
        var last: ImportedMessage?
        for message in self {
            if let last {
                guard message.sequence > last.sequence, message.time > last.time else {
                    throw .outOfOrder(message.sequence)
                }
                guard message.sequence == last.sequence.next, message.lamport == last.lamport &+ 1,
                    chunk.fits(length: message.body.count, time: message.time),
                    message.isRemnant == last.isRemnant
                else { break }
            }
            guard message.body.count <= (message.isRemnant ? 20 : TopicState.bodyLengthMax),
                message.time < TopicState.timeMax, Self.add(message, to: &chunk, rule, digester)
            else { throw .badBody(message.sequence) }
            bytes += UInt64(message.body.count)
            last = message
        }
        return (chunk, bytes)
    }

    /// Adds a message to a chunk, or returns `false` if its body is malformed.
    private static func add(
        _ message: ImportedMessage,
        to chunk: inout ChunkBuilder,
        _ rule: DedupRule,
        _ digester: Digester
    ) -> Bool {
        message.body.withUnsafeBytes { bytes in
            guard let body = try? MessageBody.decode(bytes) else { return false }
            chunk.append(
                encoded: bytes,
                hasID: body.hasID,
                hasTimeToLive: body.timeToLive != nil,
                time: message.time,
                digest: rule.digest(of: body, digester),
                form: rule.jobs == nil ? nil : body.jobForm,
                marks: rule.jobs == nil ? [] : JobMarks(of: body),
                isCopy: RedrivenCopy.isCopy(body)
            )
            return true
        }
    }
}
