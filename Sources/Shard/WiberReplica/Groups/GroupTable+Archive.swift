package import WiberBase
package import WiberLog
import WiberShardContext
import WiberStorage
import WiberTopic

/// Finds the messages that have left the disk (docs/design/backups.md#the-archive).
extension GroupTable {
    /// Returns the topic's folder in the archive.
    package func archiveFolder(_ slot: GroupSlot) -> String {
        ArchiveName.folder(
            cluster: log.superblock.clusterID,
            group: self[slot].id,
            topic: self[slot].configuration.originalName
        )
    }

    /// Plans a read from the first message at `time`, if that may be only in the archive.
    package func archivePlan(since time: Timestamp, _ slot: GroupSlot) -> ReadPlan? {
        let table = withTopic(slot) { $0.archive }
        guard let position = table.position(since: time) else { return nil }
        let start = table[position].sequences.lowerBound
        if start >= self[slot].configuration.borrowed.end {
            guard case .belowStart = log.groups.index(self[slot].id, of: start) else { return nil }
        }
        return plan(table, position, from: .time(time), byteBudget: 1, slot)
    }

    /// Finds a message that precedes the local log.
    ///
    /// `earlier` has the objects that retention has dropped since a backup began.
    func locateInArchive(
        _ sequence: Sequence,
        _ slot: GroupSlot,
        byteBudget: Int,
        earlier: TopicContents?
    ) -> SequenceLocation? {
        let current = withTopic(slot) { $0.contents }
        let contents = earlier ?? current
        let table = sequence < current.firstSequence ? contents.archive : current.archive
        guard contents.has(sequence), let position = table.position(of: sequence) else {
            return nil
        }
        guard table[position].messages > 0 else {
            return .gap(next: table[position].sequences.upperBound)
        }
        return .plan(plan(table, position, from: .sequence(sequence), byteBudget: byteBudget, slot))
    }

    /// Plans a read of messages again, because their segment is deleted or corrupt.
    func findInArchive(_ plan: ReadPlan) -> ReadPlan? {
        guard let slot = slotOfGroup[plan.group] else { return nil }
        let (start, budget) = plan.wanted
        switch start {
        case .index: return nil
        case .time(let time): return archivePlan(since: time, slot)
        case .sequence(let sequence):
            let location = locateInArchive(sequence, slot, byteBudget: budget, earlier: nil)
            guard case .plan(let found) = location else { return nil }
            return found
        }
    }

    private func plan(
        _ table: ArchiveTable,
        _ position: Int,
        from start: ReadPlan.Start,
        byteBudget: Int,
        _ slot: GroupSlot
    ) -> ReadPlan {
        let (name, borrowed) = (table[position].name, self[slot].configuration.borrowed)
        let following = table[(position + 1)...].first { $0.messages > 0 }
        let place = ArchivePlace(
            folder: borrowed.folder(of: name, besides: archiveFolder(slot)),
            range: table[position],
            following: following?.name.lender == name.lender ? following : nil
        )
        return ReadPlan(place, of: self[slot].id, from: start, byteBudget: byteBudget)
    }
}
