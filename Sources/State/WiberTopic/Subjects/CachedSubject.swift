import WiberBase
import WiberSubject

/// The leader's knowledge of one subject, without reading the index files.
///
/// All decisions of admission go through this type. A query throws
/// ``AdmissionRefusal/subjectsUnknown`` if rows in the files could change its answer, so a subject
/// that is not loaded never counts as absent. A value is valid until subjects are next removed.
struct CachedSubject {
    /// The subject's number in the index, if it is in memory.
    let number: Int?
    /// Whether memory has the rows of all of the subject's messages.
    let isComplete: Bool
    /// The sequence before which all of the subject's messages are being deleted.
    private let first: Sequence

    /// Without `borrowing`, an initializer would get a copy of the whole state.
    init(_ number: Int?, in topic: borrowing TopicState) {
        var first = topic.openFirst
        if topic.subjects.deferred.hasRollups, let number, let name = topic.index?.subject(number) {
            first = max(first, topic.subjects.deferred.rollupEnd(of: name))
        }
        self.number = number
        self.first = first
        isComplete = topic.subjects.index?.completeFrom(number) ?? Sequence(.max) <= first
    }

    init(of body: MessageBody, in topic: borrowing TopicState) {
        self.init(topic.subjects.number(of: body), in: topic)
    }

    /// Returns all subjects that match a pattern, unless more than `most` must be looked at.
    static func matching(
        _ pattern: [UInt8],
        in topic: TopicState,
        most: Int = TopicSubjects.wildcardSubjectsMax
    ) throws(AdmissionRefusal) -> [CachedSubject] {
        var walk = SubjectWalk(pattern: pattern)
        let numbers = topic.subjects.advance(&walk, most: most)
        guard walk.prefixLength != nil else { return [CachedSubject(numbers.first, in: topic)] }
        guard walk.isDone else { throw .wildcardTooCostly }
        if !topic.isIndexInMemory {
            guard let listing = topic.subjects.loader?.listings[pattern], let index = topic.index
            else { throw .subjectsUnknown }
            try listing.check(isIn: index)
        }
        return numbers.map { CachedSubject($0, in: topic) }
    }

    /// Returns the subjects whose messages a rollup deletes.
    static func rolledUp(
        by body: MessageBody,
        in topic: TopicState
    ) throws(AdmissionRefusal) -> [CachedSubject] {
        guard let pattern = body.rollupPattern else { return [CachedSubject(of: body, in: topic)] }
        return try matching(pattern, in: topic)
    }

    // MARK: Queries

    /// The sequence of the newest message that is not being deleted, or 0 if there is none.
    func newest(in topic: TopicState) throws(AdmissionRefusal) -> Sequence {
        guard topic.isIndexComplete else { throw .subjectsUnknown }
        let row = number.flatMap { number in
            topic.subjects.index?.newest(number) { sequence in
                topic.subjects.count(steps: 1)
                return sequence >= first && topic.removals.isGone(sequence)
            }
        }
        if let row, row.sequence >= first { return row.sequence }
        guard isComplete else { throw .subjectsUnknown }
        return .zero
    }

    /// Whether any message in `start..<end` that is not being deleted passes a test.
    func hasMessage(
        from start: Sequence,
        before end: Sequence,
        in topic: TopicState,
        where test: (Sequence) -> Bool
    ) throws(AdmissionRefusal) -> Bool {
        guard let index = topic.index else { throw .subjectsUnknown }
        let rows = number.map { index.rows($0, from: max(start, first), before: end) } ?? []
        if rows.reversed().contains(where: { topic.isLive($0.sequence) && test($0.sequence) }) {
            return true
        }
        guard isComplete || index.completeFrom(number) <= start else { throw .subjectsUnknown }
        return false
    }

    /// Whether no more rows have to be loaded for a need.
    func meets(_ need: SubjectNeed, in topic: inout TopicState) -> Bool {
        if isComplete { return true }
        guard (try? newest(in: topic)) != nil else { return false }
        guard need == .rows else { return true }
        var depth = 0
        _ = select(in: &topic) { index, number, isGone in
            depth = index.depth(number, isGone: isGone)
            return []
        }
        return depth >= topic.subjects.depth
    }

    /// The earlier messages that `count` publishes delete, or many of them if there are more.
    func replaced(
        by rollup: PublishConditions.Rollup?,
        adding count: UInt64 = 1,
        in topic: inout TopicState
    ) throws(AdmissionRefusal) -> [MessageIndex.Row] {
        if rollup == .subject {
            guard meets(.rows, in: &topic) else { throw .subjectsUnknown }
            return oldest(.max, before: topic.openChunk.next, in: &topic)
        }
        guard let limit = topic.configuration.retention.maxPerSubject, !topic.limitsWait else {
            return []
        }
        let rows = select(in: &topic) { index, number, isGone in
            let kept = limit - min(limit, count)
            return index.excess(number, limit: kept, most: TopicState.excessMax, isGone: isGone)
        }
        guard isComplete || !rows.isEmpty else { throw .subjectsUnknown }
        return rows
    }

    // MARK: Deleting

    /// Queues the removal of up to `most` of the oldest messages that exceed a limit.
    ///
    /// - Returns: Their number, or `nil` if the oldest messages are not loaded.
    func removeExcess(over limit: UInt64, most: Int, in topic: inout TopicState) -> Int? {
        guard isComplete else { return nil }
        let floor = topic.floor
        let rows = select(in: &topic) { index, number, isGone in
            index.excess(number, before: floor, limit: limit, most: most, isGone: isGone)
        }
        for row in rows { topic.removals.add(row) }
        return rows.count
    }

    /// Enforces the limit after a publish, or has that done in the background.
    func enforce(_ limit: UInt64, in topic: inout TopicState) {
        guard !topic.limitsWait else { return topic.didLeaveExcess() }
        let most = TopicState.excessMax
        if removeExcess(over: limit, most: most, in: &topic) ?? most < most { return }
        guard topic.openUsage.messages > limit else { return }
        let end = topic.openChunk.next
        guard topic.storedRows != nil, !topic.subjects.deferred.isFull, end <= topic.floor,
            let number, let name = topic.index?.subject(number)
        else { return topic.didLeaveExcess() }
        topic.subjects.deferred.add(.excess, of: name, before: end)
    }

    /// Queues the removals of a rollup, and defers those that are too many or not loaded.
    static func rollUp(_ body: MessageBody, before end: Sequence, in topic: inout TopicState) {
        guard let pattern = body.rollupPattern else {
            guard !CachedSubject(of: body, in: topic).removeAll(before: end, in: &topic) else {
                return
            }
            let name = body.subject.map { Array($0) } ?? topic.subjects.name
            return topic.subjects.deferred.add(.rollup, of: name, before: end)
        }
        guard let subjects = try? matching(pattern, in: topic, most: .max) else {
            return topic.subjects.deferred.add(.wildcardRollup, of: pattern, before: end)
        }
        for subject in subjects where !subject.removeAll(before: end, in: &topic) {
            guard let number = subject.number, let name = topic.index?.subject(number) else {
                continue
            }
            topic.subjects.deferred.add(.rollup, of: name, before: end)
        }
    }

    /// Queues the removal of messages before `end`, and returns whether none of them is left.
    private func removeAll(before end: Sequence, in topic: inout TopicState) -> Bool {
        let space = TopicState.removalQueueMax - topic.removals.queueCount
        // Without files, all rows are in memory, and the rollup takes them at once.
        let most = topic.storedRows == nil ? .max : max(space, TopicSubjects.loadedRowsMax)
        let rows = oldest(most, before: end, in: &topic)
        for row in rows { topic.removals.addRolledUp(row) }
        return isComplete && rows.count < most
    }

    private func oldest(
        _ most: Int,
        before end: Sequence,
        in topic: inout TopicState
    ) -> [MessageIndex.Row] {
        select(in: &topic) { index, number, isGone in
            index.oldest(number, before: end, keep: 0, most: most, isGone: isGone)
        }
    }

    /// Lets `choose` select rows in memory, with a test that includes pending deletions.
    private func select(
        in topic: inout TopicState,
        _ choose: (inout MessageIndex, Int, (Sequence) -> Bool) -> [MessageIndex.Row]
    ) -> [MessageIndex.Row] {
        // Taking the index keeps it uniquely referenced, which avoids a copy.
        guard let number, var index = topic.subjects.index.take() else { return [] }
        var steps = 0
        let rows = choose(&index, number) { sequence in
            steps += 1
            return sequence < first || topic.removals.isGone(sequence)
        }
        topic.subjects.count(steps: steps + 2 * rows.count)
        topic.subjects.index = index
        return rows
    }
}

extension [CachedSubject] {
    /// The sequence of the newest message of all these subjects, or 0 if there is none.
    func newest(in topic: TopicState) throws(AdmissionRefusal) -> Sequence {
        var newest = Sequence.zero
        for subject in self { newest = Swift.max(newest, try subject.newest(in: topic)) }
        return newest
    }
}

extension UnsafeRawBufferPointer {
    /// Whether these bytes are a valid subject with wildcards.
    var isPattern: Bool { !Subject.isLiteral(self) && Subject.isValid(self) }
}

extension MessageBody {
    /// The subject if it has wildcards, with which a rollup selects all matches as in nats-server.
    var rollupPattern: [UInt8]? {
        subject.flatMap { $0.isPattern ? Array($0) : nil }
    }
}
