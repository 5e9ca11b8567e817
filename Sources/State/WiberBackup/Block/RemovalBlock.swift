public import WiberBase

/// Ranges of restored messages that must be deleted again, before the restore ends.
///
/// A snapshot of nats-server 2.10 to 2.14 names its deleted messages only after their contents.
///
///     byte  size  field
///     0     16×n  ranges  first u64, end u64; 1 ... countMax of them, sorted and disjoint
public struct RemovalBlock: Equatable, Sendable {
    /// The maximum number of ranges, each of which may need a read from disk.
    public static let countMax = 1_024

    /// The ranges, which may include messages that do not exist.
    public let ranges: [Range<Sequence>]

    /// Creates a block from its fields.
    public init(ranges: [Range<Sequence>]) { self.ranges = ranges }

    /// The encoded payload, without the block's header.
    public var payload: [UInt8] {
        var bytes: [UInt8] = []
        for range in ranges {
            bytes.appendInteger(range.lowerBound.rawValue)
            bytes.appendInteger(range.upperBound.rawValue)
        }
        return bytes
    }

    /// Decodes a `removals` block.
    ///
    /// - Throws: ``BackupError`` if the block has another kind or an invalid payload.
    public init(_ block: Block) throws(BackupError) {
        guard block.kind == .removals else { throw .misplaced(block.kind) }
        do throws(CodecError) {
            ranges = try block.payload.read { (reader) throws(CodecError) in
                var ranges: [Range<Sequence>] = []
                repeat {
                    let first: Sequence = try reader.identifier()
                    let end: Sequence = try reader.identifier()
                    guard first >= ranges.last?.upperBound ?? .zero, first < end,
                        end.rawValue < MessageBlock.sequenceEnd, ranges.count < Self.countMax
                    else { throw .invalid(field: "range", value: first.rawValue) }
                    ranges.append(first..<end)
                } while reader.remaining > 0
                return ranges
            }
        } catch {
            throw .damaged(error)
        }
    }
}
