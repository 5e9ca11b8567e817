public import WiberBase

/// The readable entries of one group, from its segments and from the write-ahead log.
public struct GroupSalvage {
    /// The evidence about the end of the log, apart from the readable entries.
    public struct End {
        /// Whether entries after the last readable one are lost, or may be.
        public var isLost: Bool
        /// Sequences below this one were in use, as the segments' names and footers show.
        public var nextSequence = Sequence(1)
    }

    /// The group.
    public let id: GroupID
    /// The topic's name as the data directory records it, or `nil` if that record is lost.
    public let name: String?
    private let disk: any Disk
    private let files: [(path: String, name: SegmentName)]
    /// The entries in the write-ahead log, committed or not, in order.
    private let tail: [Chunk]
    private let knownEnd: LogIndex
    private let isSuspect: Bool

    /// `partial` has the intact parts of the write-ahead log's damaged entries.
    init(
        _ disk: any Disk,
        _ hard: HardStateRecord,
        name: String?,
        directory: String?,
        replay: WALReplay,
        partial: [Chunk]
    ) throws(DiskError) {
        let rows = replay.tails[hard.group]?.rows ?? []
        var tail: [Chunk] = []
        // After a lost batch, an entry that a later leader replaced can precede newer ones.
        for row in rows.reversed() {
            let chunk =
                row.chunk
                ?? partial.first { $0.header.index == row.index && $0.id.term == row.header.term }
            guard let chunk, tail.last.map({ Self.mayFollow($0.header, chunk.header) }) ?? true
            else { continue }
            tail.append(chunk)
        }
        id = hard.group
        self.name = name
        self.disk = disk
        self.tail = tail.reversed()
        knownEnd = max(hard.segmentEnd, rows.last?.index ?? .zero)
        isSuspect = replay.tail(of: hard.group, hard).isSuspect
        files = try Self.files(in: directory, from: hard.logStart, on: disk)
    }

    /// Visits the readable entries in the order of their indexes; damaged messages are absent.
    ///
    /// - Throws: ``LogError/disk(_:)`` if a file cannot be opened, and the errors of `visit`.
    public func forEachChunk(_ visit: (Chunk) throws -> Void) throws -> End {
        var end = End(isLost: isSuspect)
        var lastKnown = knownEnd
        var last: ChunkHeader?
        var rest = tail[...]
        func take(_ chunk: Chunk, before next: ChunkHeader?) throws {
            guard last.map({ Self.mayFollow(chunk.header, $0) }) ?? true,
                next.map({ Self.mayFollow($0, chunk.header) }) ?? true
            else { return }
            last = chunk.header
            try visit(chunk)
        }
        for (path, name) in files {
            var reader = try SegmentReader.open(path, on: disk)
            let trailer = try reader.trailer().flatMap { $0.group == id ? $0 : nil }
            lastKnown = max(lastKnown, trailer?.lastIndex ?? name.baseIndex.previous)
            end.nextSequence = max(end.nextSequence, trailer?.nextSequence ?? name.baseSequence)
            var salvage = ChunkSalvage(reader)
            try salvage.forEachChunk(of: id, from: name.baseIndex) { found in
                var chunk = found
                while let copy = rest.first, copy.header.index <= found.header.index {
                    rest.removeFirst()
                    if copy.header.index < found.header.index {
                        try take(copy, before: found.header)
                    } else if copy.header.checksum == found.header.checksum,
                        copy.header.erasedCount < found.header.erasedCount
                    {
                        chunk = copy
                    }
                }
                try take(chunk, before: nil)
            }
        }
        for chunk in rest { try take(chunk, before: nil) }
        if last?.index ?? .zero < lastKnown { end.isLost = true }
        return end
    }

    /// Whether two entries can belong to the same log, `later` after `earlier`.
    private static func mayFollow(_ later: ChunkHeader, _ earlier: ChunkHeader) -> Bool {
        later.index > earlier.index && later.term >= earlier.term
            && later.baseSequence >= earlier.nextSequence
            && (later.index != earlier.index.next || later.previousChecksum == earlier.checksum)
    }

    /// The segments in order; of several versions of a segment, the newest.
    private static func files(
        in directory: String?,
        from start: LogIndex,
        on disk: any Disk
    ) throws(DiskError) -> [(path: String, name: SegmentName)] {
        guard let directory else { return [] }
        let names = try disk.list(directory).compactMap { SegmentName($0) }
            .sorted { ($0.baseIndex, $0.generation) < ($1.baseIndex, $1.generation) }
        var files: [(path: String, name: SegmentName)] = []
        for name in names where name.baseIndex >= start {
            if files.last?.name.baseIndex == name.baseIndex { files.removeLast() }
            files.append((directory + "/" + name.text, name))
        }
        return files
    }
}
