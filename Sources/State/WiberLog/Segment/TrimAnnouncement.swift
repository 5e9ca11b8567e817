public import WiberBase

/// The control bytes of a trim entry with which the leader lets the replicas delete segments.
///
///     byte  size  field
///     0     8     replicated     segments before this index may be deleted
///     8     1     startsSegment  1 if this entry is the first of a new segment, otherwise 0
///     9     32    lastMessage    see ``LastMessage``; absent if the leader knows of none
public struct TrimAnnouncement: Sendable {
    /// The index up to which the reachable replicas have the log.
    public let replicated: LogIndex
    /// Whether the segment before this entry is closed, so that it can be deleted or compacted.
    public let startsSegment: Bool
    /// The last message that the leader had applied.
    public let lastMessage: LastMessage?

    /// Creates an announcement.
    public init(replicated: LogIndex, startsSegment: Bool, lastMessage: LastMessage?) {
        self.replicated = replicated
        self.startsSegment = startsSegment
        self.lastMessage = lastMessage
    }

    /// Reads the announcement of an entry, or fails if the entry has none.
    public init?(_ chunk: Chunk) {
        guard chunk.header.kind == .trim, chunk.header.removalCount == 0 else { return nil }
        let fields = chunk.bytes.withUnsafeBytes { bytes -> (UInt64, UInt8, LastMessage?)? in
            var reader = ByteReader(bytes, at: ChunkHeader.size)
            guard let replicated = try? reader.integer(UInt64.self),
                let startsSegment = try? reader.integer(UInt8.self)
            else { return nil }
            return (replicated, startsSegment, try? LastMessage(from: &reader))
        }
        guard let fields else { return nil }
        self.init(
            replicated: LogIndex(fields.0),
            startsSegment: fields.1 == 1,
            lastMessage: fields.2
        )
    }

    /// The control bytes of the entry.
    public var encoded: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendInteger(replicated.rawValue)
        bytes.append(startsSegment ? 1 : 0)
        lastMessage?.encode(into: &bytes)
        return bytes
    }
}
