import WiberBackup
import WiberBase
import WiberTopic

/// Notices a primary that has lost messages which its standby has
/// (docs/design/standby.md#roles-and-epochs).
///
/// An old copy of a disk has the same identity, and gives their sequences to other messages. After
/// each interruption, the standby therefore reads its last message again.
struct LogContinuity {
    private enum State { case unchecked, confirmed, broken }

    private var state = State.unchecked

    /// Returns the first sequence to ask for, if the standby lacks the messages from `next` on.
    func start(before next: Sequence) -> Sequence {
        state == .confirmed ? next : max(Sequence(1), next.previous)
    }

    /// Notes a failed request, after which the primary may have restarted.
    mutating func interrupt() { if state == .confirmed { state = .unchecked } }

    /// Returns whether a part of the primary continues the standby's log, which ends with `tail`.
    mutating func accept(_ part: BackupPart, after tail: Tail) -> Bool {
        // A remnant can stand for a message that the standby has skipped.
        let last = part.messages.prefix { $0.sequence < tail.nextSequence }.last { !$0.isRemnant }
        if part.topic.nextSequence < tail.nextSequence {
            state = .broken
        } else if let last {
            state = last.time > tail.lastTime ? .broken : .confirmed
        } else if state == .unchecked {
            state = .confirmed
        }
        return state == .confirmed
    }
}
