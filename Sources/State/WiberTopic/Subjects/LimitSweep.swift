public import WiberBase

/// Enforces the per-subject limit for the subjects in the index files
/// (docs/design/write-ahead-log.md#short-starts).
///
/// A pass reads all files, so the log tells a new leader whether it needs one:
///
/// 1. A leader that has finished a pass logs its `SweptLimit`.
///
/// 2. A chunk has the flag `isSwept` only if no subject exceeds the last logged limit after it.
///
/// A topic that holds back removals logs this even without files, because they wait for it.
public struct LimitSweep {
    /// An entry with a limit.
    struct Record {
        let index: LogIndex
        let limit: SweptLimit
    }

    /// The leader's knowledge of the topic's present limit.
    private enum Phase {
        /// Any subject may exceed it.
        case due
        /// A pass is under way, which must be repeated if a publish has left excess meanwhile.
        case running(SubjectPurge.Progress, isStale: Bool)
        /// The removal of all excess is deferred, queued or logged.
        case enforced
    }

    /// The last limit in the log, unless this replica does not know it.
    private(set) var logged: Record?
    private var phase = Phase.due
    /// The limit that `phase` refers to, or `nil` if the topic has none.
    private var limit: SweptLimit?
    /// The last chunk whose messages this node has admitted.
    private var stamped = EntryID.zero

    init(logged: Record? = nil) { self.logged = logged }

    private var isEnforced: Bool { if case .enforced = phase { true } else { false } }

    // MARK: Following the topic

    mutating func appended(_ chunk: Chunk) {
        if let limit = SweptLimit(chunk) {
            logged = Record(index: chunk.header.index, limit: limit)
        }
        // Imported messages pass no admission.
        if limit != nil, chunk.header.count > 0, chunk.id != stamped { didLeaveExcess() }
    }

    mutating func truncated(from index: LogIndex) {
        if let last = logged?.index, last >= index { logged = nil }
    }

    /// Forgets the leader's progress, because its queued removals are discarded.
    mutating func reset() {
        phase = .due
        limit = nil
    }

    /// Records that a subject may exceed the limit after a publish.
    mutating func didLeaveExcess() {
        if Mutant.excessMarkedSwept.isOn { return }
        switch phase {
        case .due, .enforced: phase = .due
        case .running(let progress, _): phase = .running(progress, isStale: true)
        }
    }

    /// Adopts a topic's settings, and what its log says about the limit.
    static func review(_ topic: inout TopicState) {
        let new = topic.configuration.retention.maxPerSubject.map {
            SweptLimit(limit: $0, heldFrom: topic.floor)
        }
        // Another limit cancels the deferred removals.
        if new != topic.limitSweep.limit, topic.hasDeferredRemovals { topic.limitSweep.reset() }
        let isSwept = topic.tail.isSwept && topic.openChunk.isEmpty
        topic.limitSweep.adopt(new, isSwept: isSwept)
    }

    private mutating func adopt(_ new: SweptLimit?, isSwept: Bool) {
        guard let new else { return reset() }
        defer { limit = new }
        if isSwept && logged?.limit.implies(new) == true
            || isEnforced && limit?.implies(new) == true
        {
            phase = .enforced
        } else if new != limit {
            phase = .due
        }
        if Mutant.excessMarkedSwept.isOn, isSwept { phase = .enforced }
    }

    /// Sets or clears the flag of a chunk with messages, after which removals may be pending.
    mutating func stamp(_ header: inout ChunkHeader, hasPending: Bool) {
        stamped = header.id
        header.isSwept = isEnforced && !hasPending && logged?.limit == limit
    }

    // MARK: Sweeping

    /// Whether any subject may have more messages than its limit allows, apart from queued removals.
    ///
    /// Deleting a newer message of such a subject would bring back a replaced one
    /// (docs/design/subject-index.md#replaced-values).
    public static func mayHaveExcess(in topic: borrowing TopicState) -> Bool {
        topic.configuration.retention.maxPerSubject != nil
            && (awaitsPass(in: topic) || topic.hasDeferredRemovals)
    }

    /// Whether TTLs or consumers remove messages, and do so only while no subject has any excess.
    ///
    /// Imports and a retention hold leave excess all the time, so removals cannot wait for that.
    static func holdsRemovals(in topic: borrowing TopicState) -> Bool {
        guard topic.limitSweep.limit != nil, topic.floor == Sequence(.max),
            !topic.configuration.importsMessages
        else { return false }
        // A publish that is refused at the limit replaces nothing.
        return topic.deadlineCount > 0
            || topic.configuration.stream.retentionPolicy != .limits
                && !topic.configuration.stream.discardsNewPerSubject
    }

    /// Whether a subject may exceed its limit, and only a pass would find it.
    static func awaitsPass(in topic: borrowing TopicState) -> Bool {
        guard !topic.limitSweep.isEnforced else { return false }
        // The sweep of the subjects in memory has found all excess if it has seen the whole index.
        return !topic.isIndexComplete || !topic.isIndexInMemory || topic.subjects.hasUnswept
    }

    /// Whether the leader of a topic has a pass to make, or its result to log.
    public static func hasWork(in topic: borrowing TopicState) -> Bool {
        guard let limit = topic.limitSweep.limit, !topic.limitsWait,
            topic.storedBefore > .zero || holdsRemovals(in: topic)
        else { return false }
        guard topic.limitSweep.isEnforced, topic.tail.isSwept else { return true }
        return topic.limitSweep.logged?.limit != limit
    }

    /// Queues the next removals of a pass, and returns whether the result can be logged.
    ///
    /// - Precondition: ``hasWork(in:)``.
    public static func advance(in topic: inout TopicState) -> Bool {
        guard let limit = topic.limitSweep.limit?.limit, topic.isIndexComplete else { return false }
        if case .due = topic.limitSweep.phase {
            topic.limitSweep.phase = .running(SubjectPurge.Progress(), isStale: false)
        }
        guard case .running(var progress, let isStale) = topic.limitSweep.phase else { return true }
        var purge = SubjectPurge(pattern: Array(">".utf8), before: Sequence(.max), keep: limit)
        purge.countsHeld = true
        purge.advance(&progress, in: &topic)
        let result: Phase = isStale ? .due : .enforced
        topic.limitSweep.phase = progress.isDecided ? result : .running(progress, isStale: isStale)
        return topic.limitSweep.isEnforced
    }

    /// Builds the entry with the enforced limit, or returns `nil` until all removals are in the log.
    public static func record(
        for topic: borrowing TopicState,
        group: GroupID,
        entry: EntryID
    ) -> Chunk? {
        guard let limit = topic.limitSweep.limit, topic.limitSweep.isEnforced,
            topic.openChunk.isEmpty, topic.removalQueueCount == 0, !topic.hasDeferredRemovals
        else { return nil }
        var header = topic.header(group: group, entry: entry)
        header.kind = .trim
        header.baseTime = topic.tail.lastTime
        header.isSwept = true
        return Chunk.control(header, bytes: limit.encoded)
    }
}
