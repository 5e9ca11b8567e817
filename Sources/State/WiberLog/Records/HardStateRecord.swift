import WiberBase

/// A group's term, vote and log bounds, stored in `hard` at the same index as in `groups`.
///
///     byte  size  field
///     0     16    see ``TwoCopyRecord``; magic "WHS1"
///     16    8     group
///     24    8     term          Raft's current term
///     32    8     votedFor      a node, or 0
///     40    8     logStart      the first index of the log
///     48    8     segmentEnd    segments are durable up to this index
///     56    6     voided        the last WAL batch whose records of this group are void,
///                               because its log was replaced or removed
///     62    2     epoch         selects the segment directory; all ones for a removed replica,
///                               which keeps only its term and vote
struct HardStateRecord: TwoCopyRecord {
    static let magic: UInt32 = 0x3153_4857
    static let recordSize = 64
    static let path = "hard"

    var generation: UInt64 = 1
    var group: GroupID
    var term = Term.zero
    var votedFor = NodeID.zero
    var logStart = LogIndex(1)
    var segmentEnd = LogIndex.zero
    var voided: UInt64 = 0
    var epoch: UInt16 = 0

    private static let voidedBits: UInt64 = 48
    private static let removedEpoch = UInt16.max

    /// Whether the replica has been removed from this node.
    var isRemoved: Bool { epoch == Self.removedEpoch }

    /// The slot of the removed replica, whose WAL records through `batch` become void.
    func removed(voidedThrough batch: UInt64) -> HardStateRecord {
        var hard = HardStateRecord(group: group)
        hard.generation = generation
        hard.term = term
        hard.votedFor = votedFor
        hard.voided = batch
        hard.epoch = Self.removedEpoch
        return hard
    }

    /// The slot of a new group that takes over this one, without a term or a vote.
    ///
    /// It keeps ``voided``, because the WAL may still have records of the former group.
    func reused(by group: GroupID) -> HardStateRecord {
        HardStateRecord(generation: generation, group: group, voided: voided)
    }

    func encodeFields(into bytes: inout [UInt8]) {
        bytes.appendInteger(group.rawValue)
        bytes.appendInteger(term.rawValue)
        bytes.appendInteger(votedFor.rawValue)
        bytes.appendInteger(logStart.rawValue)
        bytes.appendInteger(segmentEnd.rawValue)
        let mask: UInt64 = 1 << Self.voidedBits - 1
        bytes.appendInteger(UInt64(epoch) << Self.voidedBits | voided & mask)
    }

    static func decodeFields(
        _ reader: inout ByteReader,
        generation: UInt64
    ) throws(CodecError) -> HardStateRecord {
        var slot = HardStateRecord(group: try reader.identifier())
        slot.generation = generation
        slot.term = try reader.identifier()
        slot.votedFor = try reader.identifier()
        slot.logStart = try reader.identifier()
        slot.segmentEnd = try reader.identifier()
        let word = try reader.integer(UInt64.self)
        slot.voided = word & (1 << voidedBits - 1)
        slot.epoch = UInt16(word >> voidedBits)
        return slot
    }
}
