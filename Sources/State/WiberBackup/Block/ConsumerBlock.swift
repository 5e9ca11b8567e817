public import WiberBase

/// A piece of a checkpoint of the topic's consumers, as of the same moment as its messages.
///
/// The records are those of the topic's state entries. The node that restores them checks them.
///
///     byte  size  field
///     0     8     last          sequence of the topic's last message; 0 if there is none
///     8     8     nextSequence  of the topic
///     16    n     records       1 ... recordsMax bytes
public struct ConsumerBlock: Equatable, Sendable {
    /// The maximum size of the records, which must fit into one log entry.
    public static let recordsMax = 768 << 10
    /// The first byte of a position record.
    private static let positionTag: UInt8 = 16

    /// The sequence of the last message, which must be restored before this block.
    public let last: Sequence
    /// The sequence that the topic's next message gets.
    public let nextSequence: Sequence
    /// The encoded records.
    public let records: [UInt8]

    /// Creates a block from its fields.
    public init(last: Sequence, nextSequence: Sequence, records: [UInt8]) {
        self.last = last
        self.nextSequence = nextSequence
        self.records = records
    }

    /// Whether the records are the positions of a mirror or of sources, which have their own block.
    public var hasPositions: Bool { records.first == Self.positionTag }

    /// The encoded payload, without the block's header.
    public var payload: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendInteger(last.rawValue)
        bytes.appendInteger(nextSequence.rawValue)
        return bytes + records
    }

    /// Decodes a `consumers` block.
    ///
    /// - Throws: ``BackupError`` if the block has another kind or an invalid payload.
    public init(_ block: Block) throws(BackupError) {
        guard block.kind == .consumers else { throw .misplaced(block.kind) }
        do throws(CodecError) {
            self = try block.payload.read { (reader) throws(CodecError) in
                let last: Sequence = try reader.identifier()
                let next: Sequence = try reader.identifier()
                guard last < next, next.rawValue < MessageBlock.sequenceEnd else {
                    throw .invalid(field: "nextSequence", value: next.rawValue)
                }
                guard (1...Self.recordsMax).contains(reader.remaining) else {
                    throw .invalid(field: "length", value: UInt64(reader.remaining))
                }
                let records = Array(try reader.slice(reader.remaining))
                return ConsumerBlock(last: last, nextSequence: next, records: records)
            }
        } catch {
            throw .damaged(error)
        }
    }
}
