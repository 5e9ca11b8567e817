public import WiberBase

/// Asks another replica for entries that the sender cannot read
/// (docs/design/repair.md#repair-from-replicas).
public struct RepairRequest: Sendable, Equatable {
    /// The request's ID, which is unique among the sender's requests.
    public var request: UInt64
    /// The Raft group.
    public var group: GroupID
    /// The index of the first requested entry.
    public var first: LogIndex
    /// The index of the last requested entry.
    ///
    /// Zero asks for a snapshot that starts at ``first``; see ``RepairReply/start``.
    public var last: LogIndex
    /// The size limit for the reply's chunks, in bytes; the first chunk is sent regardless.
    public var byteBudget: UInt32
    /// Creates a request.
    public init(
        request: UInt64,
        group: GroupID,
        first: LogIndex,
        last: LogIndex,
        byteBudget: UInt32
    ) {
        self.request = request
        self.group = group
        self.first = first
        self.last = last
        self.byteBudget = byteBudget
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> RepairRequest {
        RepairRequest(
            request: try reader.integer(),
            group: try reader.identifier(),
            first: try reader.identifier(),
            last: try reader.identifier(),
            byteBudget: try reader.integer()
        )
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(request)
        bytes.appendInteger(group.rawValue)
        bytes.appendInteger(first.rawValue)
        bytes.appendInteger(last.rawValue)
        bytes.appendInteger(byteBudget)
    }
}

/// The reply to a ``RepairRequest`` or a ``LostEntriesRequest``.
public struct RepairReply: Sendable, Equatable {
    /// The maximum size of the chunks in a reply in bytes, unless the frame is sent in parts.
    public static let bytesMax = 3 << 20

    /// The ID of the request.
    public var request: UInt64
    /// The Raft group.
    public var group: GroupID
    /// The concatenated chunks; empty if the sender has none of the requested entries.
    ///
    /// If retention has deleted the requested entries, this is the first chunk of the sender's log.
    /// If the request asked for a snapshot, this is the encoding of ``start``.
    public var chunks: [UInt8]
    /// Creates a reply with chunks.
    public init(request: UInt64, group: GroupID, chunks: [UInt8]) {
        self.request = request
        self.group = group
        self.chunks = chunks
    }

    /// Creates the reply to a request for a snapshot.
    public init(request: UInt64, start: InstallSnapshot) {
        self.request = request
        group = start.group
        chunks = []
        start.encode(into: &chunks)
    }

    /// The requested snapshot, or `nil` if the sender could not provide it.
    ///
    /// If the sender's log starts after the requested entry, it sends an ``InstallSnapshot`` frame
    /// instead.
    public var start: InstallSnapshot? {
        chunks.withUnsafeBytes { bytes in
            var reader = ByteReader(bytes)
            let start = try? InstallSnapshot.decode(&reader)
            return reader.remaining == 0 ? start : nil
        }
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> RepairReply {
        RepairReply(
            request: try reader.integer(),
            group: try reader.identifier(),
            chunks: try reader.blob(limit: bytesMax)
        )
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(request)
        bytes.appendInteger(group.rawValue)
        bytes.appendBlob(chunks)
    }
}

/// Asks a replica for lost WAL entries whose index, term and checksum are still known.
public struct LostEntriesRequest: Sendable, Equatable {
    /// The maximum number of entries in a request.
    public static let countMax = 256

    /// The identity of a lost entry.
    public struct Entry: Sendable, Equatable {
        /// The entry's log index.
        public var index: LogIndex
        /// The entry's term.
        public var term: Term
        /// The entry's CRC-32C.
        public var checksum: UInt32
        /// Creates an identity.
        public init(index: LogIndex, term: Term, checksum: UInt32) {
            self.index = index
            self.term = term
            self.checksum = checksum
        }
    }

    /// The request's ID, which is unique among the sender's requests.
    public var request: UInt64
    /// The Raft group.
    public var group: GroupID
    /// The requested entries.
    public var entries: [Entry]
    /// Creates a request.
    public init(request: UInt64, group: GroupID, entries: [Entry]) {
        self.request = request
        self.group = group
        self.entries = entries
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> LostEntriesRequest {
        let request = try reader.integer(UInt64.self)
        let group: GroupID = try reader.identifier()
        let count = try reader.integer(UInt32.self)
        guard count <= countMax else { throw .invalid(field: "entries", value: UInt64(count)) }
        var entries: [Entry] = []
        for _ in 0..<count {
            entries.append(
                Entry(
                    index: try reader.identifier(),
                    term: try reader.identifier(),
                    checksum: try reader.integer()
                )
            )
        }
        return LostEntriesRequest(request: request, group: group, entries: entries)
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(request)
        bytes.appendInteger(group.rawValue)
        bytes.appendInteger(UInt32(entries.count))
        for entry in entries {
            bytes.appendInteger(entry.index.rawValue)
            bytes.appendInteger(entry.term.rawValue)
            bytes.appendInteger(entry.checksum)
        }
    }
}
