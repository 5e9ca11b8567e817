import WiberBase

/// The file beside a closed segment that lists its messages without their bodies (decision 35).
///
/// A summary is only a cache. It is never synced, and one that is missing or damaged is written
/// again from the segment. It belongs to one segment file, and is zeroed and deleted with that file.
/// Only the flush thread changes either, so a summary cannot outlive an erasure.
///
/// The file is a series of ``SummaryPage``s that together cover the segment's sequences.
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
            guard header.baseSequence <= sequence else {
                guard header.kind == .state, header.firstSequence <= sequence else { return nil }
                return page(at: offset, header, on: disk)
            }
            offset += Int(header.storedLength)
        }
        return nil
    }

    private func isIntact(on disk: any Disk) -> Bool {
        guard let size = try? disk.size(path) else { return false }
        var (offset, next) = (0, trailer.baseSequence)
        while offset < size {
            guard let header = header(at: offset, on: disk), header.firstSequence == next,
                page(at: offset, header, on: disk) != nil
            else { return false }
            offset += Int(header.storedLength)
            next = header.baseSequence
        }
        return next == trailer.nextSequence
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
        var page = SummaryPage(from: trailer.baseSequence)
        var bytes: [UInt8] = []
        while position.offset < Int(trailer.chunksEnd) {
            let chunk = try reader.chunk(position, of: trailer.group)
            position = position.after(chunk.header)
            chunk.forEachMessage { message in
                if page.rows.count >= SummaryPage.bytesTarget {
                    bytes += frame(page, end: page.next)
                    page = SummaryPage(from: page.next)
                }
                page.append(message)
                return true
            }
            if bytes.count + page.rows.count > reader.storedSize / Self.shareMax {
                // The bodies are so small that reading them costs little more.
                let rest = SummaryPage(from: page.start)
                return bytes + frame(rest, end: trailer.nextSequence, kind: .noOp)
            }
        }
        return bytes + frame(page, end: trailer.nextSequence)
    }

    private func frame(_ page: SummaryPage, end: Sequence, kind: ChunkKind = .state) -> [UInt8] {
        var header = ChunkHeader()
        header.kind = kind
        header.group = trailer.group
        header.index = trailer.baseIndex
        header.previousChecksum = trailer.lastChecksum
        header.firstSequence = page.start
        header.baseSequence = end
        return Chunk.control(header, bytes: page.rows).bytes
    }
}
