/// A bug in the driver around a correct Raft state machine.
///
/// The exploration must detect each one.
package enum Misbehaviour: CaseIterable, Sendable {
    /// Reports entries as durable as soon as they are queued for the disk.
    case logDurableTooEarly
    /// Reports the term and vote as durable as soon as they are queued for the disk.
    case hardStateDurableTooEarly
    /// Restarts with term 0 and no vote.
    case hardStateForgotten
    /// Restarts with the term but without the vote.
    case voteForgotten
    /// Restarts without the last entry on the disk.
    case lastEntryForgotten
    /// Makes every candidate's log appear up to date.
    case upToDateCheckSkipped
    /// Tells a follower that every entry sent to it is committed.
    case commitTooHigh
    /// Makes an append's previous term match the entry that the follower has at that index.
    case previousNotChecked
}
