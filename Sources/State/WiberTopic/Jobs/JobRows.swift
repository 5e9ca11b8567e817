public import WiberBase
import WiberSubject

/// The leader's queries about the index rows of one job ID (docs/design/jobs.md#unique-ids).
public enum JobRows {
    /// Returns the newest message under a ``JobIdentity/indexName``, or `nil` if there is none.
    ///
    /// The message may be uncommitted. It counts until its removal is in the log, because a queued
    /// removal can reach the log after a new job, and a crash in between would leave both jobs.
    ///
    /// - Throws: ``AdmissionRefusal/subjectsUnknown`` if the index or the name is not loaded.
    public static func newest(
        named name: UnsafeRawBufferPointer,
        in topic: borrowing TopicState
    ) throws(AdmissionRefusal) -> Sequence? {
        guard topic.isIndexComplete else { throw .subjectsUnknown }
        var end = topic.openChunk.next
        if Mutant.uniqueIDIgnoresUncommitted.isOn { end = topic.appliedNextSequence }
        let number = topic.subjects.index?.number(of: name)
        if let number,
            let rows = topic.subjects.index?.rows(number, from: topic.openFirst, before: end)
        {
            for row in rows.reversed() {
                topic.subjects.count(steps: 1)
                if !topic.removals.isTaken(row.sequence) { return row.sequence }
            }
        }
        guard CachedSubject(number, in: topic).isComplete else { throw .subjectsUnknown }
        return nil
    }
}
