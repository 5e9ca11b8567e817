import WiberBase

/// One row of a batch's table, which identifies an entry even if its payload is corrupt.
///
///     byte  size  field
///     0     8     group
///     8     8     index
///     16    8     term
///     24    4     length    of the entry, in bytes, below the kind in the three highest bits
///     28    4     checksum  CRC-32C of the entry
struct RecordHeader: Equatable, Sendable {
    enum Kind: UInt32, Sendable {
        /// An entry, whose bytes are the payload.
        case entry = 0
        /// A damaged entry with a known index and term, and no payload
        /// (docs/design/write-ahead-log.md#torn-writes).
        case hole = 1
        /// The group may have lost unknown entries, and its earlier rows are void
        /// (docs/design/repair.md#suspect-logs).
        case suspect = 2
        /// The group is no longer suspect.
        case trusted = 3
        /// The entry with this index and term is committed. The row has no payload.
        case committed = 4
    }

    static let size = 32
    private static let kindShift: UInt32 = 29

    var kind = Kind.entry
    var group: GroupID
    var index: LogIndex
    var term: Term
    var length: UInt32
    var checksum: UInt32

    /// The bytes of the batch's payload that belong to this row.
    var payloadLength: Int { kind == .entry ? Int(length) : 0 }

    init(_ chunk: Chunk) {
        group = chunk.header.group
        index = chunk.header.index
        term = chunk.header.term
        length = chunk.header.storedLength
        checksum = EntryChecksum.of(chunk)
    }

    /// A marker that applies to a whole group.
    init(_ kind: Kind, _ group: GroupID) {
        self.kind = kind
        self.group = group
        index = .zero
        term = .zero
        length = 0
        checksum = 0
    }

    /// The row that records a committed entry.
    init(committed entry: EntryID, _ group: GroupID) {
        self.init(.committed, group)
        index = entry.index
        term = entry.term
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendFields {
            $0.put(group.rawValue)
            $0.put(index.rawValue)
            $0.put(term.rawValue)
            $0.put(kind.rawValue << Self.kindShift | length)
            $0.put(checksum)
        }
    }

    init(decoding reader: inout ByteReader) throws(CodecError) {
        group = try reader.identifier()
        index = try reader.identifier()
        term = try reader.identifier()
        let word = try reader.integer(UInt32.self)
        kind = Kind(rawValue: word >> Self.kindShift) ?? .entry
        length = word & (1 << Self.kindShift - 1)
        checksum = try reader.integer()
    }
}

/// One row of a batch, with its payload.
enum BatchRow: Sendable {
    case entry(Chunk)
    /// A row without a payload: a hole, or a marker about the group.
    case mark(RecordHeader)

    var group: GroupID {
        switch self {
        case .entry(let chunk): chunk.header.group
        case .mark(let header): header.group
        }
    }

    var index: LogIndex {
        switch self {
        case .entry(let chunk): chunk.header.index
        case .mark(let header): header.index
        }
    }

    /// The entry, if it is intact.
    var chunk: Chunk? {
        if case .entry(let chunk) = self { return chunk }
        return nil
    }

    /// The header of the entry, if the row is a hole.
    var hole: RecordHeader? {
        if case .mark(let header) = self, header.kind == .hole { return header }
        return nil
    }

    var header: RecordHeader {
        switch self {
        case .entry(let chunk): RecordHeader(chunk)
        case .mark(let header): header
        }
    }
}
