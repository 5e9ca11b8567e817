public import WiberBase

/// A job for the read thread that reads a group's segments again after a repair.
///
/// A group whose segments are damaged at startup is *impaired*. It stays out of service, and its
/// entries stay in the write-ahead log, until this job finds its segments intact.
public struct GroupRecovery: Sendable {
    let slot: GroupSlot
    let hard: HardSlot
    let limit: LogIndex?
    let sparseInterval: Int

    /// The segments of a group, all of which were found intact.
    public struct Outcome: Sendable {
        let segments: RecoveredSegments
    }

    /// The group whose segments are read.
    public var group: GroupID { slot.group }

    /// Reads the required segments, and truncates the entries that the WAL has durably too.
    ///
    /// - Throws: ``LogError/damaged(_:)`` with the first damage and any repair action, or
    ///   ``LogError/disk(_:)``, after which the process must exit.
    public func run(on disk: any Disk) throws(LogError) -> Outcome {
        let outcome = try read(disk)
        do throws(DiskError) {
            try outcome.segments.removeUnneeded(on: disk)
            try RecoveredSegments.run(outcome.segments.cuts, on: disk)
        } catch {
            throw .disk(error)
        }
        return outcome
    }

    /// Reads the segments without changing them.
    func read(_ disk: any Disk) throws(LogError) -> Outcome {
        var recovery = SegmentRecovery(
            disk,
            group: slot,
            hard: hard,
            limit: limit,
            sparseInterval: sparseInterval
        )
        try recovery.run()
        return Outcome(segments: recovery.result)
    }

    /// Reads the segments at startup, and repairs all damage that needs no other replica.
    ///
    /// - Throws: ``LogError/damaged(_:)`` with the first damage that cannot be repaired locally.
    func readRepairing(
        _ disk: any Disk,
        _ note: (Damage) -> Void
    ) throws(LogError) -> Outcome {
        var last: Damage?
        while true {
            do throws(LogError) {
                return try read(disk)
            } catch .damaged(let list) {
                guard let damage = list.first,
                    case .bytes(_, let offset, let bytes)? = damage.repairAction
                else { throw .damaged(list) }
                guard damage != last else {
                    let what = "\(damage.what), and the disk did not retain the repair"
                    throw .damaged([Damage(path: damage.path, offset: offset, what: what)])
                }
                last = damage
                try write(bytes, damage.path, at: offset, on: disk)
                note(damage)
            }
        }
    }

    private func write(
        _ bytes: [UInt8],
        _ path: String,
        at offset: Int,
        on disk: any Disk
    ) throws(LogError) {
        let steps = PendingRepair.steps(path: path, offset: offset, bytes: bytes)
        do throws(DiskError) {
            for step in steps { try step.run(on: disk) }
        } catch {
            throw .disk(error)
        }
    }
}

extension GroupLog {
    /// The last entry that an impaired group had in segments.
    static func lastInSegments(_ hard: HardSlot, _ limit: LogIndex?) -> LogIndex {
        limit?.previous ?? hard.segmentEnd
    }

    /// A placeholder for an impaired group, which keeps only its tail in memory and in the WAL.
    static func impaired(_ number: Int, _ recovery: GroupRecovery) -> GroupLog {
        var group = GroupLog(number: number, slot: recovery.slot, hard: recovery.hard)
        var stub = RecoveredSegments()
        let last = lastInSegments(recovery.hard, recovery.limit)
        stub.base = EntryID(index: last, term: .zero)
        stub.last = stub.base
        group.restore(stub)
        group.recovery = recovery
        return group
    }
}

extension LogStore {
    /// The groups that are out of service for a repair or a snapshot, in ascending order.
    public var impairedGroups: [GroupID] {
        groups.filter { $0.isImpaired && $0.removal == nil }.map(\.id).sorted()
    }

    /// Whether a group is out of service because of a repair, a snapshot or its removal.
    public func isImpaired(_ group: GroupID) -> Bool {
        slots[group].map { groups[$0].isImpaired } ?? false
    }

    /// The job that reads a group's damaged segments again, or `nil` if they are intact.
    public func recovery(of group: GroupID) -> GroupRecovery? {
        slots[group].flatMap { groups[$0].recovery }
    }

    /// Returns a group with repaired segments to service, unless its tail is damaged too.
    ///
    /// - Returns: The state that startup would have reported, or `nil` if entries are still
    ///   missing.
    public mutating func heal(_ group: GroupID, _ outcome: GroupRecovery.Outcome) -> Recovery.Group?
    {
        guard let slot = slots[group], groups[slot].recovery != nil, groups[slot].install == nil,
            groups[slot].removal == nil
        else { return nil }
        let stub = groups[slot]
        var healed = GroupLog(number: stub.number, slot: stub.slot, hard: stub.hard)
        healed.restore(outcome.segments)
        healed.recordedCommit = stub.recordedCommit
        let needed = max(outcome.segments.committed, stub.hard.segmentEnd)
        if stub.walDamage != nil {
            healed.walDamage = stub.walDamage
            healed.walDamage?.needed = needed
            healed.notedGeneration = stub.notedGeneration
            groups[slot] = healed
            checkEnd(slot)
            return nil
        }
        let isContinued = stub.isEmpty || outcome.segments.last.index == stub.base.index
        let follows = stub.entries.first.map {
            $0.chunk.header.previousChecksum == healed.lastHeader?.checksum ?? 0
        }
        guard isContinued, follows ?? true,
            (stub.isEmpty ? healed.last.index : stub.last.index) >= needed
        else {
            return nil
        }
        var tail: [Chunk] = []
        for position in 0..<stub.entries.count {
            let entry = stub.entries[position]
            healed.append(entry.chunk, generation: entry.generation)
            tail.append(entry.chunk)
        }
        healed.notedGeneration = stub.notedGeneration
        healed.advance(commit: needed)
        groups[slot] = healed
        noteFlushable(slot)
        return LogOpening.describe(healed, tail)
    }
}
