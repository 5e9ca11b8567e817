import WiberBase
import WiberLog
import WiberSubject

/// A position among the rows of one file, which only moves forward.
///
/// Its rows ascend strictly and are in the file's range, whatever bytes the file has.
struct FileCursor {
    private let file: IndexFile
    private let disk: any Disk
    /// The directories from the root down, each at the child after the one that the cursor is in.
    private var directories: [PageReader] = []
    /// The current row, unless the reader is at its end, which is then the end of the file.
    private(set) var leaf = PageReader()
    private(set) var bytesRead = 0

    /// Creates a cursor at the start of the leaf in which a key is, or would be.
    init(
        _ file: IndexFile,
        near subject: SubjectBuffer = SubjectBuffer(),
        _ sequence: UInt64 = 0,
        on disk: any Disk
    ) throws(IndexDamage) {
        self.file = file
        self.disk = disk
        guard file.height > 0 else { return }
        directories.reserveCapacity(file.height - 1)
        leaf = try descend(from: file.root, to: subject, sequence)
    }

    var row: MessageIndex.Row {
        MessageIndex.Row(sequence: Sequence(rawValue: leaf.sequence), length: leaf.length)
    }

    /// Moves to the first row at or after a key, without reading the leaves in between.
    mutating func seek(_ subject: SubjectBuffer, _ sequence: UInt64) throws(IndexDamage) {
        var matched = 0
        while !leaf.isAtEnd, leaf.compare(to: subject, sequence, matched: &matched) < 0 {
            guard leaf.advance() else { throw file.damage }
            if leaf.isAtEnd { try leaveLeaf(for: subject, sequence) }
        }
    }

    /// Moves to the next row, but skips the current subject's rows before `sequence`.
    mutating func advance(skippingTo sequence: UInt64 = 0) throws(IndexDamage) {
        repeat {
            guard leaf.advance() else { throw file.damage }
            if leaf.isAtEnd { try leaveLeaf(for: leaf.subject, sequence) }
        } while !leaf.isAtEnd && !leaf.isNewSubject && leaf.sequence < sequence
    }

    /// Moves to the start of a key's leaf if that comes later, and otherwise to the next leaf.
    private mutating func leaveLeaf(
        for subject: SubjectBuffer,
        _ sequence: UInt64
    ) throws(IndexDamage) {
        let highest = directories.firstIndex {
            var matched = 0
            return !$0.isAtEnd && $0.compare(to: subject, sequence, matched: &matched) <= 0
        }
        guard let level = highest ?? directories.lastIndex(where: { !$0.isAtEnd }) else { return }
        directories.removeSubrange((level + 1)...)
        guard let child = directories[level].takeChild(for: subject, sequence) else {
            throw file.damage
        }
        var next = try descend(from: child, to: subject, sequence)
        let order = leaf.subject.compare(to: next.subject)
        guard order < 0 || order == 0 && leaf.sequence < next.sequence else { throw file.damage }
        next.isNewSubject = order != 0
        leaf = next
    }

    private mutating func descend(
        from start: Range<Int>,
        to subject: SubjectBuffer,
        _ sequence: UInt64
    ) throws(IndexDamage) -> PageReader {
        var place = start
        while true {
            let isDirectory = directories.count < file.height - 1
            var page = try PageReader(place, isDirectory: isDirectory, of: file, on: disk)
            bytesRead += place.count
            guard isDirectory else { return page }
            guard let child = page.takeChild(for: subject, sequence) else { throw file.damage }
            directories.append(page)
            place = child
        }
    }
}

extension PageReader {
    /// Passes the current child and all further ones up to a key, and returns the last of them.
    ///
    /// - Returns: `nil` if an entry is invalid.
    fileprivate mutating func takeChild(for target: SubjectBuffer, _ wanted: UInt64) -> Range<Int>?
    {
        var matched = 0
        while true {
            let place = child
            guard advance() else { return nil }
            if isAtEnd || compare(to: target, wanted, matched: &matched) > 0 { return place }
        }
    }
}
