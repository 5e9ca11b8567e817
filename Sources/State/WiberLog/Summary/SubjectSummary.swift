import WiberBase

/// The file beside a closed segment that lists its messages without their bodies
/// (docs/design/segments.md#summary-files).
///
/// A summary is only a cache. It is never synced, and one that is missing or damaged is written
/// again from the segment. It belongs to one segment file, and is zeroed and deleted with that file.
/// Only the flush thread changes either, so a summary cannot outlive an erasure.
///
/// The file is a series of ``SummaryPage``s. They cover the segment's own sequences, and those of
/// the messages that were relocated to it (docs/design/segments.md#relocating-old-messages).
struct SubjectSummary: Sendable {
    /// A summary may take this share of its segment's size, because the disk quota ignores it.
    private static let shareMax = 4

    let segment: String
    let trailer: SegmentTrailer

    var path: String { Self.path(for: segment) }

    /// Returns the path of a file's summary, if the file is a segment and has one.
    static func existing(for path: String, on disk: any Disk) throws(DiskError) -> String? {
        guard SegmentName(path: path) != nil else { return nil }
        let summary = Self.path(for: path)
        return try disk.size(summary) == nil ? nil : summary
    }

    /// Returns the name of the segment that a file summarizes, or `nil` if it is no summary.
    static func segment(of name: String) -> SegmentName? {
        name.hasSuffix(".sum") ? SegmentName(String(name.dropLast(3)) + "seg") : nil
    }

    /// A summary has its segment's name, with `sum` in place of `seg`.
    private static func path(for segment: String) -> String { String(segment.dropLast(3)) + "sum" }

    // MARK: Reading

    /// Returns the page that lists `sequence`, or `nil` if no intact page does.
    func page(of sequence: Sequence, on disk: any Disk) -> Chunk? {
        guard let size = try? disk.size(path) else { return nil }
        var offset = 0
        while offset < size, let header = header(at: offset, on: disk) {
            if header.firstSequence <= sequence, sequence < header.baseSequence {
                return page(at: offset, header, on: disk)
            }
            offset += Int(header.storedLength)
        }
        return nil
    }

    private func isIntact(on disk: any Disk) -> Bool {
        guard let size = try? disk.size(path) else { return false }
        var offset = 0
        while let header = header(at: offset, on: disk), page(at: offset, header, on: disk) != nil {
            offset += Int(header.storedLength)
            if header.kind == .noOp { return offset == size }
        }
        return false
    }

    /// Returns the unverified header of a page that claims to belong to this segment.
    private func header(at offset: Int, on disk: any Disk) -> ChunkHeader? {
        let bytes = (try? disk.read(path, at: offset, count: ChunkHeader.size)) ?? []
        return bytes.withUnsafeBytes { bytes in
            var reader = ByteReader(bytes)
            guard let header = try? ChunkHeader.decode(&reader), header.group == trailer.group,
                header.index == trailer.baseIndex, header.previousChecksum == trailer.lastChecksum,
                header.baseSequence <= trailer.nextSequence
            else { return nil }
            return header
        }
    }

    private func page(at offset: Int, _ header: ChunkHeader, on disk: any Disk) -> Chunk? {
        try? Chunk.decode(whole: disk.read(path, at: offset, count: Int(header.storedLength)))
    }

    // MARK: Writing

    /// Writes the summary, unless it is intact already.
    ///
    /// Nothing is written if the disk is full, or if the segment is damaged or has been deleted.
    func write(on disk: any Disk) throws(DiskError) {
        guard !isIntact(on: disk), let bytes = try? encode(from: disk) else { return }
        do throws(DiskError) {
            try disk.create(path)
            try disk.write(path, at: 0, bytes)
            try disk.truncate(path, to: bytes.count)
        } catch {
            guard error.isNoSpace else { throw error }
            try disk.removeIfThere(path)
        }
    }

    /// Reads and verifies the segment, and returns all pages.
    private func encode(from disk: any Disk) throws(LogError) -> [UInt8] {
        var reader = try SegmentReader.open(segment, on: disk)
        var position = ChunkPosition(try reader.header())
        var own = SummaryPage(from: trailer.baseSequence)
        var relocated = SummaryPage(from: Sequence(1))
        var bytes: [UInt8] = []
        while position.offset < Int(trailer.chunksEnd) {
            let chunk = try reader.chunk(position, of: trailer.group)
            position = position.after(chunk.header)
            if let relocation = Relocation(chunk) {
                if relocation.range.lowerBound != relocated.next {
                    close(&relocated, into: &bytes)
                    relocated = SummaryPage(from: relocation.range.lowerBound)
                }
                for run in relocation.chunks() { add(run, to: &relocated, &bytes) }
                relocated.skip(to: relocation.range.upperBound)
            } else {
                add(chunk, to: &own, &bytes)
            }
            // Bodies that are small enough to reach the limit cost little more to read.
            let size = bytes.count + own.rows.count + relocated.rows.count
            guard size <= reader.storedSize / Self.shareMax else { return bytes + lastPage }
        }
        own.skip(to: trailer.nextSequence)
        close(&own, into: &bytes)
        close(&relocated, into: &bytes)
        return bytes + lastPage
    }

    private func add(_ chunk: Chunk, to page: inout SummaryPage, _ bytes: inout [UInt8]) {
        chunk.forEachMessage { message in
            if page.rows.count >= SummaryPage.bytesTarget { close(&page, into: &bytes) }
            page.append(message)
            return true
        }
    }

    /// Appends a page unless it covers nothing, and starts the next one.
    private func close(_ page: inout SummaryPage, into bytes: inout [UInt8]) {
        if page.start < page.next { bytes += frame(page, kind: .state) }
        page = SummaryPage(from: page.next)
    }

    private var lastPage: [UInt8] { frame(SummaryPage(from: Sequence(1)), kind: .noOp) }

    private func frame(_ page: SummaryPage, kind: ChunkKind) -> [UInt8] {
        var header = ChunkHeader()
        header.group = trailer.group
        header.index = trailer.baseIndex
        header.previousChecksum = trailer.lastChecksum
        return page.framed(header, kind: kind).bytes
    }
}
