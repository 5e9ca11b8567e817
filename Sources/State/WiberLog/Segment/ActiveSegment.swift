import WiberBase

/// The segment to which committed chunks are appended.
///
/// Its layout depends only on the log's contents, so all replicas split their logs at the same
/// entries (docs/design/write-ahead-log.md#chunk-format). A replica that flushes again after a
/// crash writes the same bytes at the same offsets (docs/design/write-ahead-log.md#torn-writes).
struct ActiveSegment: Equatable, Sendable {
    let header: SegmentHeader
    let path: String
    /// The offset of the next chunk.
    private(set) var end: Int
    private(set) var tables = SegmentTables()
    private(set) var last: ChunkHeader?
    private var firstTime = Timestamp.zero
    private var sparseOffset = 0
    private var configurationOffset = 0
    /// Whether one of its chunks is a configuration.
    var hasConfiguration: Bool { configurationOffset > 0 }
    /// Whether one of its chunks is a relocation, and so may hold any older message.
    private var hasRelocation = false
    /// The total ``ChunkHeader/deletionCount`` of the chunks.
    private(set) var removalCount: UInt64 = 0
    /// The position of the last archive entry among the chunks, from 1, or 0 if there is none.
    private(set) var lastArchive: UInt32 = 0
    /// The number of sequences without a body, because it was erased or a restore skipped it.
    private(set) var absentCount: UInt64 = 0
    /// The last entry whose erasures the file reflects.
    ///
    /// Only compaction sets it.
    var erasedThrough = LogIndex.zero
    /// The total original length of the chunks, including erased bodies.
    private var madeLength = 0

    init(_ header: SegmentHeader, directory: String) {
        self.header = header
        path = directory + "/" + header.name
        end = header.length
    }

    /// Whether `chunk` fits within the size limit, as the first chunk always does.
    func fits(_ chunk: ChunkHeader, limit: Int) -> Bool {
        last == nil || madeLength + Int(chunk.length) <= limit
    }

    /// Whether `chunk` starts a checkpoint, asks for a new segment, or erases a message that may be
    /// in this segment.
    ///
    /// The chunk then starts the next segment, so that this one can be deleted or compacted.
    func ends(before chunk: Chunk) -> Bool {
        if chunk.header.kind == .checkpoint, let last { return last.kind != .checkpoint }
        if TrimAnnouncement(chunk)?.startsSegment == true { return last != nil }
        guard chunk.header.isErasing, last != nil else { return false }
        return chunk.removals.contains {
            $0.isErasing && (hasRelocation || $0.end > header.baseSequence)
        }
    }

    /// Records a chunk that is written at ``end``.
    mutating func add(_ chunk: ChunkHeader, sparseInterval: Int) {
        if last == nil || end - sparseOffset >= sparseInterval {
            sparseOffset = end
            let row = SparseRow(
                index: chunk.index,
                sequence: chunk.baseSequence,
                time: chunk.baseTime,
                offset: UInt64(end)
            )
            tables.sparse.append(row)
        }
        if chunk.kind == .configuration { configurationOffset = end }
        if last == nil { firstTime = chunk.baseTime }
        if last?.term != chunk.term {
            tables.runs.append(EntryID(index: chunk.index, term: chunk.term))
        }
        if chunk.kind == .relocation { hasRelocation = true }
        if chunk.kind == .archive {
            lastArchive = UInt32(clamping: chunk.index.rawValue &- header.baseIndex.rawValue &+ 1)
        }
        removalCount += UInt64(chunk.deletionCount)
        let next = last?.nextSequence ?? header.baseSequence
        absentCount &+= chunk.baseSequence.rawValue &- next.rawValue
        if chunk.kind == .messages { absentCount &+= UInt64(chunk.erasedCount) }
        last = chunk
        madeLength += Int(chunk.length)
        end += header.spacing.length(chunk)
    }

    /// The footer that closes the segment, or `nil` if the segment has no chunk.
    func footer() -> (bytes: [UInt8], trailer: SegmentTrailer)? {
        guard let last else { return nil }
        var bytes = tables.encode()
        let trailer = SegmentTrailer(
            chunksEnd: UInt64(end),
            sparseCount: UInt32(tables.sparse.count),
            runCount: UInt32(tables.runs.count),
            tablesChecksum: CRC32C.checksum(bytes),
            lastChecksum: last.checksum,
            group: header.group,
            baseIndex: header.baseIndex,
            lastIndex: last.index,
            lastTerm: last.term,
            baseSequence: header.baseSequence,
            nextSequence: last.nextSequence,
            firstTime: firstTime,
            lastTime: last.baseTime,
            configurationOffset: UInt64(configurationOffset),
            removalCount: UInt32(clamping: removalCount),
            lastArchive: lastArchive,
            absentCount: absentCount,
            erasedThrough: erasedThrough
        )
        bytes += trailer.encode()
        return (bytes, trailer)
    }
}

extension ChunkHeader {
    /// The number of records that startup must replay to learn which messages exist.
    var deletionCount: Int {
        kind == .relocation || hasSweptLimit ? 1 : Int(removalCount) + (hasForms ? 1 : 0)
    }
}

/// The in-memory description of a closed segment.
struct ClosedSegment: Equatable, Sendable {
    let header: SegmentHeader
    let path: String
    let trailer: SegmentTrailer
    /// The size on disk, which differs from the trailer's `fileSize` if the file is compressed.
    let size: Int
}
