public import WiberBase

/// A read of chunks from one segment file, which runs on a read thread, or from the archive.
public struct ReadPlan: Sendable {
    /// The first chunk to read.
    public enum Start: Equatable, Sendable {
        /// The entry with this index.
        case index(LogIndex)
        /// The chunk with this sequence.
        case sequence(Sequence)
        /// The first chunk that does not end before this time.
        case time(Timestamp)
    }

    let path: String
    /// The group that owns the segment.
    public let group: GroupID
    let start: Start
    let byteBudget: Int
    /// The position at which to start, or `nil` to look it up in the file's sparse index.
    let position: ChunkPosition?
    /// The trailer that the store has in memory, if the segment is closed.
    let trailer: SegmentTrailer?
    /// The offset at which the chunks end.
    let end: Int
    /// The distance between the rows of the sparse index, which is the size of a page, in bytes.
    public let sparseInterval: Int
    /// The expected header of a closed segment, from which a lost file can be restored.
    var header: SegmentHeader?
    /// Set if the header and footer must be verified first.
    var frame: SegmentFrame?
    /// Whether the read feeds a compaction, which can ignore a damaged block table.
    var isForCompaction = false
    /// Whether the read takes a page of the segment's subject summary.
    public internal(set) var readsSummary = false
    /// Whether the read takes the ``CheckpointFile`` in the directory `path`.
    var readsCheckpoint = false
    /// The first entry whose bodies the caller needs.
    ///
    /// Earlier entries may be returned as if erased. Their bodies are then neither read nor
    /// verified.
    public var bodiesFrom = LogIndex.zero
    /// Whether a read by sequence returns the page around its message, whatever the byte budget.
    ///
    /// A page may start with earlier chunks. If it is a single chunk, the bodies far from the
    /// message may be returned as if erased.
    public var readsPage = false
    /// The last message that the caller needs, after whose chunk the read ends within its budget.
    public var lastSequence: Sequence = Sequence(.max)
    /// Set if the first chunk is a relocation, and the caller wants these of its messages instead.
    public var relocated: (first: Sequence, byteBudget: Int)?
    /// Set if the chunks are in the archive, in which case ``run(on:)`` returns none.
    public internal(set) var archived: ArchivePlace?

    /// Makes this plan return what `plan` would have returned from a file that is now replaced.
    mutating func adoptPurpose(of plan: ReadPlan) {
        (isForCompaction, relocated) = (plan.isForCompaction, plan.relocated)
        lastSequence = plan.lastSequence
    }

    /// Reads and verifies at least one chunk, up to the byte budget or the end of the file.
    ///
    /// The first chunk contains the requested index or sequence, or is the first one after it. For
    /// a read by time, it is the first chunk that does not end earlier, or else the file's last.
    ///
    /// The read stops before a damaged chunk, and throws only if that chunk is the first.
    ///
    /// - Throws: ``LogError`` if the segment is damaged or has been trimmed meanwhile. Repairable
    ///   damage includes its repair action.
    public func run(on disk: any Disk) throws(LogError) -> [Chunk] {
        guard archived == nil else { return [] }
        guard !readsSummary else { return summaryPage(on: disk) }
        guard !readsCheckpoint else { return CheckpointFile(of: group, in: path).pages(on: disk) }
        let path = isUnlisted ? try unlistedFile(on: disk) : path
        var reader = try SegmentReader.open(path, on: disk)
        if !isForCompaction { try reader.checkForm(of: group, header) }
        try frame?.check(&reader, of: group, trailer, sparseInterval: sparseInterval)
        var position = try firstPosition(&reader)
        if readsPage, case .sequence(let sequence) = start {
            return try page(of: sequence, from: position, &reader)
        }
        var chunks: [Chunk] = []
        var bytes = 0
        let end = min(end, isUnlisted ? reader.size : end)
        do throws(LogError) {
            while position.offset < end, chunks.isEmpty || bytes < byteBudget {
                let header = try reader.verify(position, of: group, withBodies: false)
                defer { position = position.after(header) }
                if chunks.isEmpty, try isBefore(header, at: position, &reader) { continue }
                let withBodies = readsBodies(of: header)
                bytes += withBodies ? Int(header.storedLength) : header.checkedLength
                guard chunks.isEmpty || bytes <= byteBudget else { break }
                chunks.append(try reader.chunk(position, header, withBodies: withBodies))
                if header.nextSequence > lastSequence { break }
            }
        } catch {
            if chunks.isEmpty { throw error }
        }
        return unpacked(chunks)
    }

    private func unpacked(_ chunks: [Chunk]) -> [Chunk] {
        guard let (first, byteBudget) = relocated else { return chunks }
        return chunks.first.flatMap(Relocation.init)?.chunks(from: first, byteBudget: byteBudget)
            ?? []
    }

    /// Bodies that arrive with the header anyway are verified even if they are not needed.
    private func readsBodies(of header: ChunkHeader) -> Bool {
        header.index >= bodiesFrom || header.storedLength <= FileReader.firstWindow
    }

    private func firstPosition(_ reader: inout SegmentReader) throws(LogError) -> ChunkPosition {
        if let position { return position }
        guard let trailer else { return ChunkPosition(try reader.header()) }
        var rows: [SparseRow] = []
        do throws(LogError) {
            rows = try reader.tables(trailer).sparse
        } catch {
            throw try FooterRebuild(trailer, header, sparseInterval: sparseInterval).run(&reader)
        }
        guard let row = Self.row(of: start, in: rows) else {
            throw .damaged([Damage(path: path, what: "the sparse index is empty")])
        }
        return ChunkPosition(row, reader.spacing)
    }

    /// The row of a sparse index at which to start reading, or `nil` if there are no rows.
    static func row(of start: Start, in rows: [SparseRow]) -> SparseRow? {
        var low = 0
        var high = rows.count
        while low < high {
            let middle = (low + high) / 2
            if isEarly(rows[middle], start) { low = middle + 1 } else { high = middle }
        }
        return low == 0 ? rows.first : rows[low - 1]
    }

    /// Whether a read may start at this row.
    ///
    /// Times are compared strictly, because a chunk without messages can share its time with the
    /// next.
    private static func isEarly(_ row: SparseRow, _ start: Start) -> Bool {
        switch start {
        case .index(let index): row.index <= index
        case .sequence(let sequence): row.sequence <= sequence
        case .time(let time): row.time < time
        }
    }

    private func isBefore(
        _ header: ChunkHeader,
        at position: ChunkPosition,
        _ reader: inout SegmentReader
    ) throws(LogError) -> Bool {
        switch start {
        case .index(let index): header.index < index
        case .sequence(let sequence): header.nextSequence <= sequence
        case .time(let time):
            try reader.lastTime(at: position.offset, header) < time
                && position.after(header).offset < end
        }
    }
}
