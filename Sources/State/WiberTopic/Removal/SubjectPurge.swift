public import WiberBase
import WiberSubject

/// A request to delete the messages of matching subjects.
public struct SubjectPurge: Equatable, Sendable {
    /// The progress of a purge that takes several calls.
    public struct Progress {
        /// The position among the subjects, or `nil` before the first call.
        var cursor: SubjectCursor?
        /// The end of the sequences to purge, which a retention hold can lower.
        var end = Sequence(.max)
        /// Whether a retention hold has lowered the end, so that matching messages may remain.
        public internal(set) var wasHeld = false
        /// The subject of the last part, and the number of its messages that have been spared.
        var spared: (subject: [UInt8], count: UInt64) = ([], 0)
        /// The last message that the purge has queued for removal, or 0 if there is none.
        public internal(set) var last = Sequence.zero
        /// The first retained sequence and the last pending removal after the latest batch.
        ///
        /// The purge must wait for both, because it skips messages that other pending deletions
        /// cover.
        var fence = (first: Sequence.zero, last: Sequence.zero)
        /// Whether all of the purge's removals have been queued.
        public var isDecided: Bool { cursor?.isDone == true }

        /// The read of the index files that must end before the purge can continue.
        public var pendingRead: IndexRead? { cursor?.pendingRead }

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
    /// Whether messages under a retention hold count toward `keep`, as they do for a limit.
    var countsHeld = false
    /// Subjects without a message from this sequence on are skipped, which needs a `keep` above 0.
    var activeFrom = Sequence.zero

    /// Creates a request from its fields.
    public init(pattern: [UInt8], before: Sequence, keep: UInt64) {
        self.pattern = pattern
        self.before = before
        self.keep = keep
    }

    /// Returns the purge of the messages of one subject that exceed a limit, and its start.
    ///
    /// The subject is literal, even if it looks like a pattern.
    public static func excess(
        of subject: [UInt8],
        over limit: UInt64,
        before end: Sequence
    ) -> (purge: Self, progress: Progress) {
        var purge = Self(pattern: subject, before: end, keep: limit)
        purge.countsHeld = true
        var progress = Progress()
        let walk = SubjectWalk(literal: subject)
        progress.cursor = SubjectCursor(walk, .newestFirst, seesUncommitted: true)
        return (purge, progress)
    }

    /// Queues the next batch of removals in a topic.
    func advance(_ progress: inout Progress, in topic: inout TopicState) {
        // The last part of a step may exceed its budget.
        let space = TopicState.removalQueueMax - topic.removals.queueCount - SubjectCursor.rowsMax
        guard topic.isIndexComplete, space > 0 else { return }
        var found = select(&progress, in: topic, space: space)
        found.sort { $0.sequence < $1.sequence }
        for row in found { topic.removals.add(row) }
        progress.last = found.last?.sequence ?? progress.last
        progress.fence = (topic.openFirst, topic.removals.lastOpen)
    }

    /// Returns about `space` of the next messages to delete, or fewer.
    private func select(
        _ progress: inout Progress,
        in topic: borrowing TopicState,
        space: Int
    ) -> [MessageIndex.Row] {
        let order: SubjectCursor.Order = keep > 0 ? .newestFirst : .oldestFirst
        var cursor =
            progress.cursor.take()
            ?? SubjectCursor(SubjectWalk(pattern: pattern), order, seesUncommitted: true)
        let floor = topic.floor
        progress.end = min(progress.end, before, topic.admittedNextSequence)
        if !countsHeld, floor < progress.end {
            progress.end = floor
            progress.wasHeld = true
        }
        let (removals, range) = (topic.removals, min(topic.openFirst, progress.end)..<progress.end)
        let most = min(space, Self.stepMax * MessageIndex.subjectSteps)
        var found: [MessageIndex.Row] = []
        let sparesForms = topic.subjects.jobs != nil
        let steps = cursor.advance(in: topic, range, most: most) { part, steps in
            steps += part.rows.count
            if sparesForms, JobForm.isReserved(part.subject) { return .nextSubject }
            if progress.spared.subject != part.subject { progress.spared = (part.subject, 0) }
            var rows = part.rows
            if progress.spared.count == 0, let newest = rows.last, newest.sequence < activeFrom {
                return .nextSubject
            }
            while progress.spared.count < keep, let row = rows.popLast() {
                guard !removals.isGone(row.sequence) else { continue }
                progress.spared.count += 1
                // The oldest go first, so that an interrupted purge leaves no gap in a history.
                if progress.spared.count == keep, !part.isWhole {
                    return .rewind(before: row.sequence)
                }
            }
            for row in rows where row.sequence < floor && !removals.isGone(row.sequence) {
                found.append(row)
            }
            return .more
        }
        progress.cursor = cursor
        topic.subjects.count(steps: steps + 2 * found.count)
        return found
    }
}
