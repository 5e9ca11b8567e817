import WiberBase

/// Finds the batches of the write-ahead log, and decides which of them are valid.
///
/// The scan examines every block of every file, so that a damaged batch is never taken for the end.
/// Only the last batch may be discarded, and only if neither a header nor the ``DurableMark``
/// records it as durable (docs/design/write-ahead-log.md#torn-writes). Any other missing batch is a
/// *gap*, which makes every group suspect.
struct WALScan {
    /// An intact batch header and its location.
    struct Found {
        var file: WALFile
        var offset: Int
        var header: BatchHeader

        var order: (UInt64, UInt64, UInt32, Int) {
            (header.sequence, header.generation, header.checksum, offset)
        }
    }

    enum Item {
        case batch(Found)
        /// At least one batch with unknown contents is missing here.
        case gap
    }

    /// The structure of the log, as its batch headers give it.
    struct Chain {
        /// The batches that replay needs, in order.
        var items: [Item] = []
        /// The items without the gaps.
        var batches: [Found] {
            items.compactMap { item in
                if case .batch(let found) = item { return found }
                return nil
            }
        }
        /// A description of the last batch, if its write was interrupted.
        var tornTail: String?
        /// The sequence of the last batch that the newest header records as durable.
        var durable: UInt64
        /// The numbers of the files that replay needs, now or if the last batch is lost.
        var live: Set<UInt64> = []
        /// The highest generation and sequence on disk, including those of discarded batches.
        var generationMax: UInt64
        var sequenceMax: UInt64
    }

    let disk: any Disk
    let salt: UInt32
    let fileCount: UInt64
    private(set) var files: [WALFile] = []
    private(set) var damages: [Damage] = []
    /// The numbers of files that are missing or have a damaged header, and must be recreated.
    private(set) var badFiles: [UInt64] = []
    var found: [Found] = []
    /// Whether the last durable batch is known.
    private var isEndKnown = true
    private(set) var mark: DurableMark.Stored?
    /// The batch that the durable mark names, or `nil` if the mark is damaged.
    private var marked: UInt64? { mark?.batch }

    init(_ disk: any Disk, salt: UInt32, fileCount: UInt64) {
        self.disk = disk
        self.salt = salt
        self.fileCount = fileCount
    }

    /// Collects the intact batch headers from every block of every file.
    mutating func run() throws(DiskError) {
        guard fileCount > 0, fileCount < 1 << 20 else {
            damages.append(
                Damage(path: Superblock.path, what: "invalid number of log files: \(fileCount)")
            )
            return
        }
        for number in 1...fileCount { try scan(number) }
        mark = try DurableMark.Stored(disk)
    }

    private mutating func scan(_ number: UInt64) throws(DiskError) {
        let path = WALFile.path(of: number)
        guard let size = try disk.size(path) else {
            damages.append(Damage(path: path, what: "the file is missing"))
            return badFiles.append(number)
        }
        var reader = FileReader(disk, path, size: size)
        let page = try reader.load(at: 0, count: WALFile.firstOffset)
        let header = reader.buffer.withUnsafeBytes { bytes in
            try? WALFileHeader.decode(UnsafeRawBufferPointer(rebasing: bytes[page]), salt: salt)
        }
        let file = WALFile(number: number, size: size)
        if let header, header.number == number, header.size == UInt64(size) {
            files.append(file)
        } else {
            let what =
                header == nil
                ? "the file header does not match its checksum"
                : "the file header belongs to another file, or the file is truncated"
            damages.append(Damage(path: path, offset: 0, what: what))
            badFiles.append(number)
        }
        for offset in stride(from: WALFile.firstOffset, to: size, by: WALFile.blockSize) {
            let block = try reader.load(at: offset, count: BatchHeader.size)
            let header = reader.buffer.withUnsafeBytes { bytes in
                try? BatchHeader.decode(UnsafeRawBufferPointer(rebasing: bytes[block]), salt: salt)
            }
            guard let header else { continue }
            found.append(Found(file: file, offset: offset, header: header))
        }
    }

    /// The batches that replay needs, with the gaps between them.
    mutating func chain() throws(DiskError) -> Chain {
        found.sort { $0.order < $1.order }
        try dropStrays()
        if Mutant.rotCutAsTorn.isOn { cutAtRot() }
        guard let top = found.last else {
            damages.append(Damage(path: WALFile.directory, what: "no batch is intact"))
            return Chain(items: [.gap], durable: 0, generationMax: 0, sequenceMax: marked ?? 0)
        }
        var chain = Chain(
            durable: top.header.durable,
            generationMax: found.reduce(0) { max($0, $1.header.generation) },
            sequenceMax: max(top.header.sequence, marked ?? 0)
        )
        checkEnd(top)
        let last = try last(top, &chain)
        if let last { try collect(through: last, into: &chain) }
        if chain.tornTail == nil, isEndKnown, let last {
            chain.tornTail = try tornHeader(after: found[last])
        }
        if !isEndKnown || !badFiles.isEmpty { chain.items.append(.gap) }
        noteLive(last.map { found[$0] } ?? top, &chain)
        return chain
    }

    /// Compares the end of the log with the durable mark
    /// (docs/design/write-ahead-log.md#durable-mark).
    private mutating func checkEnd(_ top: Found) {
        guard let marked else {
            isEndKnown = false
            let what = "the record of how far the log was synced is missing or damaged"
            return damages.append(Damage(path: DurableMark.path, what: what))
        }
        if Mutant.durableMarkIgnored.isOn { return }
        guard top.header.sequence < marked else { return }
        isEndKnown = false
        let what =
            "the disk has lost synced writes: the log ends at batch \(top.header.sequence), but"
            + " batch \(marked) had been synced"
        let end = top.offset + top.header.paddedLength
        damages.append(Damage(path: top.file.path, offset: end, what: what))
    }

    /// Drops the duplicate headers that misdirected writes have left.
    ///
    /// A copy without its complete batch loses. If both copies are complete, the later one wins
    /// unless the next batch directly follows the earlier one. A stray copy at the start of a file
    /// would otherwise make replay start there.
    private mutating func dropStrays() throws(DiskError) {
        var kept: [Found] = []
        for batch in found {
            guard let last = kept.last, last.header == batch.header else {
                kept.append(batch)
                continue
            }
            let isLastComplete = try isComplete(last)
            let isComplete = try isComplete(batch)
            if isComplete && !isFollowed(last) || !isLastComplete { kept[kept.count - 1] = batch }
        }
        found = kept
    }

    private func isFollowed(_ batch: Found) -> Bool {
        found.contains { next in
            next.file == batch.file && next.offset - batch.offset == batch.header.paddedLength
                && next.header.previousChecksum == batch.header.checksum
        }
    }

    /// The index in `found` of the last valid batch.
    ///
    /// That is the newest one if it is complete or marked as durable. Otherwise it is the previous
    /// one, which was durable when the newest was written.
    private mutating func last(_ top: Found, _ chain: inout Chain) throws(DiskError) -> Int? {
        if top.header.sequence <= marked ?? 0 { return found.count - 1 }
        if try isComplete(top) { return found.count - 1 }
        chain.tornTail = Self.describe(top.header.sequence, top.file, top.offset)
        if let before = predecessor(of: top, before: found.count) { return before }
        let what =
            "batch \(top.header.sequence) is incomplete, and synced batch"
            + " \(top.header.durable) is damaged"
        damages.append(Damage(path: top.file.path, offset: top.offset, what: what))
        isEndKnown = false
        return found.lastIndex { $0.header.sequence < top.header.sequence }
    }

    /// The index in `found` of the batch whose checksum `batch` names as its predecessor.
    private func predecessor(of batch: Found, before index: Int) -> Int? {
        found[..<index].lastIndex { before in
            before.header.checksum == batch.header.previousChecksum
                && before.header.sequence < batch.header.sequence
        }
    }

    /// Describes a block that looks like a torn header of the next batch, if there is one.
    private func tornHeader(after last: Found) throws(DiskError) -> String? {
        var candidates = files.map { (file: $0, offset: WALFile.firstOffset) }
        candidates.append((last.file, last.offset + last.header.paddedLength))
        let next = last.header.sequence &+ 1
        for (file, offset) in candidates where offset < file.size {
            let block = try disk.read(file.path, at: offset, count: BatchHeader.size)
            if isBroken(block, next, last.header.generation) {
                return Self.describe(next, file, offset)
            }
        }
        return nil
    }

    /// The location of a missing batch's corrupt header, or `nil` if no block resembles it.
    private func brokenHeader(
        _ sequence: UInt64,
        since generation: UInt64
    ) throws(DiskError) -> (file: WALFile, offset: Int)? {
        for file in files {
            var reader = FileReader(disk, file.path, size: file.size)
            for offset in stride(from: WALFile.firstOffset, to: file.size, by: WALFile.blockSize) {
                let range = try reader.load(at: offset, count: BatchHeader.size)
                let block = Array(reader.buffer[range])
                if isBroken(block, sequence, generation) { return (file, offset) }
            }
        }
        return nil
    }

    private func isBroken(_ block: [UInt8], _ sequence: UInt64, _ generation: UInt64) -> Bool {
        block.withUnsafeBytes { bytes in
            BatchHeader.isBroken(bytes, sequence, since: generation, salt: salt)
        }
    }

    private static func describe(_ sequence: UInt64, _ file: WALFile, _ offset: Int) -> String {
        "batch \(sequence) in \(file.path) at byte \(offset)"
    }

    /// Finds the live files.
    ///
    /// A release by the last batch counts only once that batch is durable.
    private func noteLive(_ last: Found, _ chain: inout Chain) {
        let durable = found.first { $0.header.sequence == chain.durable }
        let oldest = min(
            last.header.oldestGeneration,
            durable?.header.oldestGeneration ?? last.header.oldestGeneration
        )
        for batch in found where batch.header.generation >= oldest {
            chain.live.insert(batch.file.number)
        }
    }

    /// Walks back from the last batch to the first one that replay needs.
    ///
    /// After a gap, the walk continues at the highest earlier sequence. That batch may be a torn
    /// one that an earlier start discarded. Its apparent damage is then repaired like real damage.
    private mutating func collect(
        through last: Int,
        into chain: inout Chain
    ) throws(DiskError) {
        let oldest = found[last].header.oldestGeneration
        var items: [Item] = []
        var next: Int? = last
        while let index = next {
            let batch = found[index]
            items.append(.batch(batch))
            guard batch.header.generation > oldest || batch.offset > WALFile.firstOffset else {
                break
            }
            next = predecessor(of: batch, before: index)
            if let index = next, found[index].header.generation >= oldest { continue }
            try noteMissing(before: batch, since: oldest)
            items.append(.gap)
            next = found[..<index].lastIndex { before in
                before.header.sequence < batch.header.sequence
                    && before.header.generation >= oldest
            }
        }
        chain.items = items.reversed()
    }

    private mutating func noteMissing(
        before batch: Found,
        since oldest: UInt64
    ) throws(DiskError) {
        let missing = batch.header.sequence &- 1
        if let (file, offset) = try brokenHeader(missing, since: oldest) {
            let what = "synced batch \(missing) is damaged"
            damages.append(Damage(path: file.path, offset: offset, what: what))
        } else {
            let what =
                "synced batch \(missing), which precedes this batch, is damaged or missing"
            damages.append(Damage(path: batch.file.path, offset: batch.offset, what: what))
        }
    }

    /// Whether the batch's table, payloads and padding are all intact.
    func isComplete(_ found: Found) throws(DiskError) -> Bool {
        do throws(LogError) {
            var reader = BatchReader(disk, found)
            return try reader.read { _ in }.isEmpty
        } catch .disk(let error) {
            throw error
        } catch {
            return false
        }
    }
}
