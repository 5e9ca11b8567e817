import WiberBase

/// Reads `msgs/index.db`, which says which records of the blocks are deleted.
///
/// The file starts with the byte 11 and a version from 1 to 4. Numbers are varints.
///
///     stream    messages, bytes, first sequence, its time, last sequence, its time
///     subjects  count; for each: length, bytes, messages, first block, and the last block
///               unless there is one message and the version is below 4
///     blocks    count; for each: number, bytes, first sequence, its time, last sequence, its time,
///               deleted messages, one more number from version 2 and another from version 3 on,
///               and a set if any message is deleted
///     end       number of the last block, that block's last 8 bytes, checksum (8 bytes)
///
/// A set has the bytes 22 and 2, a u32 count of pages and a u32 size. A page is a u64 first sequence,
/// 2,048 bits and a u16. These integers are little-endian.
struct StoreIndex {
    private static let invalid = SnapshotError.corrupt("index.db is invalid")

    /// The sequences that are in no block, or that their block lists as deleted.
    private(set) var deleted = DeletedSet()
    /// The stream's last sequence.
    private(set) var last: UInt64 = 0
    /// The end of the messages that the index describes; `nil` until the file is read.
    private(set) var end: StoreReader.BlockEnd?

    private var version: UInt8?
    private var subjectCount: UInt64 = 0
    private var blockCount: UInt64?
    private var pageCount: UInt32 = 0
    /// The sequence after the last block so far.
    private var next: UInt64 = 0

    /// Reads one item, and changes nothing if it is incomplete.
    mutating func read(_ reader: inout ByteReader) throws(SnapshotError) {
        guard let version else { return try readStream(&reader) }
        if subjectCount > 0 {
            try skipSubject(&reader, version: version)
            subjectCount -= 1
        } else if pageCount > 0 {
            try readPage(&reader)
            pageCount -= 1
        } else if let count = blockCount, count > 0 {
            try readBlock(&reader, version: version)
            blockCount = count - 1
        } else if blockCount == nil {
            blockCount = try reader.varint()
        } else {
            let end = StoreReader.BlockEnd(
                number: try reader.varint(),
                checksum: try reader.fixed(UInt64.self)
            )
            _ = try reader.take(8)
            try deleted.append(from: next, to: .max)
            self.end = end
        }
    }

    private mutating func readStream(_ reader: inout ByteReader) throws(SnapshotError) {
        let (magic, version) = (try reader.fixed(UInt8.self), try reader.fixed(UInt8.self))
        guard magic == 11, (1...4).contains(version) else { throw Self.invalid }
        let numbers = try Self.numbers(7, &reader)
        (self.version, last, subjectCount) = (version, numbers[4], numbers[6])
    }

    private func skipSubject(_ reader: inout ByteReader, version: UInt8) throws(SnapshotError) {
        let length = try reader.varint()
        guard length <= UInt16.max else { throw Self.invalid }
        guard length > 0 else { return }
        _ = try reader.take(Int(length))
        let messages = try reader.varint()
        _ = try reader.varint()
        if messages > 1 || version >= 4 { _ = try reader.varint() }
    }

    private mutating func readBlock(
        _ reader: inout ByteReader,
        version: UInt8
    ) throws(SnapshotError) {
        let numbers = try Self.numbers(6 + min(Int(version), 3), &reader)
        let (first, last) = (numbers[2], numbers[4])
        guard last < .max else { throw Self.invalid }
        if numbers[6] > 0 {
            guard try reader.take(2).elementsEqual([22, 2]) else { throw Self.invalid }
            let count = try reader.fixed(UInt32.self)
            _ = try reader.take(4)
            pageCount = count
        }
        guard first > 0, first <= last else { return }  // The block has no messages.
        try deleted.append(from: next, to: first)
        next = max(next, last + 1)
    }

    private mutating func readPage(_ reader: inout ByteReader) throws(SnapshotError) {
        let start = try reader.fixed(UInt64.self)
        var words = ByteReader(try reader.take(Int(DeletedSet.pageSize) / 8 + 2))
        guard start.isMultiple(of: DeletedSet.pageSize) else { throw Self.invalid }
        for offset in stride(from: 0, to: DeletedSet.pageSize, by: 64) {
            try deleted.insert(try words.fixed(UInt64.self), from: start + offset)
        }
    }

    private static func numbers(
        _ count: Int,
        _ reader: inout ByteReader
    ) throws(SnapshotError) -> [UInt64] {
        var numbers: [UInt64] = []
        for _ in 0..<count { numbers.append(try reader.varint()) }
        return numbers
    }
}
