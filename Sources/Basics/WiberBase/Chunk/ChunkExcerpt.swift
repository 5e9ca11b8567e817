/// The part of a stored chunk that is read for one of its messages.
///
/// The bodies are divided into windows by the offset at which each starts. An excerpt has one
/// window, and becomes a chunk in which all other bodies count as erased.
public struct ChunkExcerpt {
    /// The window's bodies, as offsets from the start of the stored chunk.
    public let bodies: Range<Int>
    /// The header and table, with the rows outside the window marked as erased.
    private var table: [UInt8]

    /// Selects the window of `windowLength` bytes in which the body of `sequence` starts.
    ///
    /// - Precondition: `checked` has the verified header and table of a chunk with messages.
    public init(
        _ checked: UnsafeRawBufferPointer,
        _ header: ChunkHeader,
        around sequence: Sequence,
        windowLength: Int
    ) {
        func forEachBody(_ visit: (_ row: Int, _ field: UInt32, _ offset: Int) -> Void) {
            var offset = 0
            for row in 0..<Int(header.count) {
                let at = ChunkHeader.size + row * ChunkHeader.rowSize
                let length = checked.loadUnaligned(fromByteOffset: at, as: UInt32.self).littleEndian
                guard length & ChunkHeader.erasedRow == 0 else { continue }
                visit(row, length, offset)
                offset += Int(length)
            }
        }
        let target = max(sequence, header.baseSequence).rawValue - header.baseSequence.rawValue
        var start = 0
        forEachBody { row, _, offset in if row <= target { start = offset } }
        start -= start % windowLength
        var table = [UInt8](checked[..<header.bodiesOffset])
        var (first, length) = (Int?.none, 0)
        forEachBody { row, field, offset in
            guard offset < start || offset >= start + windowLength else {
                (first, length) = (first ?? offset, length + Int(field))
                return
            }
            let at = ChunkHeader.size + row * ChunkHeader.rowSize
            table.setInteger(field | ChunkHeader.erasedRow, at: at)
        }
        if header.bodiesOffset + length < Int(header.storedLength) {
            table.setInteger(ChunkHeader.erasedMagic, at: 0)
            table.setInteger(UInt32(header.bodiesOffset + length), at: 12)
        }
        self.table = table
        let offset = header.bodiesOffset + (first ?? 0)
        bodies = offset..<offset + length
    }

    /// Verifies the bytes that were read from ``bodies``, and returns the chunk that has only those.
    public func chunk(with bodies: UnsafeRawBufferPointer) throws(CodecError) -> Chunk {
        try Chunk.decode(whole: table + bodies)
    }
}
