public import WiberBase

/// Restoring a backup on the leader, with the original sequences and timestamps
/// (docs/design/backups.md#backup-and-restore).
///
/// Gaps between sequences are logged as removals. To a reader of the log, the missing messages look
/// as if they had been stored and then deleted.
extension TopicState {
    /// The approximate memory, in bytes, that a restore may use to track gaps.
    public static let importedRemovalBytesMax: UInt64 = 1 << 30
    /// The limit for imported timestamps, which leaves space for those of later messages.
    static let timeMax = Timestamp(ImportedMessage.numberEnd)
    /// The maximum number of removals in a chunk with messages; more get a separate chunk.
    static let removalsBesideMessages = 64

    /// The next sequence at the end of the log, including uncommitted entries.
    public var importNext: Sequence { tail.nextSequence }
    /// The number and size of the retained messages, including uncommitted entries.
    public var importTotals: (messages: UInt64, bytes: UInt64) {
        (tail.liveMessages, tail.liveBytes)
    }

    /// Builds the next chunk of a restore or a standby from as many of the first `messages` as fit.
    ///
    /// Remnants get chunks of their own, which also delete them.
    ///
    /// - Returns: The chunk and the number of its messages. That number is zero if the gap before
    ///   the first message needs a chunk of its own.
    /// - Throws: ``ImportError`` if the messages cannot follow the log.
    /// - Precondition: `messages` is not empty, and `entry` directly follows the log.
    public func importChunk(
        _ messages: ArraySlice<ImportedMessage>,
        group: GroupID,
        entry: EntryID,
        digester: Digester
    ) throws(ImportError) -> (chunk: Chunk, count: Int) {
        guard configuration.importsMessages, openChunk.isEmpty, let first = messages.first else {
            throw .notRestoring
        }
        guard first.sequence >= tail.nextSequence, first.time > tail.lastTime,
            first.sequence.rawValue < ImportedMessage.numberEnd
        else { throw .outOfOrder(first.sequence) }
        var header = header(group: group, entry: entry)
        var gone = try tail.gapRemovals(to: first.sequence, besides: removals, &header)
        let (chunk, bytes) = try messages.firstChunk(DedupRule(configuration), digester)
        let space = chunk.removalsMax - (first.isRemnant ? 1 : 0)
        guard gone.count <= min(Self.removalsBesideMessages, space) else {
            return (tail.gapChunk(header, gone), 0)
        }
        var open = chunk
        header.baseSequence = first.sequence
        header.baseLamport = first.lamport
        header.isSwept = false
        let count = open.count
        if !first.isRemnant {
            header.liveMessages &+= UInt64(count)
            header.liveBytes &+= bytes
        } else if tail.liveMessages > 0 {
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
    public func importGap(
        to next: Sequence,
        group: GroupID,
        entry: EntryID
    ) throws(ImportError) -> Chunk? {
        guard configuration.importsMessages, openChunk.isEmpty else { throw .notRestoring }
        guard next >= tail.nextSequence, next.rawValue < ImportedMessage.numberEnd else {
            throw .outOfOrder(next)
        }
        guard next > tail.nextSequence else { return nil }
        var header = header(group: group, entry: entry)
        header.baseSequence = next
        let gone = try tail.gapRemovals(to: next, besides: removals, &header)
        return tail.gapChunk(header, gone)
    }

    /// The first message in `range` that a restore has imported and not deleted, if there is one.
    public func firstImported(in range: Range<Sequence>) -> Sequence? {
        let first = removals.firstKept(from: max(range.lowerBound, tail.firstSequence))
        return first < min(range.upperBound, tail.nextSequence) ? first : nil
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
                isMarked: rule.jobs != nil && body.isMarkedJob
            )
            return true
        }
    }
}
