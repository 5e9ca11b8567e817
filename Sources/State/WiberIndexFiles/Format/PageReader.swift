import WiberBase
import WiberLog

/// Decodes the entries of one page of an index file's tree, in order.
///
/// A page is a checksum of 4 bytes and at least one entry. Entries are sorted by their key, which
/// is a subject and a sequence. All numbers in them are unsigned LEB128.
///
///     key of a new subject     1 + bytes shared with the previous subject, number of further
///                              bytes, those bytes, sequence - first sequence of the file
///     key of the same subject  0, sequence - previous sequence
///     entry of a leaf          key, length of the message
///     entry of a directory     key, length of the child page, offset of the child page
///
/// The key of a child is at most its first row, and is after all rows of the children before it.
struct PageReader {
    /// More than the longest page, which has three subjects of 64 KiB.
    private static let lengthMax = 1 << 20

    private var bytes: [UInt8] = []
    private var position = IndexFile.checksumSize
    private var sequences: Range<UInt64> = 0..<0
    private var isDirectory = false
    private var childOffset = 0
    /// The number of bytes that the subject shares with that of the previous entry.
    private var shared = 0
    private(set) var subject = SubjectBuffer()
    private(set) var sequence: UInt64 = 0
    private(set) var length: UInt32 = 0
    /// Whether the previous entry has another subject.
    var isNewSubject = true
    /// Whether the reader has passed the last entry, whose key it then still has.
    private(set) var isAtEnd = true

    /// Creates a reader without entries.
    init() {}

    /// Reads and checks a page, and decodes its first entry.
    init(
        _ place: Range<Int>,
        isDirectory: Bool,
        of file: IndexFile,
        on disk: any Disk
    ) throws(IndexDamage) {
        guard place.count <= Self.lengthMax else { throw file.damage }
        bytes = try file.read(place, on: disk)
        try file.check(page: bytes[...], at: place.lowerBound)
        sequences = file.range.lowerBound.rawValue..<file.range.upperBound.rawValue
        self.isDirectory = isDirectory
        guard advance() else { throw file.damage }
    }

    /// The place of the page to which a directory's entry points.
    var child: Range<Int> { childOffset..<childOffset + Int(length) }

    /// Moves to the next entry or to the end, and returns `false` if the entry is invalid.
    mutating func advance() -> Bool {
        isAtEnd = position >= bytes.count
        guard !isAtEnd else { return true }
        let isFirst = position == IndexFile.checksumSize
        guard let tag = number() else { return false }
        isNewSubject = tag != 0
        shared = subject.count
        guard isNewSubject ? readSubject(sharing: tag - 1, isFirst: isFirst) : !isFirst else {
            return false
        }
        let base = isNewSubject ? sequences.lowerBound : sequence
        guard let distance = number(), distance < sequences.upperBound - base,
            isNewSubject || distance > 0, let size = number(), size <= UInt32.max
        else { return false }
        sequence = base + distance
        length = UInt32(size)
        guard isDirectory else { return true }
        guard let offset = number(), offset < 1 << 48 else { return false }
        childOffset = Int(offset)
        return true
    }

    /// Compares the entry's key with a target, like ``SubjectBuffer/compare(to:shared:)``.
    ///
    /// `matched` is 0, or comes from comparing the previous entry with the same target.
    @inline(__always)
    func compare(to target: SubjectBuffer, _ wanted: UInt64, matched: inout Int) -> Int {
        matched = min(matched, shared)
        let order = target.withBytes { subject.compare(to: $0, shared: &matched) }
        guard order == 0, sequence != wanted else { return order }
        return sequence < wanted ? -1 : 1
    }

    @inline(__always)
    private mutating func readSubject(sharing kept: UInt64, isFirst: Bool) -> Bool {
        guard kept <= subject.count, let count = number(), count <= bytes.count - position else {
            return false
        }
        shared = Int(kept)
        let isLater = count > 0 && (shared == subject.count || bytes[position] > subject[shared])
        guard isFirst || isLater else { return false }
        let suffix = position..<position + Int(count)
        bytes.withUnsafeBytes { subject.replace(from: shared, with: $0[suffix]) }
        position = suffix.upperBound
        return true
    }

    @inline(__always)
    private mutating func number() -> UInt64? {
        var value: UInt64 = 0
        var shift: UInt64 = 0
        while position < bytes.count, shift < 64 {
            let byte = bytes[position]
            position += 1
            value |= UInt64(byte & 0x7f) &<< shift
            if byte < 0x80 { return value }
            shift += 7
        }
        return nil
    }
}
