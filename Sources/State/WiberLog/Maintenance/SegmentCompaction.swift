public import WiberBase

/// The compaction of a closed segment, which drops the bodies of deleted messages and may compress
/// the rest.
///
/// The new file has its own name, and takes effect once it is durable under that name. The old file
/// stays unchanged until then, so a power cut loses nothing. It is deleted afterwards.
struct SegmentCompaction: Sendable {
    let slot: LogSlot
    let source: ClosedSegment
    /// The last entry whose erasures the new file reflects.
    let erasedThrough: LogIndex
    /// The compressor, or `nil` if the new file is uncompressed.
    var blocks: BlockWriter?
    /// The new segment, or `nil` until the first chunk has arrived.
    var segment: ActiveSegment?
    /// The index of the next entry to write.
    var next: LogIndex
    /// The writes that wait for the flush thread.
    var steps: [DiskStep] = []
    /// Set once all of the new segment is written or queued.
    var closed: ClosedSegment?

    init(
        _ slot: LogSlot,
        _ source: ClosedSegment,
        _ blocks: BlockWriter?,
        erasedThrough: LogIndex
    ) {
        self.slot = slot
        self.blocks = blocks
        self.source = source
        self.erasedThrough = erasedThrough
        next = source.trailer.baseIndex
    }

    /// The temporary path of the new file.
    var unfinishedPath: String? { segment.map { $0.path + SegmentName.unfinished } }

    var hasAllEntries: Bool { next > source.trailer.lastIndex }
    /// Whether a large chunk is not compressed completely yet.
    var hasBacklog: Bool { blocks?.hasBacklog == true }

    /// The size of the new file, including queued writes.
    var byteCount: Int { closed?.size ?? blocks?.end ?? segment?.end ?? 0 }

    /// Queues the new file's header, or returns `false` if the compaction count would overflow.
    mutating func begin(directory: String) -> Bool {
        var header = source.header
        guard header.generation < .max else { return false }
        header.generation += 1
        header.isCompressed = blocks != nil
        var segment = ActiveSegment(header, directory: directory)
        segment.erasedThrough = erasedThrough
        let path = segment.path + SegmentName.unfinished
        self.segment = segment
        let bytes = header.encode()
        steps = [
            .remove(path: path), .create(path: path),
            .write(path: path, offset: 0, bytes: blocks?.begin(bytes) ?? bytes),
        ]
        return true
    }

    mutating func add(_ chunk: Chunk, sparseInterval: Int) {
        guard segment != nil else { return }
        write(chunk.bytes)
        segment?.add(chunk.header, sparseInterval: sparseInterval)
        next = chunk.header.index.next
    }

    /// Queues the next blocks of a large chunk, and closes the file if they were the last.
    mutating func continueBacklog(directory: String) {
        write([])
        close(directory: directory)
    }

    private mutating func write(_ contents: [UInt8]) {
        guard let path = unfinishedPath, let end = segment?.end else { return }
        let offset = blocks?.end ?? end
        let bytes = blocks?.add(contents) ?? contents
        if !bytes.isEmpty { steps.append(.write(path: path, offset: offset, bytes: bytes)) }
    }

    /// Queues the footer and the rename to the final name, once all entries are queued.
    mutating func close(directory: String) {
        guard hasAllEntries, !hasBacklog, let segment, let path = unfinishedPath,
            let (footer, trailer) = segment.footer()
        else { return }
        let offset = blocks?.end ?? segment.end
        let bytes = blocks?.finish(footer) ?? footer
        steps.append(.write(path: path, offset: offset, bytes: bytes))
        steps.append(.sync(path: path))
        if Mutant.rewriteNotSynced.isOn { steps.removeLast() }
        steps.append(.rename(path: path, to: segment.path))
        steps.append(.syncDirectory(path: directory))
        closed = ClosedSegment(
            header: segment.header,
            path: segment.path,
            trailer: trailer,
            size: offset + bytes.count
        )
    }
}

/// The part of a compaction that one flush performs.
struct CompactionStep: Sendable {
    let slot: LogSlot
    let source: ClosedSegment
    /// The new segment, if this flush finishes it.
    let closed: ClosedSegment?
    /// The path of the new file after this flush, whether finished or not.
    let path: String
}

/// The facts about a closed segment that determine whether to compact it.
public struct SegmentSummary: Sendable {
    /// The indexes of the first and the last entry.
    public let indices: ClosedRange<LogIndex>
    /// The first sequence.
    public let baseSequence: Sequence
    /// The sequence after the last.
    public let nextSequence: Sequence
    /// The number of message bodies that take up space in the file.
    ///
    /// It counts all messages if the segment was never compacted.
    public let roomCount: UInt64
    /// The last entry whose erasures the file reflects.
    public let erasedThrough: LogIndex
    /// The file's path, relative to the data directory.
    public let path: String
    /// Whether the file is compressed.
    public let isCompressed: Bool
    /// The size of the file on disk, in bytes.
    public let size: Int

    init(_ segment: ClosedSegment) {
        let trailer = segment.trailer
        indices = trailer.baseIndex...max(trailer.baseIndex, trailer.lastIndex)
        baseSequence = trailer.baseSequence
        nextSequence = trailer.nextSequence
        let sequences = trailer.nextSequence.rawValue &- trailer.baseSequence.rawValue
        roomCount = segment.header.generation > 0 ? trailer.keptCount : sequences
        erasedThrough = trailer.erasedThrough
        path = segment.path
        isCompressed = segment.header.isCompressed
        size = segment.size
    }
}
