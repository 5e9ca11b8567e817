public import WiberBase

/// A job for the read thread that reads a group's segments again after a repair.
///
/// A group whose segments are damaged at startup is *impaired*. It stays out of service, and its
/// entries stay in the write-ahead log, until this job finds its segments intact.
public struct GroupRecovery: Sendable {
    let slot: GroupRecord
    let hard: HardStateRecord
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
    static func lastInSegments(_ hard: HardStateRecord, _ limit: LogIndex?) -> LogIndex {
        limit?.previous ?? hard.segmentEnd
    }

    /// A placeholder for an impaired group, which keeps only its tail in memory and in the WAL.
    static func impaired(_ number: Int, _ recovery: GroupRecovery) -> GroupLog {
        var group = GroupLog(
            slot: LogSlot(offset: number),
            record: recovery.slot,
            hard: recovery.hard
        )
        var stub = RecoveredSegments()
        let last = lastInSegments(recovery.hard, recovery.limit)
        stub.base = EntryID(index: last, term: .zero)
        stub.last = stub.base
        group.restore(stub)
        group.recovery = recovery
        return group
    }
}
