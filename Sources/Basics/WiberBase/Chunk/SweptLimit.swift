/// The per-subject limit that a leader has enforced for all subjects of a topic
/// (docs/design/write-ahead-log.md#short-starts).
///
/// It is logged as the control bytes of a trim entry that has ``ChunkHeader/isSwept``:
///
///     byte  size  field
///     0     9     zeros     an announcement that releases no segment
///     9     8     limit
///     17    8     heldFrom
public struct SweptLimit: Equatable, Sendable {
    private static let announcementSize = 9
    fileprivate static let size = 25

    /// The maximum number of messages per subject.
    public let limit: UInt64
    /// The start of the retention hold, or the maximum sequence if the topic has none.
    public let heldFrom: Sequence

    /// Creates a limit from its fields.
    public init(limit: UInt64, heldFrom: Sequence) {
        self.limit = limit
        self.heldFrom = heldFrom
    }

    /// Reads the limit of an entry, or fails if the entry has none.
    public init?(_ chunk: Chunk) {
        guard chunk.header.hasSweptLimit else { return nil }
        let found = chunk.bytes.withUnsafeBytes { bytes in
            var reader = ByteReader(bytes, at: ChunkHeader.size + Self.announcementSize)
            return try? SweptLimit(limit: reader.integer(), heldFrom: reader.identifier())
        }
        guard let found else { return nil }
        self = found
    }

    /// The control bytes of the entry.
    public var encoded: [UInt8] {
        var bytes = [UInt8](repeating: 0, count: Self.announcementSize)
        bytes.appendInteger(limit)
        bytes.appendInteger(heldFrom.rawValue)
        return bytes
    }

    /// Whether a topic that obeys this limit also obeys `other`.
    public func implies(_ other: SweptLimit) -> Bool {
        limit <= other.limit && heldFrom >= other.heldFrom
    }
}

extension ChunkHeader {
    /// Whether the entry's control bytes are a ``SweptLimit``.
    public var hasSweptLimit: Bool {
        isSwept && kind == .trim && removalCount == 0 && length == Self.size + SweptLimit.size
    }
}
