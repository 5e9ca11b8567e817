public import WiberBase

/// The control bytes of a trim entry with which the leader lets the replicas delete segments.
///
///     byte  size  field
///     0     8     replicated     segments before this index may be deleted
///     8     1     startsSegment  1 if this entry is the first of a new segment, otherwise 0
public struct TrimAnnouncement: Sendable {
    /// The index up to which the reachable replicas have the log.
    public let replicated: LogIndex
    /// Whether the segment before this entry is closed, so that it can be deleted or compacted.
    public let startsSegment: Bool

    /// Creates an announcement.
    public init(replicated: LogIndex, startsSegment: Bool) {
        self.replicated = replicated
        self.startsSegment = startsSegment
    }

    /// Reads the announcement of an entry, or fails if the entry has none.
    public init?(_ chunk: Chunk) {
        guard chunk.header.kind == .trim, chunk.header.removalCount == 0 else { return nil }
        let fields = chunk.bytes.withUnsafeBytes { bytes -> (UInt64, UInt8)? in
            var reader = ByteReader(bytes, at: ChunkHeader.size)
            return try? (reader.integer(UInt64.self), reader.integer(UInt8.self))
        }
        guard let fields else { return nil }
        self.init(replicated: LogIndex(fields.0), startsSegment: fields.1 == 1)
    }

    /// The control bytes of the entry.
    public var encoded: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendInteger(replicated.rawValue)
        bytes.append(startsSegment ? 1 : 0)
        return bytes
    }
}
