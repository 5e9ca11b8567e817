/// A finished Raft entry, in the encoding that the WAL, peer frames and segments all use.
///
/// It never changes, and is a class only so that passing it on does not copy the header.
public final class Chunk: Sendable {
    /// The decoded fixed part.
    public let header: ChunkHeader
    /// The encoded chunk, including its header.
    public let bytes: [UInt8]

    init(header: ChunkHeader, bytes: [UInt8]) {
        invariant(Int(header.storedLength) == bytes.count, "a chunk of \(bytes.count) bytes")
        self.header = header
        self.bytes = bytes
    }

    /// The entry's index and term.
    @inlinable public var id: EntryID { header.id }

    /// Whether the chunk holds a large message, and therefore no other.
    public var isLarge: Bool { bytes.count > MessageSize.large }

    /// The time of the last message, or of the entry if it has no messages.
    public var lastTime: Timestamp { bytes.withUnsafeBytes { Self.lastTime(in: $0, header) } }

    /// Returns ``lastTime`` for a chunk in borrowed memory, which may end after the table.
    public static func lastTime(
        in chunk: UnsafeRawBufferPointer,
        _ header: ChunkHeader
    ) -> Timestamp {
        guard header.count > 0 else { return header.baseTime }
        var reader = ByteReader(chunk, at: header.removalsOffset - ChunkHeader.rowSize + 4)
        let delta = (try? reader.integer(UInt32.self)) ?? 0
        return Timestamp(header.baseTime.rawValue &+ UInt64(delta))
    }

    /// The timestamp and Lamport value of a message; `nil` if this chunk does not have it.
    public func logicalTime(of sequence: Sequence) -> LogicalTime? {
        guard header.baseSequence <= sequence, sequence < header.nextSequence else { return nil }
        let rowIndex = sequence.rawValue - header.baseSequence.rawValue
        let delta = bytes.withUnsafeBytes { chunk -> UInt32 in
            var reader = ByteReader(
                chunk,
                at: ChunkHeader.size + Int(rowIndex) * ChunkHeader.rowSize + 4
            )
            return (try? reader.integer(UInt32.self)) ?? 0
        }
        return LogicalTime(
            hlc: Timestamp(header.baseTime.rawValue &+ UInt64(delta)),
            lamport: header.baseLamport &+ rowIndex
        )
    }

    /// Makes a chunk without messages.
    ///
    /// - Precondition: `header.kind` is not `messages`, and all fits ``ChunkHeader/lengthMax``.
    public static func control(_ header: ChunkHeader, bytes control: [UInt8] = []) -> Chunk {
        invariant(header.kind != .messages && header.count == 0, "control of \(header.kind)")
        return finish(header, checked: control, bodies: [])
    }

    /// Joins the parts of a chunk, and fills in its length and checksum.
    static func finish(_ header: ChunkHeader, checked: [UInt8], bodies: [UInt8]) -> Chunk {
        var (header, bytes) = (header, [UInt8]())
        bytes.reserveCapacity(ChunkHeader.size + checked.count + bodies.count)
        encodeHead(&header, checked: checked, bodyCount: bodies.count, into: &bytes)
        bytes += bodies
        return Chunk(header: header, bytes: bytes)
    }

    /// Fills in a header's length and checksum, and writes all but the bodies to an empty array.
    static func encodeHead(
        _ header: inout ChunkHeader,
        checked: [UInt8],
        bodyCount: Int,
        into bytes: inout [UInt8]
    ) {
        let length = ChunkHeader.size + checked.count + bodyCount
        invariant(length <= ChunkHeader.lengthMax, "a chunk of \(length) bytes")
        header.length = UInt32(length)
        header.storedLength = header.length
        header.encode(into: &bytes)
        bytes += checked
        header.checksum = CRC32C.checksum(bytes, in: 8..<bytes.count)
        bytes.setInteger(header.checksum, at: 4)
    }

    /// Verifies and copies the chunk that starts at `offset`.
    ///
    /// - Throws: ``CodecError`` if any part of the chunk is invalid, including its bodies.
    public static func decode(
        _ bytes: UnsafeRawBufferPointer,
        at offset: Int = 0
    ) throws(CodecError) -> Chunk {
        let header = try verify(bytes, at: offset)
        let end = offset + Int(header.storedLength)
        return Chunk(header: header, bytes: [UInt8](bytes[offset..<end]))
    }

    /// Verifies a chunk and keeps its bytes without copying them.
    ///
    /// - Throws: ``CodecError`` if the chunk is invalid or is followed by more bytes.
    public static func decode(whole bytes: [UInt8]) throws(CodecError) -> Chunk {
        let result = bytes.withUnsafeBytes { raw -> Result<ChunkHeader, CodecError> in
            do throws(CodecError) {
                return .success(try verify(raw))
            } catch {
                return .failure(error)
            }
        }
        let header = try result.get()
        guard Int(header.storedLength) == bytes.count else {
            throw .invalid(field: "length", value: UInt64(header.storedLength))
        }
        return Chunk(header: header, bytes: bytes)
    }

    /// Checks header, table and bodies of the chunk that starts at `offset`, without a copy.
    public static func verify(
        _ bytes: UnsafeRawBufferPointer,
        at offset: Int = 0
    ) throws(CodecError) -> ChunkHeader {
        let header = try verifyIdentity(bytes, at: offset)
        var reader = ByteReader(bytes, at: offset)
        let whole = try reader.slice(Int(header.storedLength))
        try verifyBodies(whole, header)
        return header
    }

    /// Verifies the header and table, which identify the chunk, but not the bodies.
    public static func verifyIdentity(
        _ bytes: UnsafeRawBufferPointer,
        at offset: Int = 0
    ) throws(CodecError) -> ChunkHeader {
        var reader = ByteReader(bytes, at: offset)
        let header = try ChunkHeader.decode(&reader)
        if header.isErased { return try verifyErased(bytes, at: offset, header) }
        var checked = ByteReader(bytes, at: offset)
        _ = try checked.advance(8)
        let covered = try checked.slice(header.checkedLength - 8)
        guard CRC32C.checksum(covered) == header.checksum else {
            throw .checksumMismatch(field: "chunk \(header.id) of group \(header.group)")
        }
        return header
    }

    private static func verifyBodies(
        _ chunk: UnsafeRawBufferPointer,
        _ header: ChunkHeader
    ) throws(CodecError) {
        if header.removalCount > 0 { _ = try removals(in: chunk, header) }
        try Relocation.verify(chunk, header)
        guard header.rowCount > 0 else { return }
        var table = ByteReader(chunk, at: ChunkHeader.size)
        var bodies = ByteReader(chunk, at: header.bodiesOffset)
        for rowIndex in 0..<header.rowCount {
            let length = try table.integer(UInt32.self)
            _ = try table.integer(UInt32.self)
            var checksum = try table.integer(UInt32.self)
            if header.isErased, length & ChunkHeader.erasedRow != 0 { continue }
            let body = try bodies.slice(Int(length))
            if Mutant.payloadNotVerified.isOn { checksum = CRC32C.checksum(body) }
            guard CRC32C.checksum(body) == checksum else {
                throw .checksumMismatch(field: "message \(rowIndex) of chunk \(header.id)")
            }
            if body.isEmpty, header.kind == .relocation { continue }  // It has only a digest.
            // A body without flags is only a payload, and needs no decoding.
            if body.first != 0 { _ = try MessageBody.decode(body) }
        }
        guard bodies.remaining == 0 else {
            throw .invalid(field: "length", value: UInt64(header.storedLength))
        }
    }

    /// Calls `visit` with each message in order, until it returns `false`.
    ///
    /// Skips erased messages, and messages before the sequence `first` or the time `start`.
    ///
    /// - Precondition: the chunk was verified, or was built by this process.
    public func forEachMessage(
        from first: Sequence = .zero,
        since start: Timestamp = .zero,
        _ visit: (Message) throws -> Bool
    ) rethrows {
        try bytes.withUnsafeBytes { chunk in
            try Self.forEachMessage(in: chunk, header, from: first, since: start, visit)
        }
    }

    /// Visits the messages of a chunk in borrowed memory, and stops at the first invalid row.
    public static func forEachMessage(
        in chunk: UnsafeRawBufferPointer,
        _ header: ChunkHeader,
        from first: Sequence = .zero,
        since start: Timestamp = .zero,
        _ visit: (Message) throws -> Bool
    ) rethrows {
        guard header.kind == .messages else { return }
        var table = ByteReader(chunk, at: ChunkHeader.size)
        var bodies = ByteReader(chunk, at: header.bodiesOffset)
        for rowIndex in 0..<UInt64(header.count) {
            guard let length = try? table.integer(UInt32.self),
                let delta = try? table.integer(UInt32.self),
                (try? table.integer(UInt32.self)) != nil
            else { return }
            if length & ChunkHeader.erasedRow != 0 { continue }
            guard let body = try? bodies.slice(Int(length)) else { return }
            let sequence = Sequence(header.baseSequence.rawValue &+ rowIndex)
            let time = Timestamp(header.baseTime.rawValue &+ UInt64(delta))
            guard sequence >= first, time >= start else { continue }
            guard let fields = MessageBody.decode(stored: body) else { return }
            let message = Message(
                sequence: sequence,
                time: time,
                lamport: header.baseLamport &+ rowIndex,
                length: body.count,
                body: fields
            )
            guard try visit(message) else { return }
        }
    }
}
