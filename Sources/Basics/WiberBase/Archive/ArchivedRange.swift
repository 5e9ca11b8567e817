/// A range of a topic's sequences, and the object in the archive that has its messages.
///
///     byte  size  field
///     0     24    name           term u48, lender u16, attempt u64, key u64
///     24    16    sequences      the first one, and the one after the last
///     40    8     asOf
///     48    8     lastTime
///     56    4     messages
///     60    4     bodyBytes
///     64    4     chunkBytes
///     68    4     size
///     72    4     indexLength
///     76    4     indexChecksum
public struct ArchivedRange: Equatable, Sendable {
    /// The size of the encoding, in bytes.
    public static let encodedSize = 80
    /// The maximum of every size of an object, in bytes.
    public static let sizeMax = 1 << 30
    private static let termBits: UInt64 = 48

    /// The name of the object, which does not exist if the range has no messages.
    public var name: ArchiveName
    /// The sequences that the object covers.
    public var sequences: Range<Sequence>
    /// The last log entry whose deletions the object reflects.
    public var asOf: LogIndex
    /// An upper bound on the timestamps of the messages, which never decreases between ranges.
    public var lastTime = Timestamp.zero
    /// The number of messages in the object.
    public var messages: UInt32 = 0
    /// The total size of their bodies, in bytes.
    public var bodyBytes: UInt32 = 0
    /// The size of their chunks before compression, in bytes.
    public var chunkBytes: UInt32 = 0
    /// The size of the object before encryption, in bytes.
    public var size: UInt32 = 0
    /// The size of the index at the end of the object, in bytes.
    public var indexLength: UInt32 = 0
    /// The CRC-32C of the index, which in turn has the checksums of all other bytes.
    public var indexChecksum: UInt32 = 0

    /// Creates a range without messages.
    public init(name: ArchiveName, sequences: Range<Sequence>, asOf: LogIndex) {
        (self.name, self.sequences, self.asOf) = (name, sequences, asOf)
    }

    /// Decodes a range.
    ///
    /// - Throws: ``CodecError`` if the bytes end early, or a field is out of its range.
    public init(_ reader: inout ByteReader) throws(CodecError) {
        let origin = try reader.integer(UInt64.self)
        name = ArchiveName(
            .messages,
            term: Term(origin & (1 << Self.termBits - 1)),
            attempt: try reader.integer(),
            key: ArchiveKeyID(try reader.integer())
        )
        name.lender = Int(origin >> Self.termBits)
        let (start, end): (Sequence, Sequence) = (try reader.identifier(), try reader.identifier())
        guard start > .zero, start < end, end.rawValue < .max / 2 else {
            throw .invalid(field: "archived sequences", value: start.rawValue)
        }
        sequences = start..<end
        asOf = try reader.identifier()
        lastTime = try reader.identifier()
        messages = try reader.integer()
        bodyBytes = try reader.integer()
        chunkBytes = try reader.integer()
        size = try reader.integer()
        indexLength = try reader.integer()
        indexChecksum = try reader.integer()
        guard indexLength <= size, size <= Self.sizeMax else {
            throw .invalid(field: "object size", value: UInt64(size))
        }
    }

    /// Appends the encoding.
    public func encode(into bytes: inout [UInt8]) {
        let origin = name.term.rawValue | UInt64(name.lender) << Self.termBits
        for field in [
            origin, name.attempt, name.key.rawValue, sequences.lowerBound.rawValue,
            sequences.upperBound.rawValue, asOf.rawValue, lastTime.rawValue,
        ] {
            bytes.appendInteger(field)
        }
        for field in [messages, bodyBytes, chunkBytes, size, indexLength, indexChecksum] {
            bytes.appendInteger(field)
        }
    }
}
