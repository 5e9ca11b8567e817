import WiberBase

/// A small record that is stored twice, in two pages, so that one bad write never loses it
/// (docs/design/write-ahead-log.md#hard-state).
///
/// All slots share this layout, with little-endian integers.
///
///     byte  size  field
///     0     4     magic
///     4     4     checksum    CRC-32C of the slot from byte 8 to its end
///     8     8     generation  counts the changes of this record, from 1
///     16    …     fields, then zeros up to recordSize
///
/// The file consists of pairs of 4 KiB pages. Page 2k holds the first copies of `4096 / recordSize`
/// records, and page 2k + 1 their second copies.
protocol TwoCopyRecord: Equatable, Sendable {
    static var magic: UInt32 { get }
    /// The size of one copy in bytes, which must divide 4096.
    static var recordSize: Int { get }
    var generation: UInt64 { get set }
    func encodeFields(into bytes: inout [UInt8])
    static func decodeFields(
        _ reader: inout ByteReader,
        generation: UInt64
    ) throws(CodecError) -> Self
}

enum RecordCopy: Int, CaseIterable {
    case first = 0
    case second = 1
}

extension TwoCopyRecord {
    static var pageSize: Int { 4_096 }

    /// The file offset of a copy of record `number`.
    static func offset(of number: Int, _ copy: RecordCopy) -> Int {
        let perPage = pageSize / recordSize
        return (number / perPage * 2 + copy.rawValue) * pageSize + number % perPage * recordSize
    }

    /// The maximum number of records in a file of `size` bytes.
    static func capacity(ofFile size: Int) -> Int {
        let pages = (size + pageSize - 1) / pageSize
        return (pages + 1) / 2 * (pageSize / recordSize)
    }

    /// Encodes the slot with its checksum and padding.
    func encode() -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(Self.recordSize)
        bytes.appendInteger(Self.magic)
        bytes.appendInteger(UInt32(0))
        bytes.appendInteger(generation)
        encodeFields(into: &bytes)
        invariant(bytes.count <= Self.recordSize, "a slot of \(bytes.count) bytes")
        bytes.append(contentsOf: repeatElement(0, count: Self.recordSize - bytes.count))
        bytes.setInteger(CRC32C.checksum(bytes, in: 8..<bytes.count), at: 4)
        return bytes
    }

    /// Verifies and decodes a slot.
    static func decode(_ slot: UnsafeRawBufferPointer) throws(CodecError) -> Self {
        var reader = ByteReader(slot)
        let found = try reader.integer(UInt32.self)
        guard found == magic else { throw .invalid(field: "magic", value: UInt64(found)) }
        let checksum = try reader.integer(UInt32.self)
        var covered = ByteReader(slot, at: 8)
        guard slot.count >= recordSize,
            CRC32C.checksum(try covered.slice(recordSize - 8)) == checksum
        else { throw .checksumMismatch(field: "slot") }
        let generation = try reader.integer(UInt64.self)
        return try decodeFields(&reader, generation: generation)
    }
}
