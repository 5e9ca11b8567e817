import WiberBase

/// Finds the messages of one chunk by sequence, in constant time if they are visited in order.
struct MessageCursor {
    private let chunk: Chunk
    private var row = 0
    /// The offset of the body of the message at ``row``.
    private var offset: Int

    init(_ chunk: Chunk) {
        self.chunk = chunk
        offset = chunk.header.bodiesOffset
    }

    func contains(_ sequence: Sequence) -> Bool {
        chunk.header.baseSequence <= sequence && sequence < chunk.header.nextSequence
    }

    /// Moves to a message that the chunk ``contains(_:)``.
    mutating func move(to sequence: Sequence) {
        let target = Int(sequence.rawValue - chunk.header.baseSequence.rawValue)
        if target < row { (row, offset) = (0, chunk.header.bodiesOffset) }
        chunk.bytes.withUnsafeBytes { bytes in
            while row < target {
                let length = Self.field(0, ofRow: row, in: bytes)
                if length & ChunkHeader.erasedRow == 0 { offset += Int(length) }
                row += 1
            }
        }
    }

    /// Lends the current message to `body`, or returns `false` if it is erased.
    func withMessage(_ body: (Message) -> Void) -> Bool {
        chunk.bytes.withUnsafeBytes { bytes in
            let length = Self.field(0, ofRow: row, in: bytes)
            var reader = ByteReader(bytes, at: offset)
            guard length & ChunkHeader.erasedRow == 0, let encoded = try? reader.slice(Int(length)),
                let fields = try? MessageBody.decode(encoded)
            else { return false }
            let delta = UInt64(Self.field(4, ofRow: row, in: bytes))
            body(
                Message(
                    sequence: Sequence(chunk.header.baseSequence.rawValue + UInt64(row)),
                    time: Timestamp(chunk.header.baseTime.rawValue &+ delta),
                    lamport: chunk.header.baseLamport &+ UInt64(row),
                    length: Int(length),
                    body: fields
                )
            )
            return true
        }
    }

    private static func field(
        _ byte: Int,
        ofRow row: Int,
        in bytes: UnsafeRawBufferPointer
    ) -> UInt32 {
        let offset = ChunkHeader.size + row * ChunkHeader.rowSize + byte
        return UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self))
    }
}
