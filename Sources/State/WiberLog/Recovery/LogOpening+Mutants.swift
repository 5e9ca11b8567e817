import WiberBase

extension LogOpening {
    /// Treats a damaged group as new, for ``Mutant/damagedIsNew``.
    mutating func openAsNew(_ slot: GroupSlot) {
        tails.append(WALReplay.Tail())
        committed.append(.zero)
        groups.append(GroupLog(number: groups.count, slot: slot, hard: HardSlot(group: slot.group)))
    }
}
