/// Erasure of the bodies of deleted messages.
///
/// The header and table remain, so the checksum still verifies and the chunk is still the same log
/// entry. The table marks the rows of erased bodies, and the stored `length` excludes those bodies.
extension Chunk {
    /// Returns the chunk without the bodies of the messages for which `isGone` is true.
    ///
    /// - Returns: `nil` if there is no such body left to erase.
    public func erasing(_ isGone: (Sequence) -> Bool) -> Chunk? {
        guard header.erasedCount < header.rowCount else { return nil }
        let (original, relocation) = (header, Relocation(self))
        var erased = Array(bytes[..<original.bodiesOffset])
        var count = original.erasedCount
        bytes.withUnsafeBytes { raw in
            var offset = original.bodiesOffset
            for rowIndex in 0..<original.rowCount {
                let at = ChunkHeader.size + rowIndex * ChunkHeader.rowSize
                let length = raw.loadUnaligned(fromByteOffset: at, as: UInt32.self).littleEndian
                if length & ChunkHeader.erasedRow != 0 { continue }
                let end = offset + Int(length)
                let sequence =
                    relocation?.sequence(ofRow: rowIndex)
                    ?? Sequence(original.baseSequence.rawValue &+ UInt64(rowIndex))
                if isGone(sequence) {
                    erased.setInteger(length | ChunkHeader.erasedRow, at: at)
                    count += 1
                } else {
                    erased.append(contentsOf: raw[offset..<end])
                }
                offset = end
            }
        }
        guard count > original.erasedCount else { return nil }
        return Chunk(original, erased: erased, count: count)
    }

    /// Decodes a chunk as if all its bodies were erased.
    ///
    /// `bytes` only needs to reach ``ChunkHeader/checkedLength``.
    ///
    /// - Throws: ``CodecError`` if the header, table or removals are invalid.
    public static func decodeWithoutBodies(
        _ bytes: UnsafeRawBufferPointer
    ) throws(CodecError) -> Chunk {
        let header = try verifyIdentity(bytes)
        _ = try removals(in: bytes, header)
        try Relocation.verify(bytes, header)
        var erased = [UInt8](bytes[..<header.checkedLength])
        guard header.rowCount > 0 else { return Chunk(header: header, bytes: erased) }
        for at in stride(from: ChunkHeader.size, to: header.removalsOffset, by: ChunkHeader.rowSize)
        {
            let length = bytes.loadUnaligned(fromByteOffset: at, as: UInt32.self).littleEndian
            erased.setInteger(length | ChunkHeader.erasedRow, at: at)
        }
        return Chunk(header, erased: erased, count: UInt32(header.rowCount))
    }

    /// Creates a chunk from bytes with `count` erased rows, and updates their header to match.
    private convenience init(_ original: ChunkHeader, erased: consuming [UInt8], count: UInt32) {
        var header = original
        header.isErased = true
        header.erasedCount = count
        header.storedLength = UInt32(erased.count)
        erased.setInteger(ChunkHeader.erasedMagic, at: 0)
        erased.setInteger(header.storedLength, at: 12)
        self.init(header: header, bytes: erased)
    }

    /// Verifies the header and table of a chunk with erased bodies against its original checksum.
    static func verifyErased(
        _ bytes: UnsafeRawBufferPointer,
        at offset: Int,
        _ header: ChunkHeader
    ) throws(CodecError) -> ChunkHeader {
        var header = header
        var reader = ByteReader(bytes, at: offset)
        var original = [UInt8](try reader.slice(header.bodiesOffset))
        var table = ByteReader(bytes, at: offset)
        _ = try table.advance(ChunkHeader.size)
        var length = header.bodiesOffset
        var storedLength = header.bodiesOffset
        for rowIndex in 0..<header.rowCount {
            let row = try table.integer(UInt32.self)
            _ = try table.advance(ChunkHeader.rowSize - 4)
            let bodyLength = row & ~ChunkHeader.erasedRow
            length += Int(bodyLength)
            if row == bodyLength {
                storedLength += Int(bodyLength)
            } else {
                original.setInteger(
                    bodyLength,
                    at: ChunkHeader.size + rowIndex * ChunkHeader.rowSize
                )
                header.erasedCount += 1
            }
        }
        guard length <= ChunkHeader.lengthMax, storedLength == Int(header.storedLength),
            header.erasedCount > 0
        else { throw .invalid(field: "length", value: UInt64(header.storedLength)) }
        header.length = UInt32(length)
        original.setInteger(ChunkHeader.magic, at: 0)
        original.setInteger(header.length, at: 12)
        guard CRC32C.checksum(original, in: 8..<original.count) == header.checksum else {
            throw .checksumMismatch(field: "chunk \(header.id) of group \(header.group)")
        }
        return header
    }
}
