import WiberBase
import WiberLog
import WiberTopic

/// A pass over IDs in the order of their hashes, which writes a file or only reads one.
///
/// It proceeds in steps of a few milliseconds, so that other disk work can run between them. Each
/// step returns the hashes that it has passed, from which the caller builds the file's filter.
public struct IDPass: Sendable {
    /// The file that is written, or read.
    public let file: IDFile
    /// The files that are read.
    public let inputs: [IDFile]
    private let records: [ArraySlice<IDRecord>]
    /// The number of pages in one step.
    var stepPages = 1_024
    private var nextPage = 0
    /// The records that did not fit into the pages before ``nextPage``.
    private var overflow: [IDRecord] = []

    /// Creates a pass that writes `file` from other files or from memory.
    init(writing file: IDFile, inputs: [IDFile] = [], records: [ArraySlice<IDRecord>] = []) {
        self.file = file
        self.inputs = inputs
        self.records = records
    }

    /// Creates a pass that only reads a file.
    public init(reading file: IDFile) { self.init(writing: file, inputs: [file]) }

    /// Whether the pass creates ``file``.
    public var isWriting: Bool { inputs.first?.path != file.path }

    /// Whether the last step has run, which makes a new file durable.
    public var isFinished: Bool { nextPage >= file.pageCount }

    /// Performs the next step.
    func step(on disk: any Disk) throws(DiskError) -> IDJob.Result {
        let (seed, pageCount) = (file.seed, file.pageCount)
        let pages = nextPage..<min(pageCount, nextPage + stepPages)
        var (found, hashes): ([IDRecord], [UInt64]) = ([], [])
        func take(_ record: IDRecord) {
            let hash = record.digest.hash(seed: seed)
            guard pages.contains(hash.scaled(to: pageCount)) else { return }
            found.append(record)
            hashes.append(hash)
        }
        found.reserveCapacity(pages.count * IDPage.recordsMax)
        for slice in records { slice.forEach(take) }
        for input in inputs {
            let first = pages.lowerBound * input.pageCount / pageCount
            let end = (pages.upperBound * input.pageCount + pageCount - 1) / pageCount
            guard IDPage.forEachRecord(in: first..<end, of: input, on: disk, take) else {
                return .damaged(path: input.path)
            }
        }
        var next = self
        next.nextPage = pages.upperBound
        if isWriting { try next.write(found, hashes, to: pages, on: disk) }
        return .advanced(next, hashes: hashes)
    }

    private mutating func write(
        _ found: [IDRecord],
        _ hashes: [UInt64],
        to pages: Range<Int>,
        on disk: any Disk
    ) throws(DiskError) {
        let bytes = encode(found, homes: hashes.map { $0.scaled(to: file.pageCount) }, pages)
        if pages.lowerBound == 0 {
            try disk.makeDirectory(IDFile.directory)
            try disk.create(file.path)
        }
        try disk.write(file.path, at: file.offset(ofPage: pages.lowerBound), bytes)
        // One sync of a large file at the end would hold up the write-ahead log.
        try disk.sync(file.path)
        guard isFinished else { return }
        try disk.write(file.path, at: 0, file.header)
        try disk.sync(file.path)
        try disk.syncDirectory(IDFile.directory)
        try disk.syncDirectory("")
    }

    /// Sorts records by their pages with a counting sort, and returns those pages.
    private mutating func encode(_ found: [IDRecord], homes: [Int], _ pages: Range<Int>) -> [UInt8]
    {
        var ends = [Int](repeating: 0, count: pages.count)
        for home in homes { ends[home - pages.lowerBound] += 1 }
        var total = overflow.count
        for page in ends.indices { (ends[page], total) = (total, total + ends[page]) }
        var sorted = overflow + found
        for (record, home) in zip(found, homes) {
            sorted[ends[home - pages.lowerBound]] = record
            ends[home - pages.lowerBound] += 1
        }
        var bytes: [UInt8] = []
        bytes.reserveCapacity((pages.count + 1) * IDPage.size)
        var (page, start, wasFull) = (pages.lowerBound, 0, false)
        while page < pages.upperBound || isFinished && wasFull {
            let end = min(
                start + IDPage.recordsMax,
                ends[min(page - pages.lowerBound, ends.count - 1)]
            )
            IDPage.encode(sorted[start..<end], salt: file.salt(ofPage: page), into: &bytes)
            (page, start, wasFull) = (page + 1, end, end - start == IDPage.recordsMax)
        }
        overflow = Array(sorted[start...])
        return bytes
    }
}
