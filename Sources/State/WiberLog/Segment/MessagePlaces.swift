public import WiberBase

/// The places of consecutive messages in a segment file (docs/design/reads.md#places).
///
/// The read of a page derives them from the verified tables of its chunks, and returns them as a
/// last chunk with the index 0. That chunk is never stored. These are its control bytes:
///
///     byte  size  field
///     0     8     start     the offset of the first chunk in the file
///     8     4     runCount  the number of chunks
///     12    20·n  runs      for each chunk: first row u32, baseTime u64, baseLamport u64
///     …     16·m  rows      for each message: its row in the chunk's table, body - start u32
public struct MessagePlaces: Sendable {
    private static let runsOffset: Int = ChunkHeader.size + 12
    private static let runSize: Int = 20
    private static let rowSize: Int = ChunkHeader.rowSize + 4

    /// The messages that have a row.
    public let sequences: Range<Sequence>
    private let path: String
    private let bytes: [UInt8]
    private let start: Int
    private let runCount: Int

    /// Takes the places from the result of a read, or returns `nil` if it has none.
    public init?(in chunks: [Chunk], readBy plan: ReadPlan) {
        guard let chunk = chunks.last, chunk.header.index == .zero, chunk.header.count == 0,
            chunk.bytes.count > Self.runsOffset
        else { return nil }
        path = plan.path
        bytes = chunk.bytes
        start = Int(bytes.withUnsafeBytes { $0.field(UInt64.self, at: ChunkHeader.size) })
        runCount = Int(bytes.withUnsafeBytes { $0.field(UInt32.self, at: ChunkHeader.size + 8) })
        let count: Int = (bytes.count - Self.runsOffset - runCount * Self.runSize) / Self.rowSize
        let first: Sequence = chunk.header.baseSequence
        sequences = first..<Sequence(first.rawValue + UInt64(count))
    }

    /// The memory for the places, in bytes.
    public var byteCount: Int { bytes.count }

    /// Returns the place of a message that `plan` would read.
    ///
    /// The result is `nil` if the body is erased, or the message is now in another file.
    public func place(of sequence: Sequence, for plan: ReadPlan) -> MessagePlace? {
        guard sequences.contains(sequence), plan.relocated == nil, plan.path == path else {
            return nil
        }
        let row = Int(sequence.rawValue - sequences.lowerBound.rawValue)
        return bytes.withUnsafeBytes { bytes in
            let at: Int = Self.runsOffset + runCount * Self.runSize + row * Self.rowSize
            let length: UInt32 = bytes.field(UInt32.self, at: at)
            guard length & ChunkHeader.erasedRow == 0 else { return nil }
            let run: Int = offset(ofRunWith: row, in: bytes)
            let delta = UInt64(bytes.field(UInt32.self, at: at + 4))
            let rank = UInt64(row - Int(bytes.field(UInt32.self, at: run)))
            return MessagePlace(
                path: path,
                offset: start + Int(bytes.field(UInt32.self, at: at + 12)),
                checksum: bytes.field(UInt32.self, at: at + 8),
                length: Int(length),
                time: Timestamp(bytes.field(UInt64.self, at: run + 4) &+ delta),
                lamport: bytes.field(UInt64.self, at: run + 12) &+ rank
            )
        }
    }

    private func offset(ofRunWith row: Int, in bytes: UnsafeRawBufferPointer) -> Int {
        var (low, high): (Int, Int) = (0, runCount - 1)
        while low < high {
            let middle: Int = (low + high + 1) / 2
            let first = Int(bytes.field(UInt32.self, at: Self.runsOffset + middle * Self.runSize))
            if first <= row { low = middle } else { high = middle - 1 }
        }
        return Self.runsOffset + low * Self.runSize
    }

    /// Collects the places of the chunks that a read passes.
    struct Builder {
        private var start: Int = 0
        private var sequences: Range<Sequence> = Sequence.zero..<Sequence.zero
        private var runs: [UInt8] = []
        private var rows: [UInt8] = []

        /// Adds the chunk at `offset`, in place of the earlier ones if a gap precedes it.
        ///
        /// - Precondition: `table` has the chunk's verified header and table.
        mutating func add(_ table: UnsafeRawBufferPointer, _ header: ChunkHeader, at offset: Int) {
            if header.baseSequence != sequences.upperBound {
                self = Builder()
                (start, sequences) = (offset, header.baseSequence..<header.baseSequence)
            }
            sequences = sequences.lowerBound..<header.nextSequence
            let (count, size): (Int, Int) = (Int(header.count), MessagePlaces.rowSize)
            let first: Int = rows.count / size
            runs.appendFields {
                $0.put(UInt32(first))
                $0.put(header.baseTime.rawValue)
                $0.put(header.baseLamport)
            }
            rows += repeatElement(0, count: count * size)
            var body = UInt32(truncatingIfNeeded: offset - start + header.bodiesOffset)
            rows.withUnsafeMutableBytes { rows in
                for row in 0..<count {
                    let from: Int = ChunkHeader.size + row * ChunkHeader.rowSize
                    let to: Int = (first + row) * size
                    let length: UInt32 = table.field(UInt32.self, at: from)
                    let rest: UInt64 = table.field(UInt64.self, at: from + 4)
                    rows.storeBytes(of: length.littleEndian, toByteOffset: to, as: UInt32.self)
                    rows.storeBytes(of: rest.littleEndian, toByteOffset: to + 4, as: UInt64.self)
                    rows.storeBytes(of: body.littleEndian, toByteOffset: to + 12, as: UInt32.self)
                    if length & ChunkHeader.erasedRow == 0 { body &+= length }
                }
            }
        }

        /// The chunk with the places, or none if nothing was added.
        var chunks: [Chunk] {
            guard !rows.isEmpty else { return [] }
            var header = ChunkHeader()
            header.baseSequence = sequences.lowerBound
            var bytes: [UInt8] = []
            bytes.reserveCapacity(12 + runs.count + rows.count)
            bytes.appendInteger(UInt64(start))
            bytes.appendInteger(UInt32(runs.count / MessagePlaces.runSize))
            bytes += runs
            bytes += rows
            return [Chunk.control(header, bytes: bytes)]
        }
    }
}

extension UnsafeRawBufferPointer {
    fileprivate func field<T: FixedWidthInteger & BitwiseCopyable>(_: T.Type, at offset: Int) -> T {
        T(littleEndian: loadUnaligned(fromByteOffset: offset, as: T.self))
    }
}
