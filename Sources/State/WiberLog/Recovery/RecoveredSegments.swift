import WiberBase

/// The part of a group's log that precedes its tail in the write-ahead log.
struct RecoveredSegments: Sendable {
    /// The entry before the first.
    var base = EntryID.zero
    /// The last entry that stays in segments.
    var last = EntryID.zero
    var lastHeader: ChunkHeader?
    var closed: [ClosedSegment] = []
    var active: ActiveSegment?
    var runs: [EntryID] = []
    var configuration: [UInt8] = []
    /// The highest index found in any segment, which must have been committed.
    var committed = LogIndex.zero
    /// Obsolete files that can be deleted at once to free space, whatever the WAL contains.
    var unneeded: [String] = []
    /// Changes to the segment files, which must wait until the WAL's copy of the tail is durable.
    var cuts: [Cut] = []

    func removeUnneeded(on disk: any Disk) throws(DiskError) {
        for path in unneeded { try disk.removeIfThere(path) }
    }

    /// Runs all cuts, and makes their deletions durable.
    ///
    /// A file that reappeared after a power cut would conflict with entries that are later appended
    /// to the previous file.
    static func run(_ cuts: [Cut], on disk: any Disk) throws(DiskError) {
        var directories: Set<String> = []
        for cut in cuts {
            try cut.run(on: disk)
            if case .remove(let path) = cut { directories.insert(DiskStep.directory(of: path)) }
        }
        for directory in directories.sorted() { try disk.syncDirectory(directory) }
    }

    enum Cut: Sendable {
        case remove(path: String)
        /// Zeroes and deletes a replaced or unfinished file, which may contain erased messages.
        case erase(path: String)
        case truncate(path: String, size: Int)
        case expand(SegmentExpansion)

        func run(on disk: any Disk) throws(DiskError) {
            switch self {
            case .remove(let path): try disk.removeIfThere(path)
            case .erase(let path):
                // The name of its replacement may exist only in the page cache
                // (docs/design/write-ahead-log.md#page-cache).
                try disk.syncDirectory(DiskStep.directory(of: path))
                try disk.overwrite(path, 0..<Int.max)
                try disk.sync(path)
                try disk.remove(path)
            case .truncate(let path, let size): try disk.truncate(path, to: size)
            case .expand(let expansion): try expansion.run(on: disk)
            }
        }
    }
}

/// Reads a group's segment files at startup.
///
/// Entries that the write-ahead log still has are cut from the segments and flushed again, because
/// the segments may not have been synced (docs/design/write-ahead-log.md#torn-writes). All earlier
/// entries must be intact.
struct SegmentRecovery {
    let disk: any Disk
    let group: GroupRecord
    let hard: HardStateRecord
    /// The group's first index in the write-ahead log, or `nil` if it has no entries there.
    let limit: LogIndex?
    let sparseInterval: Int
    private(set) var result = RecoveredSegments()
    /// The checksum of the last chunk in the last closed file that was read.
    private(set) var lastChecksum: UInt32 = 0
    /// The headers of compacted files, by path.
    private(set) var compacted: [String: SegmentHeader] = [:]

    init(
        _ disk: any Disk,
        group: GroupRecord,
        hard: HardStateRecord,
        limit: LogIndex?,
        sparseInterval: Int
    ) {
        self.disk = disk
        self.group = group
        self.hard = hard
        self.limit = limit
        self.sparseInterval = sparseInterval
    }

    var directory: String { group.directory(hard.epoch) }

    struct File {
        var path: String
        var name: SegmentName
        var base: LogIndex { name.baseIndex }
    }

    mutating func run() throws(LogError) {
        do throws(LogError) {
            try readAll()
        } catch {
            throw replacingFile(error)
        }
    }

    private mutating func readAll() throws(LogError) {
        let files = try list()
        for (fileIndex, file) in files.enumerated() {
            let next = fileIndex + 1 < files.count ? files[fileIndex + 1].base : nil
            // A file before the log's start was trimmed, even if the log's first file is lost.
            if file.base < hard.logStart {
                result.unneeded.append(file.path)
            } else if isBeyondLimit(file) {
                try skip(file)
            } else {
                try read(file, next: next.flatMap { isBeyondLimit($0) ? nil : $0 })
            }
        }
        try readEnd()
        try checkStart()
        try clearOthers()
    }

    /// Marks the files of replaced logs and of unfinished snapshots as obsolete.
    private mutating func clearOthers() throws(LogError) {
        do throws(DiskError) {
            let first = group.directory(0)
            let names = try disk.list(first)
            for epoch in UInt16(0)...2 where epoch != hard.epoch {
                let directory = group.directory(epoch)
                guard epoch == 0 || names.contains(String(epoch)) else { continue }
                for name in epoch == 0 ? names : try disk.list(directory)
                where SegmentName.isOurs(name) {
                    result.unneeded.append(directory + "/" + name)
                }
            }
        } catch {
            throw .disk(error)
        }
    }

    /// The last entry that must be in a segment, or `nil` if no other record gives one.
    private var lastNeeded: LogIndex? {
        limit?.previous ?? (hard.segmentEnd > .zero ? hard.segmentEnd : nil)
    }

    /// Whether all of a file will be flushed again.
    ///
    /// The first file of a trimmed log always stays, because its header identifies the previous
    /// entry.
    private func isBeyondLimit(_ file: File) -> Bool { isBeyondLimit(file.base) }

    private func isBeyondLimit(_ base: LogIndex) -> Bool {
        guard let limit else { return false }
        return base >= limit && (base > hard.logStart || hard.logStart == LogIndex(1))
    }

    /// Lists the valid files in order, and schedules the erasure of replaced and unfinished ones.
    private mutating func list() throws(LogError) -> [File] {
        var names: [String] = []
        do throws(DiskError) {
            names = try disk.list(directory)
        } catch {
            throw .disk(error)
        }
        var files: [File] = []
        let all = names.compactMap { SegmentName($0) }.map { name in
            File(path: directory + "/" + name.text, name: name)
        }
        for file in all.sorted(by: { ($0.base, $0.name.generation) < ($1.base, $1.name.generation) }
        ) {
            if let last = files.last, last.base == file.base {
                result.cuts.append(.erase(path: files.removeLast().path))
            }
            files.append(file)
        }
        let kept = Set(files.filter { $0.base >= hard.logStart && !isBeyondLimit($0) }.map(\.path))
        func isOrphan(_ name: String) -> Bool {
            SubjectSummary.segment(of: name).map { !kept.contains(directory + "/" + $0.text) }
                ?? false
        }
        for name in names.sorted() where SegmentName.isLeftOver(name) || isOrphan(name) {
            result.cuts.append(.erase(path: directory + "/" + name))
        }
        return files
    }

    /// Schedules a file's deletion, and notes that its entries were committed.
    private mutating func skip(_ file: File) throws(LogError) {
        result.cuts.append(.remove(path: file.path))
        var reader = try SegmentReader.open(file.path, on: disk)
        if let trailer = try reader.trailer(), trailer.group == group.group {
            result.committed = max(result.committed, trailer.lastIndex)
        } else if let header = try? reader.header(), header.group == group.group,
            header.baseIndex == file.base
        {
            noteCommitted(&reader, from: header, at: header.length, next: header.baseIndex)
        }
    }

    /// Advances `committed` over consecutive intact chunks.
    private mutating func noteCommitted(
        _ reader: inout SegmentReader,
        from segment: SegmentHeader,
        at offset: Int,
        next: LogIndex
    ) {
        var offset = offset
        var next = next
        while offset < reader.size, let header = try? reader.verifyChunk(at: offset),
            header.group == group.group, header.index == next
        {
            result.committed = max(result.committed, next)
            offset += segment.spacing.length(header)
            next = next.next
        }
    }

    /// Reads a file that is kept.
    ///
    /// `next` is the first index of the next file, if that is kept too.
    private mutating func read(_ file: File, next: LogIndex?) throws(LogError) {
        if let missing = missingFile(before: file) { throw .damaged([missing]) }
        var reader = try SegmentReader.open(file.path, on: disk)
        var header = try header(file, &reader)
        if header.generation > 0 { compacted[file.path] = header }
        try reader.checkForm(of: group.group)
        let isFirst = result.closed.isEmpty
        if isFirst { result.base = header.previous }
        let expected = isFirst ? header.previous : result.last
        guard header.group == group.group, SegmentName(header) == file.name,
            header.previous == expected
        else {
            let what =
                "the segment of group \(header.group) starts after entry \(header.previous),"
                + " but the preceding entry is \(expected) of group \(group.group)"
            throw .damaged([Damage(path: file.path, offset: 0, what: what)])
        }
        result.last = header.previous
        // Share the storage of equal configurations between headers.
        if header.configuration == result.configuration {
            header.configuration = result.configuration
        }
        result.configuration = header.configuration
        // The footer is written together with the next chunk, so trust it only if that is durable.
        if let trailer = try reader.trailer(), limit.map({ trailer.lastIndex.next < $0 }) ?? true {
            try close(file, header, trailer, &reader)
        } else if let next {
            throw try footerDamage(file, header, through: next.previous, &reader)
        } else {
            try scan(header, &reader)
        }
    }

    private mutating func close(
        _ file: File,
        _ header: SegmentHeader,
        _ trailer: SegmentTrailer,
        _ reader: inout SegmentReader
    ) throws(LogError) {
        guard trailer.group == group.group, trailer.baseIndex == header.baseIndex else {
            throw .damaged([Damage(path: file.path, what: "the trailer belongs to another segment")]
            )
        }
        let tables: SegmentTables
        do throws(LogError) {
            tables = try reader.tables(trailer)
        } catch {
            throw try footerDamage(file, header, through: trailer.lastIndex, &reader)
        }
        addRuns(tables.runs)
        result.closed.append(
            ClosedSegment(
                header: header,
                path: file.path,
                trailer: trailer,
                size: reader.storedSize
            )
        )
        result.last = trailer.last
        result.committed = max(result.committed, trailer.lastIndex)
        lastChecksum = trailer.lastChecksum
        guard trailer.configurationOffset > 0 else { return }
        do throws(LogError) {
            result.configuration = try reader.chunk(at: Int(trailer.configurationOffset)).bytes
        } catch {
            throw try footerDamage(file, header, through: trailer.lastIndex, &reader)
        }
    }

    /// Reads the last chunk of the last closed segment, if the active one has none.
    private mutating func readEnd() throws(LogError) {
        guard result.active?.last == nil, let segment = result.closed.last else { return }
        let trailer = segment.trailer
        var reader = try SegmentReader.open(segment.path, on: disk)
        guard let row = try reader.tables(trailer).sparse.last else { return }
        var position = ChunkPosition(row, reader.spacing)
        position.through = trailer.lastIndex
        while position.offset < Int(trailer.chunksEnd) {
            let chunk = try reader.chunk(position, of: group.group)
            if chunk.header.index == trailer.lastIndex { result.lastHeader = chunk.header }
            position = position.after(chunk.header)
        }
        guard result.lastHeader?.id == trailer.last else {
            throw .damaged([
                Damage(path: segment.path, what: "the last chunk is not at its recorded offset")
            ])
        }
    }

    private mutating func scan(
        _ header: SegmentHeader,
        _ reader: inout SegmentReader
    ) throws(LogError) {
        // A compressed file cannot be truncated, so its first part is rewritten uncompressed.
        var header = header
        let source = directory + "/" + header.name
        let isExpanded = header.isCompressed
        if isExpanded {
            header.isCompressed = false
            header.generation = max(header.generation, header.generation &+ 1)
        }
        var active = ActiveSegment(header, directory: directory)
        var position = ChunkPosition(header, through: lastNeeded)
        var cutIndex = limit
        if Mutant.segmentsNotCut.isOn { cutIndex = nil }
        while active.end < reader.size || lastNeeded.map({ position.index <= $0 }) ?? false,
            cutIndex.map({ position.index < $0 }) ?? true
        {
            if Mutant.segmentRotCut.isOn,
                (try? reader.verify(position, of: group.group, withBodies: true)) == nil
            {
                break
            }
            let chunk = try reader.verify(position, of: group.group, withBodies: true)
            if chunk.kind == .configuration {
                result.configuration = try reader.chunk(at: active.end).bytes
            }
            active.add(chunk, sparseInterval: sparseInterval)
            position = position.after(chunk)
        }
        if let last = active.last {
            result.last = last.id
            result.lastHeader = last
        }
        addRuns(active.tables.runs)
        result.committed = max(result.committed, result.last.index)
        result.active = active
        noteCommitted(&reader, from: header, at: active.end, next: position.index)
        if isExpanded {
            let expansion = SegmentExpansion(source: source, header: header, size: active.end)
            result.cuts.append(.expand(expansion))
        } else if active.end < reader.size {
            result.cuts.append(.truncate(path: active.path, size: active.end))
        }
    }

    private mutating func addRuns(_ runs: [EntryID]) {
        for run in runs where result.runs.last?.term != run.term { result.runs.append(run) }
    }

    /// Verifies that no entry is missing at the start, or between the segments and the WAL.
    private mutating func checkStart() throws(LogError) {
        let next = result.closed.isEmpty ? hard.logStart : result.last.index.next
        // A trimmed log needs its first file's header, even if that file has no entry yet.
        let isStartMissing = result.closed.isEmpty && hard.logStart > LogIndex(1)
        if result.active == nil, isStartMissing || lastNeeded.map({ next <= $0 }) ?? false,
            let missing = missingFile(next, what: "the last file is missing")
        {
            throw .damaged([missing])
        }
        var damages: [Damage] = []
        if result.base.index.next != hard.logStart {
            let what =
                "the log starts at \(hard.logStart), but its first segment starts at"
                + " \(result.base.index.next)"
            damages.append(Damage(path: directory, what: what))
        }
        if let limit, result.last.index.next != limit {
            let what =
                "entries \(result.last.index.next) to \(limit.previous) are missing from the"
                + " segments"
            damages.append(Damage(path: directory, what: what))
        }
        if limit == nil, result.last.index < hard.segmentEnd {
            let what =
                "the segments were synced up to entry \(hard.segmentEnd), but end at"
                + " \(result.last.index)"
            damages.append(Damage(path: directory, what: what))
        }
        if Mutant.segmentRotCut.isOn { return }
        guard damages.isEmpty else { throw .damaged(damages) }
    }
}
