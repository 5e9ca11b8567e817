import WiberBase

/// The stages of a replica's removal, each of which is durable before the next one begins.
enum Removal: Sendable {
    /// The flush thread finishes its work for the group.
    case ending
    /// The next log job records the removal in the group's hard state record.
    case marking
    /// The removal is durable, but the files still exist.
    case marked
    /// The files are being removed.
    case discarding
    /// Only the slot is left, which keeps the term and vote until another group reuses it.
    case gone
}

extension GroupRecord {
    /// The steps that delete a group's segments and then its empty directories.
    ///
    /// They are durable once the directory `topics` is synced.
    var discardSteps: [DiskStep] {
        let directories = [directory(1), directory(2), directory(0)]
        return directories.flatMap { path in
            [DiskStep.clear(path: path), .removeDirectory(path: path)]
        }
    }
}

extension GroupLog {
    /// An empty log that keeps only the group's identity, term and vote.
    ///
    /// The vote must outlive the log, because the group may return to this node in the same term.
    func removed(voidedThrough batch: UInt64) -> GroupLog {
        var log = GroupLog(
            slot: slot,
            record: record,
            hard: hard.removed(voidedThrough: batch)
        )
        log.isDue = isDue
        log.notedGeneration = notedGeneration
        log.removal = .marking
        log.unlistedBytes = segmentBytes
        return log
    }

    /// A group that an earlier process removed, and whose files exist unless `isGone` is set.
    static func removed(
        _ number: Int,
        _ slot: GroupRecord,
        _ hard: HardStateRecord,
        isGone: Bool
    ) -> GroupLog {
        var log = GroupLog(slot: LogSlot(offset: number), record: slot, hard: hard)
        log.removal = isGone ? .gone : .marked
        return log
    }
}
