public import WiberBase
import WiberSubject

/// The subject index, which serves per-subject limits and requests by subject.
///
/// The index is built from the log on demand, while the topic is in use. Until it is complete,
/// per-subject limits are not enforced and requests by subject are refused.
extension TopicState {
    /// The maximum number of queued removals, which only those caused by a publish may exceed.
    public static let removalQueueMax = 1 << 16
    /// The maximum number of messages that one publish deletes to enforce its subject's limit.
    static let excessMax = 64
    /// The maximum number of messages that a sweep deletes per visit to a subject.
    private static let sweptExcessMax = 4_096
    /// The maximum number of subjects that a purge visits per call.
    private static let purgedSubjectsMax = 4_096

    /// The size up to which a topic's index takes only milliseconds to build.
    private static let small: (messages: UInt64, bytes: UInt64) = (10_000, 16 << 20)
    /// The maximum number of subjects against which a publish may check a wildcard condition.
    public static let wildcardSubjectsMax = 65_536

    /// How long requests need the index, if no limit does.
    enum IndexRequest {
        case none
        case whileSmall
        case lasting
    }

    /// Whether the topic needs a subject index.
    public var wantsIndex: Bool {
        !configuration.isRestoring
            && (configuration.retention.maxPerSubject != nil || indexRequest != .none)
    }
    /// Whether a request needed the index, but it did not fit the ``SubjectBudget``.
    public var isIndexTooLarge: Bool { !wantsIndex && wasIndexOverBudget }
    /// Whether the index covers every message, including those in the open chunk.
    public var isIndexComplete: Bool { index?.next == openNext }
    /// The number of indexed subjects, or `nil` unless the index is complete.
    public var subjectCount: Int? { isIndexComplete ? index?.subjectCount : nil }

    /// Requests the index, unless it has already proved too large.
    public mutating func askForIndex() { indexRequest = wasIndexOverBudget ? .none : .lasting }

    /// Requests the index of a small topic, which is dropped again once the topic has grown.
    public mutating func askForIndexIfSmall() {
        guard indexRequest == .none, !wasIndexOverBudget, liveMessages <= Self.small.messages,
            liveBytes <= Self.small.bytes
        else { return }
        indexRequest = .whileSmall
    }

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
        return next < committed.nextSequence ? next : nil
    }

    /// Creates a complete index for an empty topic, which has nothing to read.
    mutating func beginIndexIfEmpty() {
        guard committed.firstSequence == openNext, lacksMessages else { return }
        begin(from: openNext)
    }

    /// Creates the index and the TTL tracking if needed, and advances both to `first`.
    private mutating func begin(from first: Sequence) {
        if wantsIndex, index == nil { index = MessageIndex(from: first, seed: subjects.seed) }
        if wantsDeadlines, deadlines == nil { deadlines = Deadlines(from: first) }
        index?.skip(to: first)
        deadlines?.skip(to: first)
    }

    /// Advances the index and the TTL tracking past messages that the log no longer has.
    public mutating func skipIndex(to sequence: Sequence) {
        index?.skip(to: min(sequence, openNext))
        deadlines?.skip(to: min(sequence, openNext))
    }

    /// Adds a chunk to the index and the TTL tracking, if it has the next message that they need.
    public mutating func feedIndex(_ chunk: Chunk) {
        feedDeadlines(chunk)
        guard let next = index?.next, chunk.header.kind == .messages,
            chunk.header.baseSequence <= next, next < chunk.header.nextSequence
        else { return }
        chunk.forEachMessage { message in
            if message.sequence >= next {
                index?.skip(to: message.sequence)  // Skip erased messages.
                addToIndex(
                    message.body,
                    message.sequence,
                    UInt32(clamping: message.length),
                    isNew: false
                )
            }
            return true
        }
        index?.skip(to: chunk.header.nextSequence)
        noteIndexMemory()
    }

    @discardableResult
    mutating func addToIndex(
        _ body: MessageBody,
        _ sequence: Sequence,
        _ length: UInt32,
        isNew: Bool
    ) -> Int? {
        let row = MessageIndex.Row(sequence: sequence, length: length)
        if let subject = body.subject { return index?.append(subject, row, isNew: isNew) }
        return nameBytes.withUnsafeBytes { index?.append($0, row, isNew: isNew) }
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

    /// Queues the removal of all messages of a subject before `sequence`.
    mutating func rollUp(_ number: Int, before sequence: Sequence) {
        let rows = decide { index, isGone in
            index.oldest(number, before: sequence, keep: 0, most: .max, isGone: isGone)
        }
        for row in rows { removals.addRolledUp(row) }
    }

    /// Lets `choose` select messages from the index, with a test that includes pending deletions.
    mutating func decide(
        _ choose: (inout MessageIndex, (Sequence) -> Bool) -> [MessageIndex.Row]
    ) -> [MessageIndex.Row] {
        guard var index else { return [] }
        self.index = nil  // Keep the index uniquely referenced, to avoid a copy.
        // These copies are released before the next mutation, so they cause no copy on write.
        let (removals, first) = (removals, openFirst)
        let rows = choose(&index) { $0 < first || removals.isGone($0) }
        self.index = index
        return rows
    }

    /// Prepares this node to lead, by rechecking what earlier leaders deleted or left unfinished.
    public mutating func beginLeading() {
        unfinishedRollups.finished = .zero
        index?.goneFromWithin()
        sweepSubjectsAgain()
    }

    /// Schedules a sweep of all subjects, because messages were deleted or a limit changed.
    public mutating func sweepSubjectsAgain() { unsweptSubjects = index?.subjectCount ?? 0 }

    /// Visits up to `most` subjects to prune deleted messages and, on the leader, enforce limits.
    ///
    /// - Returns: The number of subjects visited, which is zero if no sweep is due.
    public mutating func sweepSubjects(most: Int, isLeader: Bool) -> Int {
        guard let count = index?.subjectCount, count > 0, unsweptSubjects > 0 else { return 0 }
        let (gone, first) = (removals.committed, committed.firstSequence)
        let visited = min(most, unsweptSubjects, count)
        unsweptSubjects -= visited
        let mostPerSubject = isLeader ? configuration.retention.maxPerSubject : nil
        var number = min(sweptSubject, count)
        for _ in 0..<visited {
            number = number > 0 ? number - 1 : (index?.subjectCount ?? 1) - 1
            guard number >= 0 else { break }
            if isLeader, isIndexComplete, removals.queueCount < Self.removalQueueMax,
                limit(number, most: Self.sweptExcessMax)
            {
                sweepSubjectsAgain()
            }
            index?.prune(number, limit: mostPerSubject) { $0 < first || gone.contains($0) }
        }
        sweptSubject = max(0, number)
        noteIndexMemory()
        return visited
    }

    /// Queues the next batch of removals for a purge by subject.
    ///
    /// Subjects are visited from last to first. When a subject is dropped between calls, the last
    /// subject takes its number, and that one has already been visited.
    public mutating func purge(_ purge: SubjectPurge, _ progress: inout SubjectPurge.Progress) {
        guard isIndexComplete, let count = index?.subjectCount else { return }
        purge.pattern.withUnsafeBytes { pattern in
            let end = min(purge.before, floor)
            let literal = Subject.isLiteral(pattern) ? index?.number(of: pattern) ?? -1 : nil
            var left = min(progress.left ?? count, count)
            var found: [MessageIndex.Row] = []
            var visitsLeft = Self.purgedSubjectsMax
            while left > 0, visitsLeft > 0 {
                let number = literal ?? left - 1
                let capacity = Self.removalQueueMax - removals.queueCount - found.count
                if number >= 0, literal != nil || index?.matches(number, pattern) == true {
                    guard capacity > 0 else { break }
                    let rows = decide { index, isGone in
                        index.oldest(
                            number,
                            before: end,
                            keep: purge.keep,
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
            for row in found { removals.add(row) }
            progress.last = found.last?.sequence ?? progress.last
            progress.fence = (openFirst, removals.lastOpen)
        }
    }

    /// The sequence of a subject's newest message that is not being deleted, or 0 if it has none.
    ///
    /// - Precondition: ``isIndexComplete``.
    func newestSequence(of body: MessageBody) -> Sequence { newestSequence(number(of: body)) }

    /// The same for all subjects that match a pattern; `nil` if there are too many to check.
    func newestSequence(matching pattern: [UInt8]) -> Sequence? {
        pattern.withUnsafeBytes { pattern in
            guard let index, !Subject.isLiteral(pattern) else {
                return newestSequence(index?.number(of: pattern))
            }
            guard index.subjectCount <= Self.wildcardSubjectsMax else { return nil }
            return (0..<index.subjectCount).reduce(.zero) { newest, number in
                index.matches(number, pattern) ? max(newest, newestSequence(number)) : newest
            }
        }
    }

    private func newestSequence(_ number: Int?) -> Sequence {
        number.flatMap { index?.newest($0) { !isLive($0) } }?.sequence ?? .zero
    }

    func number(of body: MessageBody) -> Int? {
        if let subject = body.subject { return index?.number(of: subject) }
        return nameBytes.withUnsafeBytes { index?.number(of: $0) }
    }

    /// Whether the message's subject is already indexed or fits the ``SubjectBudget``.
    func hasSpace(for body: MessageBody) -> Bool {
        guard configuration.retention.maxPerSubject != nil, isIndexComplete else { return true }
        return subjects.used < subjects.limit || number(of: body) != nil
    }

    /// Updates the budget, and drops the index if it is over budget and no limit depends on it.
    mutating func noteIndexMemory() {
        let bytes = index?.byteCount ?? 0
        subjects.change(from: indexBytes, to: bytes)
        indexBytes = bytes
        guard indexRequest != .none, configuration.retention.maxPerSubject == nil else { return }
        if subjects.used > subjects.limit {
            wasIndexOverBudget = indexRequest == .lasting
            dropIndex()
        } else if indexRequest == .whileSmall, tail.liveMessages > 2 * Self.small.messages {
            dropIndex()
        }
    }

    mutating func dropIndex() {
        index = nil
        indexRequest = .none
        subjects.change(from: indexBytes, to: 0)
        indexBytes = 0
    }
}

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
}
