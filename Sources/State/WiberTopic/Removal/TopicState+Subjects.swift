public import WiberBase
import WiberSubject

/// The subject index, which serves per-subject limits and requests by subject.
///
/// The index is built from the log while the topic is in use. Until it is complete, per-subject
/// limits are not enforced and requests by subject wait.
extension TopicState {
    /// The maximum number of queued removals, which only those caused by a publish may exceed.
    public static let removalQueueMax = 1 << 16
    /// The maximum number of messages that one publish deletes to enforce its subject's limit.
    static let excessMax = 64
    /// The maximum number of messages that a sweep deletes per visit to a subject.
    private static let sweptExcessMax = 4_096
    /// The maximum number of subjects against which a publish may check a wildcard condition.
    public static let wildcardSubjectsMax = TopicSubjects.wildcardSubjectsMax

    /// The messages by subject, if a setting or a request needs them.
    var index: MessageIndex? { subjects.index }
    /// Whether the topic needs a subject index.
    public var wantsIndex: Bool { subjects.isWanted }
    /// Whether the index covers every message, including those in the open chunk.
    public var isIndexComplete: Bool { subjects.index?.next == openChunk.next }
    /// The number of indexed subjects, or `nil` unless the index is complete and in memory.
    ///
    /// It is `nil` in a job queue, whose index also has the names of jobs.
    public var subjectCount: Int? {
        isIndexComplete && isIndexInMemory && subjects.jobs == nil ? index?.subjectCount : nil
    }

    /// Requests the index, which then stays however large the topic grows.
    public mutating func askForIndex() { subjects.ask() }

    /// Whether the log has yet to tell the other replicas that requests need the index.
    public var lacksIndexFlag: Bool { subjects.isOnlyRequested && !tail.isIndexed }

    /// Requests the index of a small topic, which is dropped again once the topic has grown.
    public mutating func askForIndexIfSmall() { subjects.askIfSmall(committed) }

    /// Requests the index for a publish that needs it, and returns whether it is loaded.
    public mutating func prepareIndex() -> Bool {
        askForIndex()
        IndexFeed.beginIfEmpty(in: &self)
        return !lacksIndex
    }

    /// Whether the topic needs to read its messages, for the subject index or for TTLs.
    public var readsMessages: Bool { wantsIndex || wantsDeadlines }
    /// Whether the subject index is needed and still incomplete.
    public var lacksIndex: Bool { wantsIndex && !isIndexComplete }
    /// Whether the subject index or the TTL tracking is needed and still incomplete.
    public var lacksMessages: Bool { lacksIndex || wantsDeadlines && !areDeadlinesComplete }
    /// Whether the index or the TTL tracking needs an uncommitted message next.
    public var lacksUncommitted: Bool {
        [index?.next, deadlines.next].contains { next in
            next.map { committed.nextSequence <= $0 && $0 < openChunk.next } ?? false
        }
    }
    /// Whether messages must be read for the index or the TTLs, or subjects wait to be pruned.
    public var hasIndexWork: Bool { lacksMessages || readsMessages && subjects.hasUnswept }

    /// Queues the removal of up to `most` of the oldest messages that exceed a subject's limit.
    ///
    /// - Returns: Whether the subject may still exceed its limit.
    private mutating func limit(_ number: Int, most: Int) -> Bool {
        guard let limit = configuration.retention.maxPerSubject, !limitsWait else { return false }
        let subject = CachedSubject(number, in: self)
        return subject.removeExcess(over: limit, most: most, in: &self) == most
    }

    /// Prepares this node to lead, by rechecking what earlier leaders deleted or left unfinished.
    public mutating func beginLeading() {
        unfinishedRollups.finished = .zero
        deadlines.beginEpoch(at: tail.lastTime)
        limitSweep.reset()
        LimitSweep.review(&self)
        subjects.index?.goneFromWithin()
        sweepSubjectsAgain()
    }

    /// Schedules a sweep of all subjects, because messages were deleted or a limit changed.
    public mutating func sweepSubjectsAgain() { subjects.sweepAgain() }

    /// Visits up to `most` subjects to prune deleted messages and, on the leader, enforce limits.
    ///
    /// - Returns: The number of subjects visited, which is zero if no sweep is due.
    public mutating func sweepSubjects(most: Int, isLeader: Bool) -> Int {
        let visited = subjects.beginSweepStep(most: most)
        guard visited > 0 else { return 0 }
        let (gone, first) = (removals.committed, committed.firstSequence)
        let mostPerSubject = isLeader ? configuration.retention.maxPerSubject : nil
        var steps = 0
        for _ in 0..<visited {
            guard let number = subjects.nextToSweep() else { break }
            if isLeader, isIndexComplete, removals.queueCount < Self.removalQueueMax,
                limit(number, most: Self.sweptExcessMax)
            {
                sweepSubjectsAgain()
            }
            subjects.index?.prune(number, limit: mostPerSubject) { sequence in
                steps += 1
                return sequence < first || gone.contains(sequence)
            }
        }
        subjects.count(steps: steps)
        FormerLimits.didSweep(&self)
        noteIndexMemory()
        return visited
    }

    /// Queues the next batch of removals for a purge by subject.
    public mutating func purge(_ purge: SubjectPurge, _ progress: inout SubjectPurge.Progress) {
        purge.advance(&progress, in: &self)
    }

    /// The sequence of a subject's newest message that is not being deleted, or 0 if it has none.
    ///
    /// - Throws: ``AdmissionRefusal/subjectsUnknown`` if the index or the subject is not loaded.
    public func newestSequence(of body: MessageBody) throws(AdmissionRefusal) -> Sequence {
        try CachedSubject(of: body, in: self).newest(in: self)
    }

    mutating func noteIndexMemory() { subjects.noteMemory(liveMessages: tail.liveMessages) }
}
