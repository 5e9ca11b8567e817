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
    /// Whether the index is needed, but did not fit the ``SubjectBudget``.
    public var isIndexTooLarge: Bool { !wantsIndex && subjects.wasOverBudget }
    /// Whether the index covers every message, including those in the open chunk.
    public var isIndexComplete: Bool { subjects.index?.next == openChunk.next }
    /// The number of indexed subjects, or `nil` unless the index is complete.
    public var subjectCount: Int? { isIndexComplete ? index?.subjectCount : nil }

    /// Requests the index, unless it has already proved too large.
    public mutating func askForIndex() { subjects.ask() }

    /// Requests the index of a small topic, which is dropped again once the topic has grown.
    public mutating func askForIndexIfSmall() { subjects.askIfSmall(committed) }

    /// Requests the index for a publish that needs it, and returns whether it is still loading.
    public mutating func awaitsIndex() -> Bool {
        askForIndex()
        beginIndexIfEmpty()
        return wantsIndex && !isIndexComplete
    }

    /// Whether the topic needs to read its messages, for the subject index or for TTLs.
    public var readsMessages: Bool { wantsIndex || wantsDeadlines }
    /// Whether the subject index or the TTL tracking is needed and still incomplete.
    public var lacksMessages: Bool {
        wantsIndex && !isIndexComplete || wantsDeadlines && !areDeadlinesComplete
    }
    /// Whether messages must be read for the index or the TTLs, or subjects wait to be pruned.
    public var hasIndexWork: Bool { lacksMessages || readsMessages && subjects.hasUnswept }

    /// The committed message whose chunk ``feedIndex(_:)`` needs next, or `nil` if it needs none.
    ///
    /// One pass serves both the index and the TTLs, starting from the one that is further behind.
    public mutating func indexNeeds() -> Sequence? {
        guard readsMessages else { return nil }
        begin(from: committed.firstSequence)
        let next = min(
            wantsIndex ? index?.next ?? .zero : committed.nextSequence,
            wantsDeadlines ? deadlines?.next ?? .zero : committed.nextSequence
        )
        guard next < committed.nextSequence else { return nil }
        let kept = min(firstKept(from: next), committed.nextSequence)
        skipIndex(to: kept)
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
        if wantsDeadlines, deadlines == nil { deadlines = Deadlines(from: first) }
        deadlines?.skip(to: first)
    }

    /// Advances the index and the TTL tracking past messages that the log no longer has.
    public mutating func skipIndex(to sequence: Sequence) {
        subjects.index?.skip(to: min(sequence, openChunk.next))
        deadlines?.skip(to: min(sequence, openChunk.next))
    }

    /// Adds a chunk to the index and the TTL tracking, if it has the next message that they need.
    public mutating func feedIndex(_ chunk: Chunk) {
        feedDeadlines(chunk)
        if subjects.feed(chunk) { noteIndexMemory() }
    }

    /// Adds one committed message, of which only the subject, the size and the TTL are used.
    ///
    /// - Precondition: All earlier messages that still exist have been added.
    public mutating func feedIndex(_ message: Message) {
        guard message.sequence < openChunk.next, !isRemoved(message.sequence) else { return }
        deadlines?.feed(message)
        subjects.feed(message)
    }

    /// Ends a series of single messages, which has covered all sequences before `end`.
    public mutating func finishFeeding(before end: Sequence) {
        skipIndex(to: end)
        noteIndexMemory()
        noteDeadlineMemory()
    }

    /// Queues the removal of up to `most` of the oldest messages that exceed a subject's limit.
    ///
    /// - Returns: Whether the subject may still exceed its limit.
    @discardableResult
    mutating func limit(_ number: Int, most: Int) -> Bool {
        guard let limit = configuration.retention.maxPerSubject, !limitsWait else { return false }
        let floor = floor
        let rows = decide { index, isGone in
            index.excess(number, before: floor, limit: limit, most: most, isGone: isGone)
        }
        for row in rows { removals.add(row) }
        return rows.count == most
    }

    /// Queues the removal of the messages before `sequence` that the rollup `body` deletes.
    mutating func rollUp(_ body: MessageBody, before sequence: Sequence) {
        for number in subjects.rolledUp(by: body) ?? [] {
            let rows = decide { index, isGone in
                index.oldest(number, before: sequence, keep: 0, most: .max, isGone: isGone)
            }
            for row in rows { removals.addRolledUp(row) }
        }
    }

    /// Lets `choose` select messages from the index, with a test that includes pending deletions.
    mutating func decide(
        _ choose: (inout MessageIndex, (Sequence) -> Bool) -> [MessageIndex.Row]
    ) -> [MessageIndex.Row] {
        guard var index else { return [] }
        subjects.index = nil  // Keep the index uniquely referenced, to avoid a copy.
        // These copies are released before the next mutation, so they cause no copy on write.
        let (removals, first) = (removals, openFirst)
        var steps = 0
        let rows = choose(&index) { sequence in
            steps += 1
            return sequence < first || removals.isGone(sequence)
        }
        subjects.count(steps: steps + 2 * rows.count)
        subjects.index = index
        return rows
    }

    /// Prepares this node to lead, by rechecking what earlier leaders deleted or left unfinished.
    public mutating func beginLeading() {
        unfinishedRollups.finished = .zero
        timerEpoch = (timerEpoch.number + 1, tail.lastTime)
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
        noteIndexMemory()
        return visited
    }

    /// Queues the next batch of removals for a purge by subject.
    public mutating func purge(_ purge: SubjectPurge, _ progress: inout SubjectPurge.Progress) {
        purge.advance(&progress, in: &self)
    }

    /// The sequence of a subject's newest message that is not being deleted, or 0 if it has none.
    ///
    /// - Precondition: ``isIndexComplete``.
    public func newestSequence(of body: MessageBody) -> Sequence {
        subjects.newest(subjects.number(of: body)) { !isLive($0) }
    }

    func number(of body: MessageBody) -> Int? { subjects.number(of: body) }

    /// Whether the message's subject is already indexed or fits the ``SubjectBudget``.
    func hasSpace(for body: MessageBody) -> Bool {
        !configuration.needsSubjectIndex || !isIndexComplete
            || subjects.hasSpace(for: body)
    }

    mutating func noteIndexMemory() { subjects.noteMemory(liveMessages: tail.liveMessages) }
}
