public import WiberBase
import WiberSubject

/// A request to delete the messages of matching subjects.
public struct SubjectPurge: Equatable, Sendable {
    /// The progress of a purge that takes several calls.
    public struct Progress: Sendable {
        /// The number of subjects left to visit, or `nil` before the first call.
        var left: Int?
        /// The last message that the purge has queued for removal, or 0 if there is none.
        public internal(set) var last = Sequence.zero
        /// The first retained sequence and the last pending removal after the latest batch.
        ///
        /// The purge must wait for both, because it skips messages that other pending deletions
        /// cover.
        var fence = (first: Sequence.zero, last: Sequence.zero)
        /// Whether all of the purge's removals have been queued.
        public var isDecided: Bool { left == 0 }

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
    ///
    /// Subjects are visited from last to first. When a subject is dropped between calls, the last
    /// subject takes its number, and that one has already been visited.
    func advance(_ progress: inout Progress, in topic: inout TopicState) {
        guard topic.isIndexComplete, let count = topic.index?.subjectCount else { return }
        self.pattern.withUnsafeBytes { pattern in
            let end = min(before, topic.floor)
            let literal = Subject.isLiteral(pattern) ? topic.index?.number(of: pattern) ?? -1 : nil
            var left = min(progress.left ?? count, count)
            var found: [MessageIndex.Row] = []
            var visitsLeft = Self.stepMax
            while left > 0, visitsLeft > 0 {
                let number = literal ?? left - 1
                let capacity = TopicState.removalQueueMax - topic.removals.queueCount - found.count
                if number >= 0, literal != nil || topic.index?.matches(number, pattern) == true {
                    guard capacity > 0 else { break }
                    let rows = topic.decide { index, isGone in
                        index.oldest(
                            number,
                            before: end,
                            keep: keep,
                            most: capacity,
                            isGone: isGone
                        )
                    }
                    found += rows
                    if rows.count == capacity { break }  // This subject may have more messages.
                }
                left = literal == nil ? left - 1 : 0
                visitsLeft -= 1
            }
            progress.left = left
            found.sort { $0.sequence < $1.sequence }
            for row in found { topic.removals.add(row) }
            progress.last = found.last?.sequence ?? progress.last
            progress.fence = (topic.openFirst, topic.removals.lastOpen)
        }
    }
}
