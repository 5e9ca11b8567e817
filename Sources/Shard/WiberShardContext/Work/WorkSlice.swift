import WiberBase

/// The estimated cost of one piece of work for a group, in the units of ``WorkMeter``.
package enum GroupCost: Int {
    /// One step of a Raft state machine.
    case step = 1_024
    /// The work for a dirty group at the end of a turn.
    case endOfTurn = 4_096
    /// Decoding and checking a Raft message.
    case message = 6_144
    /// The visit of a sweep.
    case visit = 12_288
    /// Taking over one consumer.
    case consumer = 24_576
    /// A change of the role, which is logged and reaches every component.
    case roleChange = 32_768
}

/// The part of a turn that one loop over groups may use (docs/design/elections.md#paced-failover).
///
/// The loop checks ``hasTime`` before each group, and leaves the others for a later turn. The first
/// group always fits, so no loop can starve.
package struct WorkSlice {
    package enum Size {
        /// No limit, for a node with few groups.
        case unlimited
        /// Half of an activity's budget, unless the turn is already long.
        case normal
        /// A sixteenth of that budget.
        case small
    }

    private let work: WorkMeter
    private let size: Size
    private let start: Int

    package init(_ work: WorkMeter, _ size: Size) {
        self.work = work
        self.size = size
        start = work.groupWork
    }

    /// Whether the loop may take another group.
    package var hasTime: Bool {
        if Mutant.groupWorkUnlimited.isOn { return true }
        let used = work.groupWork &- start
        guard size != .unlimited, used > work.budget / 16 else { return true }
        return size == .normal && used < work.budget / 2 && !work.isTurnLong
    }
}
