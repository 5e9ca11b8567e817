public import WiberBase
import WiberMeta

/// One page of everything that a topic owns besides its messages, for a standby
/// (docs/design/standby.md#following-a-primary).
///
/// A page states facts, so it may be applied again. It counts only once the standby has the
/// messages before ``sequences``' end.
///
///     size  field
///     16    identity
///     8     version
///     16    sequences      the first one, and the one after the last
///     8     nextRemoved
///     4+n   configuration  version u8 and settings; empty for none
///     1+…   consumers      0, or 1, the two names as strings, and the records as a blob
///     …     removed        see `appendRanges(_:from:)`
public struct OutlineBlock: Equatable, Sendable {
    /// The consumers whose names are in a range, and the positions of the topic's origins.
    public struct Consumers: Equatable, Sendable {
        /// The first name that the page covers; empty for the start.
        public var start: ByteString
        /// The first name that it does not cover; empty for the end.
        ///
        /// Both names can have a sequence (`OutlinePosition`).
        public var end: ByteString
        /// The records of a checkpoint.
        public var records: [UInt8]

        /// Creates a page from its fields.
        public init(start: ByteString = "", end: ByteString = "", records: [UInt8]) {
            (self.start, self.end, self.records) = (start, end, records)
        }
    }

    /// The maximum number of removed ranges in a page.
    public static let removedMax = 16_384

    /// The topic's time of creation, and in the lower half a number for its cluster and account.
    public var identity = UniqueID.zero
    /// A number that changes with the topic.
    public var version: UInt64 = 0
    /// The sequences from the oldest message to the next one.
    public var sequences: Range<Sequence>
    /// The settings, which only the first page has.
    public var configuration: TopicConfiguration?
    /// Sorted ranges of deleted messages within ``sequences``.
    public var removed: [Range<Sequence>] = []
    /// The sequence from which the next page lists deleted messages; zero if there are no more.
    public var nextRemoved = Sequence.zero
    /// The consumers, if the page has any part of them.
    public var consumers: Consumers?

    /// Creates a page that has only the sequences.
    public init(sequences: Range<Sequence>) { self.sequences = sequences }

    /// The encoded block, including its header.
    public var encoded: [UInt8] {
        var bytes: [UInt8] = []
        identity.encode(into: &bytes)
        bytes.appendInteger(version)
        for sequence in [sequences.lowerBound, sequences.upperBound, nextRemoved] {
            bytes.appendInteger(sequence.rawValue)
        }
        bytes.appendBlob(configuration.map(MetaCommand.encodeVersioned) ?? [])
        bytes.append(consumers == nil ? 0 : 1)
        if let consumers {
            bytes.appendString(consumers.start)
            bytes.appendString(consumers.end)
            bytes.appendBlob(consumers.records)
        }
        bytes.appendRanges(removed, from: sequences.lowerBound)
        return BlockWriter.encode(.outline, bytes, number: 0, previous: 0)
    }

    /// Decodes an `outline` block.
    ///
    /// - Throws: ``BackupError`` if the block has another kind or an invalid payload.
    public init(_ block: Block) throws(BackupError) {
        guard block.kind == .outline else { throw .misplaced(block.kind) }
        do { self = try block.payload.read(Self.decode) } catch { throw .damaged(error) }
    }

    private static func decode(_ reader: inout ByteReader) throws(CodecError) -> OutlineBlock {
        let (identity, version) = (try UniqueID.decode(&reader), try reader.integer(UInt64.self))
        let (first, next): (Sequence, Sequence) = (try reader.identifier(), try reader.identifier())
        guard first > .zero, first <= next, next.rawValue < MessageBlock.sequenceEnd else {
            throw .invalid(field: "nextSequence", value: next.rawValue)
        }
        var page = OutlineBlock(sequences: first..<next)
        (page.identity, page.version, page.nextRemoved) = (
            identity, version, try reader.identifier()
        )
        var settings = ByteReader(try reader.slice(Int(try reader.integer(UInt32.self))))
        if settings.remaining > 0 {
            page.configuration = try MetaCommand.decodeVersioned(&settings)
        }
        if try reader.integer(UInt8.self) != 0 {
            page.consumers = Consumers(
                start: try reader.byteString(limit: 1_024),
                end: try reader.byteString(limit: 1_024),
                records: try reader.blob()
            )
        }
        let recordBytes = page.consumers?.records.count ?? 0
        guard recordBytes <= ConsumerBlock.recordsMax, reader.remaining <= 20 * removedMax else {
            throw .invalid(field: "length", value: UInt64(reader.remaining))
        }
        page.removed = try reader.ranges(within: page.sequences)
        return page
    }
}
