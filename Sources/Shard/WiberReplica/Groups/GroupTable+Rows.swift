package import WiberBase
import WiberLog
import WiberStorage
package import WiberTopic

/// Finds entries as they are stored, for the readers that need the digests of deleted messages.
extension GroupTable {
    /// Finds the applied entry with the rows from `sequence` on, which may be a relocation.
    ///
    /// A gap has neither a digest in the window, nor a message that is on this disk.
    package func locateRows(
        from sequence: Sequence,
        _ slot: GroupSlot,
        byteBudget: Int = 1 << 20,
        relocations: RelocationTable? = nil
    ) -> SequenceLocation {
        let id = self[slot].id
        let table = relocations ?? withTopic(slot) { $0.relocations }
        if let index = table.index(covering: sequence) {
            if let chunk = log.groups.chunk(id, at: index) { return .chunk(chunk) }
            if let plan = log.groups.plan(id, from: index, byteBudget: 1) { return .plan(plan) }
        }
        let location = log.groups.index(id, of: sequence, byteBudget: byteBudget)
        guard case .belowStart(let first) = location else { return applied(location, slot) }
        return .gap(next: Swift.min(first, table.start(after: sequence) ?? first))
    }

    /// Whether a leader may relocate a topic's messages; in a tiered one, the archive frees space.
    package func mayRelocate(_ slot: GroupSlot) -> Bool {
        self[slot].id != .meta && withSettings(slot) { !$0.isTiered && !$0.isRestoring }
            && withTopic(slot) { $0.archive.isEmpty }
    }

    /// Finds an applied entry at or before the first message at `time`, apart from relocations.
    func locateEntry(at time: Timestamp, _ slot: GroupSlot) -> SequenceLocation {
        applied(log.groups.index(self[slot].id, at: time, byteBudget: 1), slot)
    }

    private func applied(_ location: MessageLocation, _ slot: GroupSlot) -> SequenceLocation {
        switch location {
        case .memory(let index):
            guard index <= self[slot].applied,
                let chunk = log.groups.chunk(self[slot].id, at: index)
            else { return .end }
            return .chunk(chunk)
        case .segment(let plan): return .plan(plan)
        case .belowStart(let first): return .gap(next: first)
        case .beyondEnd: return .end
        }
    }
}
