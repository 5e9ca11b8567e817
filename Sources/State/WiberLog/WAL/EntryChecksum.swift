import WiberBase

/// The CRC-32C of a whole chunk, which its row in the WAL has.
///
/// The chunk's table has the checksum of each body, so large bodies are not read again. A CRC is
/// linear: that of `A` followed by `B` is `crc(A) · x^(8 · B.count) + crc(B)`, modulo its polynomial.
enum EntryChecksum {
    /// The average size of the bodies from which combining is cheaper than reading, in bytes.
    private static let bodyLengthMin: Int = 16 << 10
    /// The reflected Castagnoli polynomial (RFC 3720 B.4).
    private static let polynomial: UInt32 = 0x82f6_3b78
    /// The polynomial 1, whose coefficients are reflected too.
    private static let one: UInt32 = 1 << 31
    /// The factor for 2ⁿ bytes, by `n`.
    private static let factors: [UInt32] = Array(
        sequence(first: one >> 8) { multiply($0, $0) }.prefix(32)
    )

    /// Returns the checksum of a chunk that was verified, or was built by this process.
    static func of(_ chunk: Chunk) -> UInt32 {
        let rowCount: Int = chunk.header.rowCount
        guard rowCount > 0, chunk.bytes.count >= rowCount * bodyLengthMin,
            chunk.header.erasedCount == 0
        else { return CRC32C.checksum(chunk.bytes) }
        var checksum: UInt32 = CRC32C.checksum(chunk.bytes, in: 0..<chunk.header.bodiesOffset)
        var last: (length: UInt32, factor: UInt32) = (0, one)
        chunk.bytes.withUnsafeBytes { bytes in
            func field(at offset: Int) -> UInt32 {
                bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self).littleEndian
            }
            for rowIndex in 0..<rowCount {
                let row: Int = ChunkHeader.size + rowIndex * ChunkHeader.rowSize
                let length: UInt32 = field(at: row)
                if length != last.length { last = (length, factor(for: length)) }
                checksum = multiply(checksum, last.factor) ^ field(at: row + 8)
            }
        }
        return checksum
    }

    /// Returns the factor by which `length` further bytes multiply a checksum.
    private static func factor(for length: UInt32) -> UInt32 {
        var product: UInt32 = one
        for bit in 0..<32 where length >> bit & 1 == 1 { product = multiply(product, factors[bit]) }
        return product
    }

    private static func multiply(_ left: UInt32, _ right: UInt32) -> UInt32 {
        var (product, shifted): (UInt32, UInt32) = (0, right)
        for bit in (0..<32).reversed() {
            product ^= shifted &* (left >> bit & 1)
            shifted = (shifted >> 1) ^ (polynomial &* (shifted & 1))
        }
        return product
    }
}
