import WiberBase

/// Encodes sorted rows as the pages of a file's tree (``PageReader``), children before parents.
///
/// It keeps one unfinished page for each level. The keys of directories come only from the rows
/// that it is given, so a file has no trace of a subject without rows.
struct TreeWriter {
    /// The file, whose counts grow with each row.
    var file: IndexFile
    private let sequences: Range<UInt64>
    /// The unfinished pages, starting with the leaf.
    private var pages = [PageBuilder()]
    private var output: [UInt8] = []
    private var outputOffset = IndexFile.headerSize

    init(_ file: IndexFile) {
        self.file = file
        sequences = file.range.lowerBound.rawValue..<file.range.upperBound.rawValue
    }

    /// Adds a row, where `isRepeat` promises that the previous row has the same subject.
    ///
    /// - Precondition: The row is in the file's range, and follows all earlier rows.
    mutating func add(
        _ subject: UnsafeRawBufferPointer,
        isRepeat: Bool,
        sequence: UInt64,
        length: UInt32
    ) {
        precondition(sequences.contains(sequence), "a row is outside the range of its file")
        let distance = sequence - sequences.lowerBound
        var shared = isRepeat ? subject.count : 0
        let order = file.rowCount == 0 ? -1 : pages[0].subject.compare(to: subject, shared: &shared)
        precondition(order < 0 || order == 0 && distance > pages[0].distance, "rows are not sorted")
        if pages[0].isFull(pageSize: file.pageSize) {
            close(level: 0)
            // The shortest key between the two leaves keeps the directory small.
            pages[0].key = (Array(subject.prefix(shared + 1)), order == 0 ? distance : 0)
        }
        pages[0].add(subject, shared: shared, distance: distance, length: UInt64(length))
        file.rowCount += 1
        if order != 0 { file.subjectCount += 1 }
    }

    /// Closes all pages, and records the root in ``file``.
    mutating func finish() {
        guard file.rowCount > 0 else { return }
        var level = 0
        while level < pages.count - 1 {
            close(level: level)
            level += 1
        }
        file.root = emit(level: level)
        file.height = pages.count
    }

    /// Returns the pages that were closed since the last call, and their offset in the file.
    mutating func takeOutput() -> (bytes: [UInt8], offset: Int) {
        defer {
            outputOffset += output.count
            output = []
        }
        return (output, outputOffset)
    }

    /// Emits a page, and lists it in its parent.
    private mutating func close(level: Int) {
        let place = emit(level: level)
        let key = pages[level].key
        let parent = level + 1
        if parent == pages.count { pages.append(PageBuilder()) }
        // Decoding a page costs more than reading it from the kernel's cache. Small directories
        // still reach 256 MiB of leaves in three levels.
        if pages[parent].isFull(pageSize: max(16, file.pageSize / 4)) {
            close(level: parent)
            pages[parent].key = key
        }
        key.subject.withUnsafeBytes {
            var shared = 0
            _ = pages[parent].subject.compare(to: $0, shared: &shared)
            pages[parent].add(
                $0,
                shared: shared,
                distance: key.distance,
                length: UInt64(place.count)
            )
        }
        pages[parent].append(UInt64(place.lowerBound))
    }

    private mutating func emit(level: Int) -> Range<Int> {
        let start = output.count
        output.appendInteger(UInt32(0))
        output.append(contentsOf: pages[level].entries)
        pages[level].entries.removeAll(keepingCapacity: true)
        let checksum = file.checksum(ofPage: output[start...], at: outputOffset + start)
        output.setInteger(checksum, at: start)
        return outputOffset + start..<outputOffset + output.count
    }
}

/// An unfinished page, in which a sequence is its distance from the file's first sequence.
private struct PageBuilder {
    var entries: [UInt8] = []
    /// The key under which the parent will list the page.
    var key: (subject: [UInt8], distance: UInt64) = ([], 0)
    /// The subject of the last entry, even if that was in the previous page.
    private(set) var subject = SubjectBuffer()
    private(set) var distance: UInt64 = 0
    private var firstEntrySize = 0

    /// Whether the next entry belongs in a new page.
    ///
    /// The first entry is not compressed, and takes at most half of a full page. Long subjects
    /// therefore get long pages, and a full directory has at least two children.
    func isFull(pageSize: Int) -> Bool {
        entries.count >= firstEntrySize + max(pageSize, firstEntrySize)
    }

    /// Adds an entry whose subject has `shared` leading bytes in common with ``subject``.
    mutating func add(_ next: UnsafeRawBufferPointer, shared: Int, distance: UInt64, length: UInt64)
    {
        let isFirst = entries.isEmpty
        if shared == next.count, !isFirst {
            append(0)
            append(distance - self.distance)
        } else {
            let kept = isFirst ? 0 : shared
            append(UInt64(kept + 1))
            append(UInt64(next.count - kept))
            entries.append(contentsOf: UnsafeRawBufferPointer(rebasing: next[kept...]))
            append(distance)
            subject.replace(from: shared, with: next[shared...])
        }
        append(length)
        self.distance = distance
        if isFirst { firstEntrySize = entries.count }
    }

    @inline(__always)
    mutating func append(_ number: UInt64) {
        var rest = number
        while rest >= 0x80 {
            entries.append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        entries.append(UInt8(truncatingIfNeeded: rest))
    }
}
