public import WiberBase
import WiberSubject

/// A request to delete the messages of matching subjects.
public struct SubjectPurge: Equatable, Sendable {
    /// The progress of a purge that takes several calls.
    public struct Progress: Sendable {
        /// The position among the subjects, or `nil` before the first call.
        var walk: SubjectWalk?
        /// The last message that the purge has queued for removal, or 0 if there is none.
        public internal(set) var last = Sequence.zero
        /// The first retained sequence and the last pending removal after the latest batch.
        ///
        /// The purge must wait for both, because it skips messages that other pending deletions
        /// cover.
        var fence = (first: Sequence.zero, last: Sequence.zero)
        /// Whether all of the purge's removals have been queued.
        public var isDecided: Bool { walk?.isDone == true }

        /// Creates the progress of a purge that has not started.
        public init() {}
    }

    /// The maximum number of subjects that one step visits.
    private static let stepMax = 4_096

    /// The subjects to purge, which may contain wildcards.
    public var pattern: [UInt8]
    /// Only messages before this sequence are deleted.
    public var before: Sequence
    /// The number of newest messages before `before` to keep for each subject.
    public var keep: UInt64

    /// Creates a request from its fields.
    public init(pattern: [UInt8], before: Sequence, keep: UInt64) {
        self.pattern = pattern
        self.before = before
        self.keep = keep
    }

    /// Queues the next batch of removals in a topic.
    func advance(_ progress: inout Progress, in topic: inout TopicState) {
        guard topic.isIndexComplete else { return }
        var walk = progress.walk ?? SubjectWalk(pattern: pattern)
        let numbers = topic.subjects.advance(&walk, most: Self.stepMax)
        let end = min(before, topic.floor)
        var found: [MessageIndex.Row] = []
        for number in numbers {
            let capacity = max(
                0,
                TopicState.removalQueueMax - topic.removals.queueCount - found.count
            )
            let rows = topic.decide { index, isGone in
                index.oldest(number, before: end, keep: keep, most: capacity, isGone: isGone)
            }
            found += rows
            // This subject may have more messages.
            if rows.count == capacity, let subject = topic.index?.subject(number) {
                walk.resume(at: subject)
                break
            }
        }
        progress.walk = walk
        found.sort { $0.sequence < $1.sequence }
        for row in found { topic.removals.add(row) }
        progress.last = found.last?.sequence ?? progress.last
        progress.fence = (topic.openFirst, topic.removals.lastOpen)
    }
}
