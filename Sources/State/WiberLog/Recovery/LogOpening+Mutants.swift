import WiberBase

extension LogOpening {
    /// Treats a damaged group as new, for ``Mutant/damagedIsNew``.
    mutating func openAsNew(_ slot: GroupRecord) {
        tails.append(WALReplay.Tail())
        committed.append(.zero)
        groups.append(
            GroupLog(
                slot: LogSlot(offset: groups.count),
                record: slot,
                hard: HardStateRecord(group: slot.group)
            )
        )
    }
}
