public import WiberBase

/// The file beside a topic's segments that spares a start the replay of removals
/// (docs/design/write-ahead-log.md#short-starts).
///
/// The file is only a cache, and its contents mean nothing to the log. It is a series of *pages*,
/// which are control chunks with these header fields:
///
///     group             the topic's group
///     index, term       the last entry that the contents reflect
///     previousChecksum  of the page before; 0 in the first page
///     kind              `state` with up to 1 MiB of the contents, or `noOp` for the empty last page
public struct CheckpointFile: Sendable {
    static let name = "checkpoint"
    private static let pageBytes = 1 << 20

    let group: GroupID
    let path: String

    init(of group: GroupID, in directory: String) {
        self.group = group
        path = directory + "/" + Self.name
    }

    /// The size of a file with `count` bytes of contents.
    static func size(forContents count: Int) -> Int {
        count + (count / pageBytes + 2) * ChunkHeader.size
    }

    // MARK: Reading

    /// The last entry that the pages of a file reflect, or `nil` if it is damaged or missing.
    public static func entry(of pages: [Chunk]) -> EntryID? {
        pages.last.flatMap { $0.header.kind == .noOp ? $0.id : nil }
    }

    /// Joins the contents of a file's pages.
    public static func contents(of pages: [Chunk]) -> [UInt8] {
        pages.reduce(into: []) { $0 += $1.bytes.dropFirst(ChunkHeader.size) }
    }

    /// Returns the verified pages: none if the file is missing, and no last page if it is damaged.
    func pages(on disk: any Disk) -> [Chunk] {
        guard let size = try? disk.size(path) else { return [] }
        let bytes = (try? disk.read(path, at: 0, count: size)) ?? []
        return bytes.withUnsafeBytes(decode) ?? [page(.state, [], of: .zero, after: 0)]
    }

    /// The damage of the file, if it exists and has any.
    func damage(on disk: any Disk) -> Damage? {
        let pages = pages(on: disk)
        guard !pages.isEmpty, Self.entry(of: pages) == nil else { return nil }
        return Damage(path: path, what: "the checkpoint is corrupt")
    }

    private func decode(_ bytes: UnsafeRawBufferPointer) -> [Chunk]? {
        var pages: [Chunk] = []
        var offset = 0
        while let page = try? Chunk.decode(bytes, at: offset), page.header.group == group,
            page.header.previousChecksum == pages.last?.header.checksum ?? 0
        {
            pages.append(page)
            offset += page.bytes.count
            if page.header.kind == .noOp { return offset == bytes.count ? pages : nil }
        }
        return nil
    }

    // MARK: Writing

    /// Replaces the file atomically, or leaves it as it is if the disk is full.
    func write(_ contents: [UInt8], of entry: EntryID, on disk: any Disk) throws(DiskError) {
        let unfinished = path + SegmentName.unfinished
        do throws(DiskError) {
            try disk.create(unfinished)
            var rest = contents[...]
            var offset = 0
            var last: ChunkHeader?
            while last?.kind != .noOp {
                let piece = Array(rest.prefix(Self.pageBytes))
                let kind: ChunkKind = piece.isEmpty ? .noOp : .state
                let page = page(kind, piece, of: entry, after: last?.checksum ?? 0)
                try disk.write(unfinished, at: offset, page.bytes)
                rest = rest.dropFirst(piece.count)
                offset += page.bytes.count
                last = page.header
            }
            try disk.truncate(unfinished, to: offset)
            try disk.sync(unfinished)
            try disk.rename(unfinished, to: path)
            try disk.syncDirectory(DiskStep.directory(of: path))
        } catch {
            guard error.isNoSpace else { throw error }
            try disk.removeIfThere(unfinished)
        }
    }

    private func page(
        _ kind: ChunkKind,
        _ bytes: [UInt8],
        of entry: EntryID,
        after checksum: UInt32
    ) -> Chunk {
        var header = ChunkHeader()
        header.kind = kind
        header.group = group
        header.index = entry.index
        header.term = entry.term
        header.previousChecksum = checksum
        return Chunk.control(header, bytes: bytes)
    }
}
