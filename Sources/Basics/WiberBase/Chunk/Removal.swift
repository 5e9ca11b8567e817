/// A range of consecutive messages that a chunk deletes from the middle of a topic.
///
///     byte  size  field
///     0     8     first
///     8     4     count   1 ... countMax; the highest bit requests erasure
///
/// The deletion takes effect when the chunk is applied. The statistics in that chunk's header
/// already exclude the messages.
public struct Removal: Equatable, Sendable {
    /// The size of a removal, in bytes.
    public static let size = 12
    /// The maximum number of messages in one removal.
    public static let countMax: UInt32 = 1 << 20

    /// The sequence of the first deleted message.
    public var first: Sequence
    /// The number of deleted messages, from 1 to ``countMax``.
    public var count: UInt32
    /// Whether each replica must promptly erase every copy of the bodies from its disk.
    public var isErasing = false
    private static let erasing: UInt32 = 1 << 31

    /// Creates a removal of `count` messages that starts at `first`.
    public init(first: Sequence, count: UInt32, isErasing: Bool = false) {
        self.first = first
        self.count = count
        self.isErasing = isErasing
    }

    /// The sequence after the last deleted message.
    public var end: Sequence { Sequence(first.rawValue &+ UInt64(count)) }

    /// Appends the 12 bytes.
    public func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(first.rawValue)
        bytes.appendInteger(isErasing ? count | Self.erasing : count)
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> Removal {
        let first: Sequence = try reader.identifier()
        let field = try reader.integer(UInt32.self)
        let isErasing = field & erasing != 0
        let removal = Removal(first: first, count: field & ~erasing, isErasing: isErasing)
        guard removal.first.rawValue >= 1, removal.first.rawValue < UInt64.max / 2,
            removal.count >= 1, removal.count <= countMax
        else { throw .invalid(field: "removal", value: removal.first.rawValue) }
        return removal
    }
}

extension Chunk {
    /// The chunk's removals, which may cover earlier messages and the chunk's own.
    ///
    /// - Precondition: the chunk was verified, or was built by this process.
    public var removals: [Removal] {
        guard header.removalCount > 0 else { return [] }
        return bytes.withUnsafeBytes { (try? Self.removals(in: $0, header)) ?? [] }
    }

    static func removals(
        in chunk: UnsafeRawBufferPointer,
        _ header: ChunkHeader
    ) throws(CodecError) -> [Removal] {
        var reader = ByteReader(chunk, at: header.removalsOffset)
        var removals: [Removal] = []
        removals.reserveCapacity(Int(header.removalCount))
        for _ in 0..<header.removalCount {
            let removal = try Removal.decode(&reader)
            guard removal.end <= header.nextSequence, header.isErasing || !removal.isErasing else {
                throw .invalid(field: "removal", value: removal.first.rawValue)
            }
            removals.append(removal)
        }
        return removals
    }
}
