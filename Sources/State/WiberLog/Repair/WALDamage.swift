public import WiberBase

/// The tail of a group's log after damage to the write-ahead log
/// (docs/design/write-ahead-log.md#torn-writes).
///
/// The group is out of service, so it neither votes nor acknowledges. If every lost entry is a hole
/// with a known index and term, the originals are fetched from any replica. Otherwise the group is
/// suspect (docs/design/repair.md#suspect-logs). Its log then restarts after its segments, and
/// catches up on everything that was committed when the process started.
struct WALDamage: Sendable {
    /// The entries and holes that the WAL had after the segments.
    var rows: [BatchRow]
    /// Whether unknown entries may be lost.
    var isSuspect: Bool
    /// The first lost entry.
    ///
    /// Earlier entries are already durable in their WAL file.
    let firstHole: LogIndex
    /// The last index that the segments prove to be committed.
    var needed: LogIndex
    /// The generation of the newest WAL file that has the rows or the suspect marker.
    var generation: UInt64

    init(_ tail: WALReplay.Tail, needed: LogIndex, generation: UInt64) {
        rows = tail.rows
        isSuspect = tail.isSuspect
        firstHole = tail.rows.first { $0.hole != nil }?.index ?? .zero
        self.needed = needed
        self.generation = generation
    }

    /// The position of an entry in ``rows``.
    func position(of index: LogIndex) -> Int? {
        var low = 0
        var high = rows.count
        while low < high {
            let middle = (low + high) / 2
            if rows[middle].index < index { low = middle + 1 } else { high = middle }
        }
        return low < rows.count && rows[low].index == index ? low : nil
    }

    func row(at index: LogIndex) -> BatchRow? { position(of: index).map { rows[$0] } }

    /// The rows that record this state in a batch.
    func marks(_ group: GroupID) -> [BatchRow] {
        if Mutant.woundForgotten.isOn { return rows.filter { $0.chunk != nil } }
        return isSuspect ? [.mark(RecordHeader(.suspect, group))] + rows : rows
    }
}

/// Identifies an entry that a log has lost, so that another replica can supply it.
public struct LostEntry: Hashable, Sendable {
    /// The entry's index in the Raft log.
    public var index: LogIndex
    /// The term in which the entry was created.
    public var term: Term
    /// The CRC-32C of the whole encoded entry.
    public var checksum: UInt32

    /// Creates the identifier from the fields of a write-ahead log row.
    public init(index: LogIndex, term: Term, checksum: UInt32) {
        self.index = index
        self.term = term
        self.checksum = checksum
    }

    init(_ header: RecordHeader) {
        self.init(index: header.index, term: header.term, checksum: header.checksum)
    }
}
