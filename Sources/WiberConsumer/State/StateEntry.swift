public import WiberBase

/// The control bytes of a chunk of the kind `state`.
///
///     byte  size  field
///     0     8     stateFrom
///     8     1     flags      1: the leader hands over
///     9     …     records    see `ConsumerRecord`
public struct StateEntry: Equatable, Sendable {
    /// The index from which a replay yields the complete state; zero if there are no consumers.
    public var stateFrom: LogIndex
    /// Whether the leader has logged all acknowledgements before it handed over leadership.
    public var isHandover = false

    private static let size = 9

    /// Creates the fixed part of an entry.
    public init(stateFrom: LogIndex) { self.stateFrom = stateFrom }

    /// Returns the control bytes for one piece of a ``RecordWriter``.
    public func encoded(with records: [UInt8]) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(Self.size + records.count)
        bytes.appendInteger(stateFrom.rawValue)
        bytes.append(isHandover ? 1 : 0)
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
                entry.isHandover = try reader.integer(UInt8.self) & 1 != 0
                try state.apply(try reader.slice(reader.remaining))
                if entry.stateFrom == .zero { state = ConsumerState() }
                return entry
            }
        }.get()
    }
}
