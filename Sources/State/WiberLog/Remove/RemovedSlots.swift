import WiberBase

/// The slots of removed replicas, on their way from the last flush to their reuse.
struct RemovedSlots: Sendable {
    /// Slots before their last flush, after it, and with files ready to delete.
    var ending: [LogSlot] = []
    var ended: [LogSlot] = []
    var discarded: [LogSlot] = []
    /// The number of slots whose replica was removed.
    var count = 0
    /// The slots that other groups may take over.
    private var reusable: [LogSlot] = []

    var hasFlushWork: Bool { !discarded.isEmpty || !ending.isEmpty }

    /// Takes the slots for which the next flush is the last.
    mutating func takeEnding() -> [LogSlot] {
        defer { ending = [] }
        return ending
    }

    /// Records the removals that a job has made durable, and returns their number.
    static func noteMarked(
        _ completions: [LogCompletion],
        _ slots: [GroupID: LogSlot],
        _ groups: inout TypedArray<LogSlot, GroupLog>
    ) -> UInt64 {
        var count: UInt64 = 0
        for case .removed(let group) in completions {
            guard let slot = slots[group] else { continue }
            groups[slot].removal = .marked
            count += 1
        }
        return count
    }

    /// Takes the steps that delete the files of up to 16 removed replicas.
    mutating func takeDiscarded(
        _ groups: TypedArray<LogSlot, GroupLog>
    ) -> (steps: [DiskStep], slots: [LogSlot]) {
        let slots = Array(discarded.prefix(16))
        discarded.removeFirst(slots.count)
        guard !slots.isEmpty else { return ([], []) }
        let steps = slots.flatMap { groups[$0].record.discardSteps }
        return (steps + [.syncDirectory(path: "topics")], slots)
    }

    /// Records the last flushes and the deletions of a finished job.
    mutating func noteFlushed(_ job: FlushJob, _ groups: inout TypedArray<LogSlot, GroupLog>) {
        ended += job.removals.ending
        for slot in job.removals.gone {
            groups[slot].removal = .gone
            groups[slot].unlistedBytes = 0
        }
    }

    // MARK: Reuse

    /// Makes the slots of forgotten groups reusable, once their files are deleted.
    mutating func release(
        in groups: TypedArray<LogSlot, GroupLog>,
        where isForgotten: (GroupID) -> Bool
    ) {
        guard count > reusable.count else { return }
        reusable = groups.indices.filter {
            groups[$0].removal == .gone && isForgotten(groups[$0].id)
        }
    }

    /// Gives a new group a reusable slot or an additional one.
    ///
    /// - Returns: The slot, and the group that had it before.
    mutating func place(
        _ record: GroupRecord,
        in groups: inout TypedArray<LogSlot, GroupLog>
    ) -> (slot: LogSlot, former: GroupID?) {
        var record = record
        while let slot = reusable.popLast() {
            let old = groups[slot]
            guard old.removal == .gone else { continue }
            (record.number, record.generation) = (old.record.number, old.record.generation + 1)
            groups[slot] = GroupLog(
                slot: slot,
                record: record,
                hard: old.hard.reused(by: record.group)
            )
            // Both flags say that a list already contains the slot.
            groups[slot].isDue = old.isDue
            groups[slot].notedGeneration = old.notedGeneration
            count -= 1
            return (slot, old.id)
        }
        let slot = groups.endIndex
        record.number = UInt64(slot.offset)
        groups.append(
            GroupLog(slot: slot, record: record, hard: HardStateRecord(group: record.group))
        )
        return (slot, nil)
    }
}
