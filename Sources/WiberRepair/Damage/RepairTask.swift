import WiberBase
import WiberLog
import WiberStorage

/// A damaged place that is being put right, and who waits for it.
struct RepairTask {
    /// The most entries that are asked for at once.
    static let spanMax: UInt64 = 256
    /// The most bytes of entries that are asked for at once, unless one is larger.
    static let byteBudget = 256 << 10

    let damage: Damage
    let repairAction: RepairAction
    var since: Instant
    /// How many entries to ask for.
    let span: UInt64
    /// Reads that go on once this is repaired.
    var waiters: [PendingRead] = []
    /// Whether an impaired group waits for it: then it is never given up.
    var isForRecovery = false
    /// When the node that was asked last was asked; `nil` if no answer is due.
    var askedAt: Instant?
    /// How many nodes were asked so far.
    var asked = 0
    /// When the next node may be asked.
    var nextAsk: Instant
    /// Whether the flush thread has what is needed.
    var isWriting = false

    init(_ damage: Damage, _ repairAction: RepairAction, span: UInt64, at now: Instant) {
        self.damage = damage
        self.repairAction = repairAction
        self.span = span
        since = now
        nextAsk = now
    }

    var group: GroupID { repairAction.group }
    /// Whether it is in a file that was written anew, and is put right by writing it anew once more.
    var isInCompactedSegment: Bool {
        if case .entry = repairAction { return LogStore.isCompacted(damage.path) }
        return false
    }

    /// The entries to ask other replicas for: those from an entry on, or the log's start.
    var wanted: (first: LogIndex, last: LogIndex)? {
        switch repairAction {
        case .entry(_, let place):
            let last = place.index.rawValue.addingReportingOverflow(span - 1)
            return (place.index, LogIndex(last.overflow ? .max : last.partialValue))
        case .start(_, let first): return (first, .zero)
        case .bytes, .file: return nil
        }
    }

    func isSame(as other: Damage) -> Bool {
        damage.path == other.path && damage.offset == other.offset
    }
}
