package import WiberBase
package import WiberRaft

/// One step of a group's Raft state machine, as reported to ``RaftDriver/watcher``.
package struct RaftStep {
    package let group: GroupID
    /// The group's ``Group/stepCount``.
    ///
    /// Steps are consecutive unless the state machine was replaced.
    package let count: UInt64
    package let input: Input
    /// The effects of the step, in order.
    ///
    /// They have not been performed yet.
    package let effects: [Effect]
    /// The state machine before the step.
    package let before: Raft
    /// The state machine after the step.
    package let after: Raft
}
