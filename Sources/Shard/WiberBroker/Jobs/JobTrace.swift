package import WiberBase

/// The last event of a job that its queue's deduplication window has (docs/design/jobs.md#outcomes).
package struct JobTrace: Equatable {
    /// The job's end, or `nil` if the queue does not know it.
    package var outcome: JobOutcome?
    /// The time of the event.
    package var time: Timestamp
    /// The last row of the event, which may be a result, unless only the leader's memory has it.
    package var sequence: Sequence?
    /// For an end, the time of the publish, if the queue knows it.
    package var created: Timestamp?
    /// The last time at which the job is known to have been the newest with its ID, or zero.
    package var newestAt = Timestamp.zero
    /// Whether the end counts for a certain job only if ``created`` or its result names that job.
    package var needsProof = false

    package init(outcome: JobOutcome? = nil, time: Timestamp, sequence: Sequence? = nil) {
        self.outcome = outcome
        self.time = time
        self.sequence = sequence
    }

    /// Returns whether two traces come from the remnants of one end.
    package func isSameEnd(as other: JobTrace) -> Bool {
        outcome == other.outcome && sequence == other.sequence
            && (sequence != nil || time == other.time)
    }
}
