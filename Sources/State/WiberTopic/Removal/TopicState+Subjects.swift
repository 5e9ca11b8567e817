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

    /// Requests the index for a publish that needs it, and returns whether it is still loading.
    public mutating func awaitsIndex() -> Bool {
        askForIndex()
        beginIndexIfEmpty()
        return lacksIndex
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

    /// The committed message whose chunk ``feedIndex(_:)`` needs next, or `nil` if it needs none.
    ///
    /// The index comes first, because requests wait for it. The TTLs share its reads from their own
    /// position on, and have their turn when the index needs nothing or waits for a file.
    /// A job queue that `knowsAllForms` reads only those with timers for its TTL tracking.
    public mutating func indexNeeds(knowsAllForms: Bool = false) -> Sequence? {
        guard readsMessages else { return nil }
        begin(from: committed.firstSequence)
        if knowsAllForms, subjects.jobs != nil, let next = deadlines.next {
            deadlines.skip(to: forms.firstTimed(from: next) ?? committed.nextSequence)
        }
        if wantsIndex, !subjects.awaitsWrite, let next = skipDeleted(from: index?.next) {
            return next
        }
        return skipDeleted(from: deadlines.next)
    }

    /// Advances to the first committed message from `next` on, and returns it if there is one.
    private mutating func skipDeleted(from next: Sequence?) -> Sequence? {
        guard let next, next < committed.nextSequence else { return nil }
        let kept = min(firstKept(from: next), committed.nextSequence)
        skipIndex(from: next, to: kept)
        return kept < committed.nextSequence ? kept : nil
    }

    /// Creates a complete index for an empty topic, which has nothing to read.
    mutating func beginIndexIfEmpty() {
        guard committed.firstSequence == openChunk.next, lacksMessages else { return }
        begin(from: openChunk.next)
    }

    /// Creates the index and the TTL tracking if needed, and advances both to `first`.
    private mutating func begin(from first: Sequence) {
        subjects.begin(from: first)
        if wantsDeadlines { deadlines.begin(from: first, end: openChunk.next, at: openChunk.time) }
        deadlines.skip(to: first)
    }

    /// Whether the index and the TTL tracking can each use a read that began at `start`.
    private func readers(from start: Sequence) -> (index: Bool, deadlines: Bool) {
        (start <= index?.next ?? .zero && !subjects.awaitsWrite, start <= deadlines.next ?? .zero)
    }

    /// Advances the index and the TTL tracking to `end`, if they have reached `start`.
    ///
    /// - Precondition: All messages in between that still exist have been added.
    public mutating func skipIndex(from start: Sequence, to end: Sequence) {
        let readers = readers(from: start)
        if readers.index { subjects.index?.skip(to: min(end, openChunk.next)) }
        if readers.deadlines { deadlines.skip(to: min(end, openChunk.next)) }
    }

    /// Adds the next chunk of a read that began at `start`, and skips any gap before it.
    ///
    /// - Returns: The number of messages that a leader's `expiry` has queued for deletion.
    @discardableResult
    public mutating func feedIndex(
        _ chunk: Chunk,
        from start: Sequence,
        expiry: BacklogExpiry? = nil
    ) -> Int {
        skipIndex(from: start, to: chunk.header.baseSequence)
        let readers = readers(from: start)
        var expired = 0
        if readers.deadlines, deadlines.feed(chunk) {
            if let expiry { expired = expiry.relieve(&self) }
            pruneDeadlines()
        }
        if readers.index, subjects.feed(chunk) { noteIndexMemory() }
        return expired
    }

    /// Adds a chunk to the index and the TTL tracking, if it has the next message that they need.
    public mutating func feedIndex(_ chunk: Chunk) {
        if deadlines.feed(chunk) { pruneDeadlines() }
        if subjects.feed(chunk) { noteIndexMemory() }
    }

    /// Adds one committed message, of which only the subject, the size and the TTL are used.
    ///
    /// - Precondition: All earlier messages from `start` on that still exist have been added.
    public mutating func feedIndex(_ message: Message, from start: Sequence) {
        guard message.sequence < openChunk.next, !isRemoved(message.sequence) else { return }
        let readers = readers(from: start)
        if readers.deadlines { deadlines.feed(message) }
        if readers.index { subjects.feed(message) }
    }

    /// Ends a series of single messages, which has covered the sequences from `start` to `end`.
    ///
    /// - Returns: The number of messages that a leader's `expiry` has queued for deletion.
    @discardableResult
    public mutating func finishFeeding(
        from start: Sequence,
        before end: Sequence,
        expiry: BacklogExpiry? = nil
    ) -> Int {
        skipIndex(from: start, to: end)
        noteIndexMemory()
        var expired = 0
        if let expiry { expired = expiry.relieve(&self) }
        deadlines.noteMemory()
        return expired
    }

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
