import WiberBase
import WiberLog
import WiberStorage

/// The repair of one damaged region, and the reads that wait for it.
struct RepairTask {
    /// The maximum number of entries in one request.
    static let spanMax: UInt64 = 256
    /// The maximum size of the entries in one reply, in bytes.
    ///
    /// A single entry may exceed it.
    static let byteBudget = 256 << 10

    let damage: Damage
    let repairAction: RepairAction
    /// The time from which the repair's timeout is measured.
    var since: Instant
    /// The number of entries to request.
    let span: UInt64
    /// The reads to repeat after the repair.
    var waiters: [PendingRead] = []
    /// Whether an impaired group waits for the repair, which is then retried indefinitely.
    var isForRecovery = false
    /// The time of the outstanding request, or `nil` if there is none.
    var requestedAt: Instant?
    /// The number of requests so far, which selects the next source.
    var attempts = 0
    /// The earliest time for the next request.
    var nextRequestAt: Instant
    /// Whether the repair has been passed to the flush thread.
    var isWriting = false

    init(_ damage: Damage, _ repairAction: RepairAction, span: UInt64, at now: Instant) {
        self.damage = damage
        self.repairAction = repairAction
        self.span = span
        since = now
        nextRequestAt = now
    }

    var group: GroupID { repairAction.group }
    /// Whether the damaged entry is in a compacted file, which only another compaction can repair.
    var isInCompactedSegment: Bool {
        if case .entry = repairAction { return GroupLogs.isCompacted(damage.path) }
        return false
    }

    /// The range to request, or `nil` if the repair needs no other replica.
    ///
    /// A `last` of zero requests the start of the log.
    var wanted: (first: LogIndex, last: LogIndex)? {
        switch repairAction {
        case .entry(_, let position):
            let last = position.index.rawValue.addingReportingOverflow(span - 1)
            return (position.index, LogIndex(last.overflow ? .max : last.partialValue))
        case .start(_, let first): return (first, .zero)
        case .bytes, .file: return nil
        }
    }

    func isSame(as other: Damage) -> Bool {
        damage.path == other.path && damage.offset == other.offset
    }
}
