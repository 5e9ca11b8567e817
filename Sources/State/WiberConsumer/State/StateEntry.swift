public import WiberBase

/// The control bytes of a chunk of the kind `state`.
///
///     byte  size  field
///     0     8     stateFrom
///     8     1     flags         2: the leader hands over
///     9     8     handedOverAt  only with that flag
///     …     …     records       see `ConsumerRecord`
public struct StateEntry: Equatable, Sendable {
    /// The index from which a replay yields the complete state; zero if there are no consumers.
    public var stateFrom: LogIndex
    /// The cluster time at which the leader had logged everything, and began to hand over.
    public var handedOverAt: Timestamp?

    private static let sizeMax = 17
    /// The longest time without a leader that still counts as a handover, in nanoseconds.
    private static let handoverMax: UInt64 = 1_000_000_000

    /// Creates the fixed part of an entry.
    public init(stateFrom: LogIndex) { self.stateFrom = stateFrom }

    /// Returns whether a leader that takes over at `time` follows this entry without a gap.
    public func isHandover(at time: Timestamp) -> Bool {
        guard let start = handedOverAt else { return false }
        return max(start, time).rawValue - min(start, time).rawValue <= Self.handoverMax
    }

    /// Returns the control bytes for one piece of a ``RecordWriter``.
    public func encoded(with records: [UInt8]) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(Self.sizeMax + records.count)
        bytes.appendInteger(stateFrom.rawValue)
        bytes.append(handedOverAt == nil ? 0 : 2)
        if let handedOverAt { bytes.appendInteger(handedOverAt.rawValue) }
        bytes += records
        return bytes
    }

    /// Applies the records of a state chunk to `state`, and returns the entry's fixed part.
    ///
    /// - Throws: ``CodecError`` if the entry is invalid.
    public static func apply(
        _ chunk: Chunk,
        to state: inout ConsumerState
    ) throws(CodecError) -> StateEntry {
        try chunk.bytes.withUnsafeBytes { bytes in
            Result { () throws(CodecError) in
                var reader = ByteReader(bytes, at: ChunkHeader.size)
                var entry = StateEntry(stateFrom: try reader.identifier())
                if try reader.integer(UInt8.self) & 2 != 0 {
                    entry.handedOverAt = try reader.identifier(Timestamp.self)
                }
                try state.apply(try reader.slice(reader.remaining))
                if entry.stateFrom == .zero { state = ConsumerState() }
                return entry
            }
        }.get()
    }
}
