public import WiberBase

/// The block that ends a topic.
///
///     byte  size  field
///     0     8     last          sequence of the last message; 0 if there is none
///     8     8     nextSequence  of the topic
///     16    8     messages      count
///     24    8     bytes         total size of their bodies
///     32    4     consumers     count
public struct EndBlock: Equatable, Sendable {
    /// The sequence of the last message, or zero if there is none.
    public var last: Sequence
    /// The sequence that the topic's next message gets.
    public var nextSequence: Sequence
    /// The number and size of the messages in the preceding blocks.
    public var totals: BackupTotals
    /// The number of consumers in the preceding blocks.
    public var consumers: UInt32

    /// Creates an end block from its fields.
    public init(last: Sequence, nextSequence: Sequence, totals: BackupTotals, consumers: UInt32 = 0)
    {
        self.last = last
        self.nextSequence = nextSequence
        self.totals = totals
        self.consumers = consumers
    }

    /// The encoded payload, without the block's header.
    public var payload: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendInteger(last.rawValue)
        bytes.appendInteger(nextSequence.rawValue)
        totals.encode(into: &bytes)
        bytes.appendInteger(consumers)
        return bytes
    }

    /// Decodes an `end` block.
    ///
    /// - Throws: ``BackupError`` if the block has another kind or an invalid payload.
    public init(_ block: Block) throws(BackupError) {
        guard block.kind == .end else { throw .misplaced(block.kind) }
        do throws(CodecError) {
            self = try block.payload.read { (reader) throws(CodecError) in
                let end = EndBlock(
                    last: try reader.identifier(),
                    nextSequence: try reader.identifier(),
                    totals: try BackupTotals(&reader),
                    consumers: try reader.integer()
                )
                guard reader.remaining == 0, end.last < end.nextSequence,
                    end.nextSequence.rawValue < MessageBlock.sequenceEnd
                else { throw .invalid(field: "nextSequence", value: end.nextSequence.rawValue) }
                return end
            }
        } catch {
            throw .damaged(error)
        }
    }
}
