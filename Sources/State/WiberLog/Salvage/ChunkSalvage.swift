import WiberBase

/// Finds the chunks in a file that may be damaged anywhere.
struct ChunkSalvage {
    private static let step = 4_096
    private var file: SegmentFile
    private let spacing: ChunkSpacing

    init(_ reader: SegmentReader) {
        file = reader.file
        spacing = reader.spacing
    }

    /// Visits the chunks of a segment in order, without relying on its header or footer.
    mutating func forEachChunk(
        of group: GroupID,
        from first: LogIndex,
        _ visit: (Chunk) throws -> Void
    ) throws {
        var expected = first
        var offset = 0
        var lastEnd = 0
        while offset + ChunkHeader.size <= file.size {
            // The skipped bytes limit how many entries can be missing. This rejects a chunk that is
            // only the payload of a damaged message, or that a misdirected write has left.
            let missingMax = UInt64((offset - lastEnd) / ChunkHeader.size)
            guard let (chunk, length) = try chunk(at: offset), chunk.header.group == group,
                chunk.header.index >= expected,
                chunk.header.index.rawValue - expected.rawValue <= missingMax
            else {
                offset = try nextMagic(from: offset + 1)
                continue
            }
            try visit(chunk)
            expected = chunk.header.index.next
            offset += length
            lastEnd = offset
        }
    }

    /// The chunk at `offset` without its damaged messages, and the bytes that it takes in the file.
    ///
    /// - Returns: `nil` if the chunk's header or table is damaged.
    mutating func chunk(at offset: Int) throws(LogError) -> (chunk: Chunk, length: Int)? {
        let claimed = try read(at: offset, count: ChunkHeader.size).withUnsafeBytes {
            raw -> ChunkHeader? in
            var reader = ByteReader(raw)
            return try? ChunkHeader.decode(&reader)
        }
        guard let claimed else { return nil }
        let bytes = try read(at: offset, count: Int(claimed.storedLength))
        if let chunk = try? Chunk.decode(whole: bytes) {
            return (chunk, spacing.length(chunk.header))
        }
        return bytes.withUnsafeBytes { raw -> (chunk: Chunk, length: Int)? in
            guard let header = try? Chunk.verifyIdentity(raw),
                let chunk = Self.intactPart(of: raw, header)
            else { return nil }
            return (chunk, spacing.length(header))
        }
    }

    /// Each message has a checksum of its own, so the damaged ones can be left out as if erased.
    private static func intactPart(of raw: UnsafeRawBufferPointer, _ header: ChunkHeader) -> Chunk?
    {
        guard var bytes = (try? Chunk.decodeWithoutBodies(raw))?.bytes else { return nil }
        var offset = header.bodiesOffset
        for index in 0..<header.rowCount {
            let row = ChunkHeader.size + index * ChunkHeader.rowSize
            let length = raw.loadUnaligned(fromByteOffset: row, as: UInt32.self).littleEndian
            let checksum = raw.loadUnaligned(fromByteOffset: row + 8, as: UInt32.self).littleEndian
            if length & ChunkHeader.erasedRow != 0 { continue }
            guard offset + Int(length) <= raw.count else { break }
            let body = UnsafeRawBufferPointer(rebasing: raw[offset..<offset + Int(length)])
            offset += Int(length)
            guard CRC32C.checksum(body) == checksum else { continue }
            bytes.setInteger(length, at: row)
            bytes.append(contentsOf: body)
        }
        bytes.setInteger(UInt32(bytes.count), at: 12)  // The header's length field.
        return try? Chunk.decode(whole: bytes)
    }

    /// The next offset at which "WCH1" or "WCE1" may begin, or the end of the file.
    private mutating func nextMagic(from start: Int) throws(LogError) -> Int {
        for offset in stride(from: start, to: file.size, by: Self.step) {
            let bytes = try read(at: offset, count: Self.step + 3)
            for position in 0..<max(0, bytes.count - 3)
            where bytes[position] == UInt8(ascii: "W") && bytes[position + 1] == UInt8(ascii: "C")
                && bytes[position + 3] == UInt8(ascii: "1")
            {
                return offset + position
            }
        }
        return file.size
    }

    /// Reads bytes; the damaged blocks of a compressed file read as zeros.
    private mutating func read(at offset: Int, count: Int) throws(LogError) -> [UInt8] {
        if let bytes = try load(at: offset, count: count) { return bytes }
        var bytes: [UInt8] = []
        let end = min(offset + count, file.size)
        for start in stride(from: offset, to: end, by: Self.step) {
            let length = min(Self.step, end - start)
            bytes += try load(at: start, count: length) ?? [UInt8](repeating: 0, count: length)
        }
        return bytes
    }

    private mutating func load(at offset: Int, count: Int) throws(LogError) -> [UInt8]? {
        do throws(LogError) {
            let range = try file.load(at: offset, count: count)
            return Array(file.buffer[range])
        } catch {
            guard case .damaged = error else { throw error }
            return nil
        }
    }
}
