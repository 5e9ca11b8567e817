public import WiberBase

/// Objects in the archive whose messages a restored topic takes over in place
/// (docs/design/backups.md#borrowed-objects).
///
///     byte  size  field
///     0     16    totals   the number and the size of the messages that are not in a gap
///     16    n     entry    see ``ArchiveEntry``
public struct ObjectBlock: Equatable, Sendable {
    /// The size of the entry at which a block is full, in bytes.
    public static let target = 128 << 10

    /// The ranges, and the sequences in them that have no message.
    public var entry = ArchiveEntry(previous: .zero, asOf: .zero)
    /// The number and the size of the other messages.
    public var totals = BackupTotals()

    /// Creates a block without ranges.
    public init() {}

    /// The encoded block, including its header.
    public var encoded: [UInt8] {
        var bytes: [UInt8] = []
        totals.encode(into: &bytes)
        return BlockWriter.encode(.objects, bytes + entry.encoded, number: 0, previous: 0)
    }

    /// Decodes an `objects` block.
    ///
    /// - Throws: ``BackupError`` if the block has another kind or an invalid payload.
    public init(_ block: Block) throws(BackupError) {
        guard block.kind == .objects else { throw .misplaced(block.kind) }
        do throws(CodecError) {
            (totals, entry) = try block.payload.read { (reader) throws(CodecError) in
                let totals = try BackupTotals(&reader)
                guard reader.remaining <= ConsumerBlock.recordsMax else {
                    throw .invalid(field: "length", value: UInt64(reader.remaining))
                }
                return (totals, try ArchiveEntry.decode(try reader.slice(reader.remaining), at: 0))
            }
        } catch {
            throw .damaged(error)
        }
    }
}
