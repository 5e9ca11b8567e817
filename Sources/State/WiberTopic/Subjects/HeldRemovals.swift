import WiberBase
import WiberSubject

/// The removals that wait until no subject can exceed its limit
/// (docs/design/subject-index.md#replaced-values).
///
/// A publish replaces nothing while the subject index loads. If the new message were removed first,
/// the old one would be within the limit again, and would stay for good. A held message therefore
/// still exists, and counts toward the limit of its subject.
struct HeldRemovals {
    private var rows: [MessageIndex.Row] = []

    var count: Int { rows.count }

    /// Whether a removal must wait, unless the excess of its subject is known to be gone.
    static func mustWait(in topic: borrowing TopicState) -> Bool {
        topic.enforcesFormerLimit
            || LimitSweep.holdsRemovals(in: topic) && LimitSweep.awaitsPass(in: topic)
    }

    mutating func add(_ row: MessageIndex.Row) { rows.append(row) }

    /// Queues the held removals of a topic, unless they must still wait.
    static func release(in topic: inout TopicState) {
        guard topic.held.count > 0, !mustWait(in: topic) else { return }
        let rows = topic.held.rows
        topic.held.rows = []
        // A retention hold may have been set meanwhile.
        for row in rows where row.sequence < topic.floor {
            topic.removeAtOnce(row.sequence, length: row.length)
        }
        topic.subjects.count(steps: rows.count)
    }
}
