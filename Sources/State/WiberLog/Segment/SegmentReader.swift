import WiberBase

/// Reads headers and chunks of one segment file and verifies them.
struct SegmentReader {
    private(set) var file: SegmentFile
    let path: String
    let spacing: ChunkSpacing
    /// The uncompressed size of the file.
    var size: Int { file.size }
    /// The size of the file on disk.
    var storedSize: Int { file.storedSize }

    init(_ disk: any Disk, _ path: String, size: Int) {
        file = SegmentFile(disk, path, size: size)
        self.path = path
        spacing = SegmentName(path: path).map { $0.generation > 0 } ?? false ? .asStored : .asMade
    }

    mutating func header() throws(LogError) -> SegmentHeader {
        let fixed = try load(at: 0, count: SegmentHeader.fixedLength)
        let length = try verified(at: 0, fixed) { bytes throws(CodecError) in
            try SegmentHeader.claimedLength(bytes)
        }
        let range = try load(at: 0, count: length)
        return try verified(at: 0, range) { bytes throws(CodecError) in
            try SegmentHeader.decode(bytes)
        }
    }

    /// The trailer, or `nil` if the file does not end with an intact one.
    ///
    /// - Throws: ``LogError/disk(_:)`` after an I/O error in a compressed file.
    mutating func trailer() throws(LogError) -> SegmentTrailer? {
        if let failure = file.blocks?.failure { throw .disk(failure) }
        guard size >= SegmentTrailer.size else { return nil }
        let offset = size - SegmentTrailer.size
        var range = 0..<0
        do throws(LogError) {
            range = try load(at: offset, count: SegmentTrailer.size)
        } catch {
            // Only the trailer of an uncompressed file can be rebuilt after an I/O error.
            if case .disk = error, isCompressed { throw error }
            return nil
        }
        return try? verified(at: offset, range) { bytes throws(CodecError) in
            try SegmentTrailer.decode(bytes, fileSize: size)
        }
    }

    mutating func tables(_ trailer: SegmentTrailer) throws(LogError) -> SegmentTables {
        let offset = Int(trailer.chunksEnd)
        let range = try load(at: offset, count: trailer.tablesLength)
        return try verified(at: offset, range) { bytes throws(CodecError) in
            try SegmentTables.decode(bytes, trailer)
        }
    }

    /// Verifies the chunk at `offset`, bodies included.
    mutating func verifyChunk(at offset: Int) throws(LogError) -> ChunkHeader {
        let range = try loadChunk(at: offset)
        return try verified(at: offset, range) { bytes throws(CodecError) in
            try Chunk.verify(bytes)
        }
    }

    /// Verifies the header of the chunk at `offset`, and reads no bodies.
    mutating func verifyIdentity(at offset: Int) throws(LogError) -> ChunkHeader {
        let range = try load(at: offset, count: try claimedHeader(at: offset).checkedLength)
        return try verified(at: offset, range) { bytes throws(CodecError) in
            try Chunk.verifyIdentity(bytes)
        }
    }

    /// Verifies and returns the chunk at `offset`, without a copy if it fills the window.
    mutating func chunk(at offset: Int) throws(LogError) -> Chunk {
        let range = try loadChunk(at: offset)
        let window = file.buffer
        return try verified(at: offset, range) { bytes throws(CodecError) in
            bytes.count == window.count ? try Chunk.decode(whole: window) : try Chunk.decode(bytes)
        }
    }

    /// Verifies that the expected chunk is at `position`, with its bodies if `withBodies` is set.
    ///
    /// - Throws: ``LogError/damaged(_:)`` with a repair action that names the entry.
    mutating func verify(
        _ position: ChunkPosition,
        of group: GroupID,
        withBodies: Bool
    ) throws(LogError) -> ChunkHeader {
        do throws(LogError) {
            let header =
                withBodies
                ? try verifyChunk(at: position.offset) : try verifyIdentity(at: position.offset)
            guard header.group == group, header.index == position.index else {
                let what = "unexpected chunk \(header.id) of group \(header.group)"
                throw .damaged([Damage(path: path, offset: position.offset, what: what)])
            }
            guard
                position.previousChecksum == nil
                    || header.previousChecksum == position.previousChecksum
            else {
                let what = "chunk \(header.id) does not follow the previous chunk"
                throw .damaged([Damage(path: path, offset: position.offset, what: what)])
            }
            return header
        } catch {
            throw error.cured(by: .entry(group, position), path: path, offset: position.offset)
        }
    }

    /// Verifies and returns the expected chunk at `position`.
    mutating func chunk(_ position: ChunkPosition, of group: GroupID) throws(LogError) -> Chunk {
        try chunk(position, try verify(position, of: group, withBodies: false), withBodies: true)
    }

    /// Returns a chunk whose header is already verified, and verifies or omits its bodies.
    mutating func chunk(
        _ position: ChunkPosition,
        _ header: ChunkHeader,
        withBodies: Bool
    ) throws(LogError) -> Chunk {
        do throws(LogError) {
            if withBodies { return try chunk(at: position.offset) }
            let range = try load(at: position.offset, count: header.checkedLength)
            return try verified(at: position.offset, range) { bytes throws(CodecError) in
                try Chunk.decodeWithoutBodies(bytes)
            }
        } catch {
            throw error.cured(
                by: .entry(header.group, position),
                path: path,
                offset: position.offset
            )
        }
    }

    /// Returns a chunk whose header is already verified, with only the bodies near `sequence`.
    mutating func excerpt(
        _ position: ChunkPosition,
        _ header: ChunkHeader,
        around sequence: Sequence,
        _ windowLength: Int
    ) throws(LogError) -> Chunk {
        let offset = position.offset
        do throws(LogError) {
            let table = try load(at: offset, count: header.checkedLength)
            let excerpt = try verified(at: offset, table) { bytes throws(CodecError) in
                ChunkExcerpt(
                    bytes,
                    try Chunk.verifyIdentity(bytes),
                    around: sequence,
                    windowLength: windowLength
                )
            }
            let bodies = try load(
                at: offset + excerpt.bodies.lowerBound,
                count: excerpt.bodies.count
            )
            return try verified(at: offset, bodies, excerpt.chunk(with:))
        } catch {
            throw error.cured(by: .entry(header.group, position), path: path, offset: offset)
        }
    }

    /// Adds the places of the chunk whose header was verified last, unless the file is compressed.
    mutating func addPlaces(
        at offset: Int,
        _ header: ChunkHeader,
        to places: inout MessagePlaces.Builder
    ) throws(LogError) {
        guard !isCompressed else { return }
        let table: Range<Int> = try load(at: offset, count: header.checkedLength)
        try verified(at: offset, table) { places.add($0, header, at: offset) }
    }

    /// Loads a range of an uncompressed file with one read.
    ///
    /// A failure is left to the reads that need the range.
    mutating func prefetch(at offset: Int, count: Int) {
        if !isCompressed { _ = try? load(at: offset, count: count) }
    }

    /// The time of the last message in a chunk whose header is already verified.
    mutating func lastTime(at offset: Int, _ header: ChunkHeader) throws(LogError) -> Timestamp {
        let range = try load(at: offset, count: header.checkedLength)
        return try verified(at: offset, range) { Chunk.lastTime(in: $0, header) }
    }

    /// The unverified length of the chunk at `offset`, or `nil` if its header does not decode.
    mutating func claimedLength(at offset: Int) -> Int? {
        (try? claimedHeader(at: offset)).map { Int($0.storedLength) }
    }

    /// A header whose fields are in range, but whose checksum has not been verified.
    private mutating func claimedHeader(at offset: Int) throws(LogError) -> ChunkHeader {
        let fixed = try load(at: offset, count: ChunkHeader.size)
        return try verified(at: offset, fixed) { bytes throws(CodecError) in
            var fields = ByteReader(bytes)
            return try ChunkHeader.decode(&fields)
        }
    }

    private mutating func loadChunk(at offset: Int) throws(LogError) -> Range<Int> {
        try load(at: offset, count: Int(try claimedHeader(at: offset).storedLength))
    }

    private mutating func load(at offset: Int, count: Int) throws(LogError) -> Range<Int> {
        try file.load(at: offset, count: count)
    }

    private func verified<Value>(
        at offset: Int,
        _ range: Range<Int>,
        _ decode: (UnsafeRawBufferPointer) throws(CodecError) -> Value
    ) throws(LogError) -> Value {
        let result = file.buffer.withUnsafeBytes { bytes -> Result<Value, CodecError> in
            do throws(CodecError) {
                return .success(try decode(UnsafeRawBufferPointer(rebasing: bytes[range])))
            } catch {
                return .failure(error)
            }
        }
        switch result {
        case .success(let value): return value
        case .failure(let error):
            throw .damaged([Damage(path: path, offset: offset, what: "\(error)")])
        }
    }
}
