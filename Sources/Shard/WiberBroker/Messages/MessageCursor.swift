package import WiberBase
import WiberLog
package import WiberReplica
import WiberTopic

/// Finds the messages of one chunk by sequence, in constant time if they are visited in order.
package struct MessageCursor {
    /// The rows and the bodies, which are those of a whole chunk unless the cursor is a ``part``.
    private let bytes: [UInt8]
    private let layout: Layout
    /// The messages that the cursor can reach.
    package let sequences: Range<Sequence>
    private var row: Int
    /// The offset of the body of the message at ``row``.
    private var offset: Int

    /// The values that the first row stands for, and the offsets of the rows and the bodies.
    private struct Layout {
        var sequence: UInt64
        var lamport: UInt64
        let time: Timestamp
        var rowsOffset = ChunkHeader.size
        var bodiesOffset: Int

        init(_ header: ChunkHeader) {
            sequence = header.baseSequence.rawValue
            lamport = header.baseLamport
            time = header.baseTime
            bodiesOffset = header.bodiesOffset
        }

        init(_ place: MessagePlace, _ sequence: Sequence) {
            (self.sequence, lamport, time) = (sequence.rawValue, place.lamport, place.time)
            (rowsOffset, bodiesOffset) = (0, ChunkHeader.rowSize)
        }

        func field(_ byte: Int, ofRow row: Int, in bytes: UnsafeRawBufferPointer) -> UInt32 {
            let offset = rowsOffset + row * ChunkHeader.rowSize + byte
            return UInt32(
                littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self)
            )
        }

        /// The length of a body, which is 0 if the bytes do not have it.
        func length(ofRow row: Int, in bytes: UnsafeRawBufferPointer) -> Int {
            let length = field(0, ofRow: row, in: bytes)
            return length & ChunkHeader.erasedRow == 0 ? Int(length) : 0
        }
    }

    package init(_ chunk: Chunk) {
        self.init(chunk.bytes, Layout(chunk.header), rows: 0..<Int(chunk.header.count))
    }

    /// Creates a cursor for the messages from the chunk's first body to its last.
    init(excerpt chunk: Chunk) {
        let layout = Layout(chunk.header)
        let rows = chunk.bytes.withUnsafeBytes { bytes in
            func hasBody(_ row: Int) -> Bool {
                layout.field(0, ofRow: row, in: bytes) & ChunkHeader.erasedRow == 0
            }
            let all = 0..<Int(chunk.header.count)
            return (all.first(where: hasBody) ?? 0)..<(all.last(where: hasBody) ?? -1) + 1
        }
        self.init(chunk.bytes, layout, rows: rows)
    }

    /// Creates a cursor for the one message that was read from a place.
    init(_ bytes: [UInt8], of sequence: Sequence, from place: MessagePlace) {
        self.init(bytes, Layout(place, sequence), rows: 0..<1)
    }

    private init(_ bytes: [UInt8], _ layout: Layout, rows: Range<Int>) {
        let base = layout.sequence
        self.bytes = bytes
        self.layout = layout
        sequences =
            Sequence(base + UInt64(rows.lowerBound))..<Sequence(base + UInt64(rows.upperBound))
        (row, offset) = (rows.lowerBound, layout.bodiesOffset)
    }

    /// The memory that the cursor keeps, in bytes.
    var byteCount: Int { bytes.count }

    /// Copies a message that the cursor ``contains(_:)``, and the next ones that fit `byteLimit`.
    func part(from first: Sequence, byteLimit: Int) -> MessageCursor {
        var start = self
        start.move(to: first)
        let end = Int(sequences.upperBound.rawValue - layout.sequence)
        var (count, length) = (0, 0)
        bytes.withUnsafeBytes { bytes in
            for row in start.row..<end {
                let next = length + layout.length(ofRow: row, in: bytes)
                guard count == 0 || next + count * ChunkHeader.rowSize <= byteLimit else { break }
                (count, length) = (count + 1, next)
            }
        }
        let rows = bytes.dropFirst(layout.rowsOffset + start.row * ChunkHeader.rowSize)
            .prefix(count * ChunkHeader.rowSize)
        var kept: [UInt8] = []
        kept.reserveCapacity(rows.count + length)
        kept += rows
        kept += bytes.dropFirst(start.offset).prefix(length)
        var moved = layout
        moved.sequence = first.rawValue
        moved.lamport &+= UInt64(start.row)
        moved.rowsOffset = 0
        moved.bodiesOffset = rows.count
        return MessageCursor(kept, moved, rows: 0..<count)
    }

    package func contains(_ sequence: Sequence) -> Bool { sequences.contains(sequence) }

    /// Moves to a message that the cursor ``contains(_:)``.
    package mutating func move(to sequence: Sequence) {
        let target = Int(sequence.rawValue - layout.sequence)
        if target < row - target { (row, offset) = (0, layout.bodiesOffset) }
        bytes.withUnsafeBytes { [layout] bytes in
            var skipped = 0
            for row in min(row, target)..<max(row, target) {
                skipped &+= layout.length(ofRow: row, in: bytes)
            }
            offset += target < row ? -skipped : skipped
        }
        row = target
    }

    /// Returns a cursor at a message, or `nil` if this one cannot reach it.
    func moved(to sequence: Sequence) -> MessageCursor? {
        guard contains(sequence) else { return nil }
        var cursor: MessageCursor = self
        cursor.move(to: sequence)
        return cursor
    }

    /// Lends the current message to `body`, or returns `false` if its topic has deleted it.
    @discardableResult
    package func withMessage(
        of slot: GroupSlot,
        in groups: GroupTable,
        _ body: (Message) -> Void
    ) -> Bool {
        let sequence = Sequence(layout.sequence + UInt64(row))
        guard !groups.withTopic(slot, { $0.isRemoved(sequence) }) else { return false }
        return bytes.withUnsafeBytes { bytes in
            let length = layout.field(0, ofRow: row, in: bytes)
            var reader = ByteReader(bytes, at: offset)
            guard length & ChunkHeader.erasedRow == 0, let encoded = try? reader.slice(Int(length)),
                var fields = MessageBody.decode(stored: encoded)
            else { return false }
            // A placeholder with the length of such a subject would not fit a protocol line either.
            if let count = fields.subject?.count, count == 0 || count > 2 * NATSPublish.subjectMax {
                fields.subject = MessageBody.placeholder(length: 1)
            }
            let delta = UInt64(layout.field(4, ofRow: row, in: bytes))
            body(
                Message(
                    sequence: sequence,
                    time: Timestamp(layout.time.rawValue &+ delta),
                    lamport: layout.lamport &+ UInt64(row),
                    length: Int(length),
                    body: fields
                )
            )
            return true
        }
    }
}
