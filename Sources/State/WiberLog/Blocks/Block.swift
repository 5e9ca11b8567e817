import WiberBase

/// A block of a compressed segment file, which holds one range of the uncompressed file.
///
/// The range is stored as it is if compression gains too little.
///
///     byte  size  field
///     0     4     magic         "WZB1"
///     4     4     checksum      CRC-32C of bytes 8 ..< 32
///     8     8     start         of the range, in the uncompressed file
///     16    4     length        of the range: 1 ... lengthMax
///     20    4     storedLength  of the data; equal to length if it is not compressed
///     24    4     storedChecksum  CRC-32C of the data
///     28    4     zeros
///     32    …     data          a zstd frame, or the uncompressed bytes
struct Block: Equatable, Sendable {
    static let magic: UInt32 = 0x3142_5A57
    static let headerLength = 32
    static let lengthMax = 1 << 20

    /// The block's range in the uncompressed file.
    var start: Int
    var length: Int
    /// The offset of the block's header in the compressed file.
    var offset: Int
    var storedLength: Int

    var end: Int { start + length }
    /// The offset of the next block.
    var next: Int { offset + Self.headerLength + storedLength }

    /// Encodes a block, compressed if `mayCompress` is set and that saves at least an eighth.
    static func encode(
        _ bytes: UnsafeRawBufferPointer,
        start: Int,
        mayCompress: Bool
    ) -> [UInt8] {
        let capacity = bytes.count - bytes.count / 8
        let frame = mayCompress ? Zstd.compress(bytes, room: capacity) : nil
        let storedLength = frame?.count ?? bytes.count
        var block: [UInt8] = []
        block.reserveCapacity(headerLength + storedLength)
        block.appendInteger(magic)
        block.appendInteger(UInt32(0))
        block.appendInteger(UInt64(start))
        block.appendInteger(UInt32(bytes.count))
        block.appendInteger(UInt32(storedLength))
        block.appendInteger(frame.map { CRC32C.checksum($0) } ?? CRC32C.checksum(bytes))
        block.appendInteger(UInt32(0))
        block.setInteger(CRC32C.checksum(block, in: 8..<headerLength), at: 4)
        if let frame { block += frame } else { block.append(contentsOf: bytes) }
        return block
    }

    /// Decodes a header, and returns it with the expected checksum of the stored bytes.
    static func decode(
        _ bytes: UnsafeRawBufferPointer,
        at offset: Int
    ) throws(CodecError) -> (block: Block, checksum: UInt32) {
        var reader = ByteReader(bytes)
        let magic = try reader.integer(UInt32.self)
        guard magic == Self.magic else { throw .invalid(field: "magic", value: UInt64(magic)) }
        let checksum = try reader.integer(UInt32.self)
        var covered = ByteReader(bytes, at: 8)
        guard CRC32C.checksum(try covered.slice(headerLength - 8)) == checksum else {
            throw .checksumMismatch(field: "block header")
        }
        let start = try reader.integer(UInt64.self)
        let length = try reader.integer(UInt32.self)
        let storedLength = try reader.integer(UInt32.self)
        let storedChecksum = try reader.integer(UInt32.self)
        guard start < UInt64(Int.max / 2), length > 0, length <= lengthMax, storedLength > 0,
            storedLength <= length
        else { throw .invalid(field: "block length", value: UInt64(length)) }
        let block = Block(
            start: Int(start),
            length: Int(length),
            offset: offset,
            storedLength: Int(storedLength)
        )
        return (block, storedChecksum)
    }

    /// Verifies the encoded block and appends its uncompressed contents to `plain`.
    func append(_ bytes: UnsafeRawBufferPointer, to plain: inout [UInt8]) throws(CodecError) {
        let (found, checksum) = try Self.decode(bytes, at: offset)
        guard found == self else { throw .invalid(field: "block", value: UInt64(found.start)) }
        var reader = ByteReader(bytes, at: Self.headerLength)
        let stored = try reader.slice(storedLength)
        guard CRC32C.checksum(stored) == checksum else {
            throw .checksumMismatch(field: "block")
        }
        if storedLength == length {
            plain.append(contentsOf: stored)
        } else if !Zstd.expand(stored, count: length, into: &plain) {
            throw .invalid(field: "zstd frame", value: UInt64(start))
        }
    }
}
