import WiberBase
import WiberLog
import WiberSubject

/// The state of an ``IndexPass``, each of whose jobs first reads and encodes, and then writes.
struct PassProgress {
    enum Purpose { case write, verify, loadFilter }

    private enum Phase: Equatable {
        /// Writes the tree.
        case rows
        /// Reads the tree, and builds the filter of a new file, whose size is only known by now.
        case scan
        /// Writes or reads the filter.
        case filter(page: Int)
        case done
    }

    var merge: (inputs: [IndexFile], isRemoved: @Sendable (Sequence) -> Bool) = ([], { _ in false })
    private let purpose: Purpose
    private var phase: Phase
    private var writer: TreeWriter
    private var cursor: MergedCursor?
    private var scanned = (rows: 0, subjects: 0)
    private var filter: IndexFilter?
    private var output: (bytes: [UInt8], offset: Int)?
    private var isCreated = false
    private var unsyncedBytes = 0

    private var file: IndexFile { writer.file }

    /// Whether the tree is complete, and so small that one job can do the rest of the pass.
    var isNearlyDone: Bool { phase != .rows && file.byteCount <= file.stepBytes / 2 }

    init(_ file: IndexFile, _ purpose: Purpose) {
        invariant(purpose != .write || file.rowCount == 0, "\(file.path) is already written")
        self.purpose = purpose
        writer = TreeWriter(file)
        switch purpose {
        case .write: phase = .rows
        case .verify: phase = .scan
        case .loadFilter: phase = .filter(page: 0)
        }
    }

    mutating func add(_ rows: SubjectRows, last: EntryID) {
        invariant(phase == .rows, "an index file got rows after its first step")
        if last.index > file.last.index { writer.file.last = last }
        for position in 0..<rows.count {
            rows.subject(position).withUnsafeBytes { subject in
                for (number, row) in rows.rows(position).enumerated() {
                    let sequence = row.sequence.rawValue
                    writer.add(
                        subject,
                        isRepeat: number > 0,
                        sequence: sequence,
                        length: row.length
                    )
                }
            }
        }
        output = writer.takeOutput()
    }

    /// Performs a step, apart from its writes.
    mutating func advance(on disk: any Disk) throws(IndexDamage) {
        switch phase {
        case .rows: try copyRows(on: disk)
        case .scan: try scan(on: disk)
        case .filter(let page): try passFilter(from: page, on: disk)
        case .done: break
        }
    }

    /// Writes and syncs the output of a job, and the header after the last one.
    mutating func flush(on disk: any Disk) throws(DiskError) -> IndexJob.Result {
        if let (bytes, offset) = output.take(), !bytes.isEmpty {
            // Neither overwrite another file, nor stop the node because an operator deleted this.
            guard (try disk.size(file.path) != nil) == isCreated else {
                return .damaged(path: file.path)
            }
            if !isCreated {
                try disk.makeDirectory(IndexFile.directory)
                try disk.create(file.path)
                isCreated = true
            }
            try disk.write(file.path, at: offset, bytes)
            unsyncedBytes += bytes.count
        }
        // One sync of a large file at the end would hold up the write-ahead log.
        if unsyncedBytes > (phase == .done ? 0 : file.stepBytes / 2) {
            try disk.sync(file.path)
            unsyncedBytes = 0
        }
        guard phase == .done else { return .advanced }
        if purpose == .write {
            try disk.write(file.path, at: 0, file.header)
            try disk.sync(file.path)
            try disk.syncDirectory(IndexFile.directory)
            try disk.syncDirectory("")
        }
        return .finished(file, filter.take())
    }

    // MARK: Phases

    private mutating func copyRows(on disk: any Disk) throws(IndexDamage) {
        var rows = try takeCursor(over: merge.inputs, on: disk)
        let range = file.range.lowerBound.rawValue..<file.range.upperBound.rawValue
        let workMax = rows.work + file.stepBytes
        var isRepeat = false
        while !rows.isAtEnd, rows.work < workMax {
            let sequence = rows.sequence
            if range.contains(sequence), !merge.isRemoved(Sequence(rawValue: sequence)) {
                rows.subject.withBytes {
                    writer.add($0, isRepeat: isRepeat, sequence: sequence, length: rows.length)
                }
                isRepeat = true
            }
            try rows.advance()
            isRepeat = isRepeat && rows.isRepeat
        }
        if rows.isAtEnd {
            writer.finish()
            filter = IndexFilter(for: file)
            phase = .scan
        } else {
            cursor = rows
        }
        output = writer.takeOutput()
    }

    private mutating func scan(on disk: any Disk) throws(IndexDamage) {
        var rows = try takeCursor(over: [file], on: disk)
        let workMax = rows.work + file.stepBytes
        let hash = KeyedHash(seed: file.seed)
        var hashes: [UInt64] = []
        while !rows.isAtEnd, rows.work < workMax {
            scanned.rows += 1
            if !rows.isRepeat {
                scanned.subjects += 1
                if purpose == .write { hashes.append(rows.subject.withBytes { hash($0) }) }
            }
            try rows.advance()
        }
        filter?.bits.insert(hashes)
        guard rows.isAtEnd else {
            cursor = rows
            return
        }
        guard scanned == (file.rowCount, file.subjectCount),
            purpose == .write || IndexFile.read(file.path, on: disk) == file
        else { throw file.damage }
        phase = .filter(page: 0)
    }

    private mutating func passFilter(from page: Int, on disk: any Disk) throws(IndexDamage) {
        let file = file
        let pages = file.filterPages(from: page)
        if purpose == .write, let filter {
            output = (file.encode(pages, of: filter), file.offset(ofFilterPage: page))
        } else {
            if purpose == .loadFilter, page == 0 { filter = IndexFilter(for: file) }
            try file.forEachBlock(in: pages, on: disk) { filter?.bits.append(block: $0) }
        }
        phase = pages.upperBound < file.filterPageCount ? .filter(page: pages.upperBound) : .done
    }

    private mutating func takeCursor(
        over files: [IndexFile],
        on disk: any Disk
    ) throws(IndexDamage) -> MergedCursor {
        if let started = cursor.take() { return started }
        return try MergedCursor(files, on: disk)
    }
}
