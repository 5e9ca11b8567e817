import WiberBase
import WiberReplica
import WiberTopic

/// Finds the messages of one chunk by sequence, in constant time if they are visited in order.
struct MessageCursor {
    private let chunk: Chunk
    /// The messages that the cursor can reach.
    let sequences: Range<Sequence>
    private var row: Int
    /// The offset of the body of the message at ``row``.
    private var offset: Int

    init(_ chunk: Chunk) { self.init(chunk, rows: 0..<Int(chunk.header.count)) }

    /// Creates a cursor for the messages from the chunk's first body to its last.
    init(excerpt chunk: Chunk) {
        let rows = chunk.bytes.withUnsafeBytes { bytes in
            func hasBody(_ row: Int) -> Bool {
                Self.field(0, ofRow: row, in: bytes) & ChunkHeader.erasedRow == 0
            }
            let all = 0..<Int(chunk.header.count)
            return (all.first(where: hasBody) ?? 0)..<(all.last(where: hasBody) ?? -1) + 1
        }
        self.init(chunk, rows: rows)
    }

    private init(_ chunk: Chunk, rows: Range<Int>) {
        let base = chunk.header.baseSequence.rawValue
        self.chunk = chunk
        sequences =
            Sequence(base + UInt64(rows.lowerBound))..<Sequence(base + UInt64(rows.upperBound))
        (row, offset) = (rows.lowerBound, chunk.header.bodiesOffset)
    }

    func contains(_ sequence: Sequence) -> Bool { sequences.contains(sequence) }

    /// Moves to a message that the cursor ``contains(_:)``.
    mutating func move(to sequence: Sequence) {
        let target = Int(sequence.rawValue - chunk.header.baseSequence.rawValue)
        if target < row - target { (row, offset) = (0, chunk.header.bodiesOffset) }
        chunk.bytes.withUnsafeBytes { bytes in
            var skipped = 0
            for row in min(row, target)..<max(row, target) {
                let length = Self.field(0, ofRow: row, in: bytes)
                skipped &+= length & ChunkHeader.erasedRow == 0 ? Int(length) : 0
            }
            offset += target < row ? -skipped : skipped
        }
        row = target
    }

    /// Lends the current message to `body`, or returns `false` if its topic has deleted it.
    func withMessage(of slot: GroupSlot, in groups: GroupTable, _ body: (Message) -> Void) -> Bool {
        let sequence = Sequence(chunk.header.baseSequence.rawValue + UInt64(row))
        guard !groups.withTopic(slot, { $0.isRemoved(sequence) }) else { return false }
        return chunk.bytes.withUnsafeBytes { bytes in
            let length = Self.field(0, ofRow: row, in: bytes)
            var reader = ByteReader(bytes, at: offset)
            guard length & ChunkHeader.erasedRow == 0, let encoded = try? reader.slice(Int(length)),
                var fields = MessageBody.decode(stored: encoded)
            else { return false }
            // A placeholder with the length of such a subject would not fit a protocol line either.
            if let count = fields.subject?.count, count == 0 || count > 2 * NATSPublish.subjectMax {
                fields.subject = MessageBody.placeholder(length: 1)
            }
            let delta = UInt64(Self.field(4, ofRow: row, in: bytes))
            body(
                Message(
                    sequence: sequence,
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
