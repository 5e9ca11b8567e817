/// A log entry that records which objects of the archive have a topic's messages
/// (docs/design/backups.md#the-archive).
///
/// Its ranges replace all earlier ones that they overlap. It also repeats the deletions in them, so
/// that a replica needs no earlier entry for these sequences. The control bytes are:
///
///     byte  size  field
///     0     8     previous
///     8     8     asOf
///     16    4     count     of ranges, which continue each other
///     20    80·n  ranges    see ``ArchivedRange``
///     …           gaps      see `appendRanges(_:from:)`
public struct ArchiveEntry: Equatable, Sendable {
    /// The newest earlier entry with a range that is still valid, or zero if there is none.
    public var previous: LogIndex
    /// The last log entry whose deletions ``gaps`` includes.
    public var asOf: LogIndex
    /// The ranges, in order and without holes between them.
    public var ranges: [ArchivedRange] = []
    /// The sequences in the ranges whose messages are deleted, in order.
    public var gaps: [Range<Sequence>] = []

    /// Creates an entry without ranges.
    public init(previous: LogIndex, asOf: LogIndex) {
        (self.previous, self.asOf) = (previous, asOf)
    }

    /// Decodes a chunk, or returns `nil` if it is of another kind or is invalid.
    public init?(_ chunk: Chunk) {
        guard chunk.header.kind == .archive,
            let entry = chunk.bytes.withUnsafeBytes({ try? Self.decode($0) }),
            max(entry.previous, entry.asOf) < chunk.header.index,
            entry.sequences.upperBound <= chunk.header.baseSequence
        else { return nil }
        self = entry
    }

    /// The sequences of all ranges.
    public var sequences: Range<Sequence> {
        (ranges.first?.sequences.lowerBound ?? .zero)..<(ranges.last?.sequences.upperBound ?? .zero)
    }

    /// The size of the control bytes if all gaps are short, in bytes.
    public var approximateSize: Int { ranges.count * ArchivedRange.encodedSize + 2 * gaps.count }

    /// The control bytes of the entry.
    public var encoded: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendInteger(previous.rawValue)
        bytes.appendInteger(asOf.rawValue)
        bytes.appendInteger(UInt32(ranges.count))
        for range in ranges { range.encode(into: &bytes) }
        bytes.appendRanges(gaps, from: sequences.lowerBound)
        return bytes
    }

    /// Decodes the control bytes, which start at `offset`.
    ///
    /// - Throws: ``CodecError`` if a field is truncated or invalid.
    public static func decode(
        _ bytes: UnsafeRawBufferPointer,
        at offset: Int = ChunkHeader.size
    ) throws(CodecError) -> Self {
        var reader = ByteReader(bytes, at: offset)
        var entry = Self(previous: try reader.identifier(), asOf: try reader.identifier())
        for _ in 0..<max(1, try reader.integer(UInt32.self)) {
            let range = try ArchivedRange(&reader)
            guard entry.ranges.isEmpty || range.sequences.lowerBound == entry.sequences.upperBound
            else { throw .invalid(field: "range", value: range.sequences.lowerBound.rawValue) }
            entry.ranges.append(range)
        }
        entry.gaps = try reader.ranges(within: entry.sequences)
        return entry
    }
}
