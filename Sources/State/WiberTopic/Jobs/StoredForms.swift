public import WiberBase

/// The messages with a `JobForm` in a queue's committed log (docs/design/jobs.md#one-log).
///
/// Every replica derives them from the tables of chunks, as it does with the deleted messages. A new
/// leader therefore knows at once which messages its workers must not get.
public struct StoredForms: Sendable {
    /// The delayed jobs, whose sizes are not kept.
    public private(set) var delayed = SequenceRuns()
    /// The dead jobs that stay in the queue.
    public private(set) var dead = SequenceRuns()
    /// The dead jobs that are on their way to other queues.
    public private(set) var departing = SequenceRuns()
    /// The schedules.
    public private(set) var schedules = SequenceRuns()
    /// The results of finished jobs.
    public private(set) var results = SequenceRuns()
    /// The lists of move tasks, of which the last one counts.
    public private(set) var tasks = SequenceRuns()
    /// The ready and delayed jobs whose headers state a deadline, which is not a form.
    public private(set) var statedDeadlines = SequenceRuns()
    /// The blocked jobs, whose sizes are not kept.
    public private(set) var blocked = SequenceRuns()
    /// The jobs of workflows in any form, which is not a form either.
    public private(set) var workflowJobs = SequenceRuns()
    /// The records of the finished jobs of workflows, whose sizes are not kept.
    public private(set) var outcomes = SequenceRuns()
    /// The records of the last jobs that have ended.
    public private(set) var history = SequenceRuns()
    /// The records of the last runs of schedules.
    public private(set) var runs = SequenceRuns()

    init() {}

    /// The number of all forms.
    public var count: UInt64 { delayed.count + blocked.count + outcomes.count + uncountedMessages }

    /// The number of forms that no quota counts.
    private var uncountedMessages: UInt64 {
        dead.count + departing.count + schedules.count + results.count + tasks.count
            + history.count + runs.count
    }

    /// Whether any set is in use that the checkpoints of version 0.4 lack.
    var hasLaterSets: Bool {
        blocked.count + workflowJobs.count + outcomes.count + history.count + runs.count > 0
    }

    /// The approximate memory in use, and an upper bound of the encoding, in bytes.
    var byteCount: Int { (firstSets + laterSets).reduce(0) { $0 + 4 + $1.byteCount } }

    private var firstSets: [SequenceRuns] {
        [delayed, dead, schedules, results, statedDeadlines, departing, tasks]
    }

    private var laterSets: [SequenceRuns] { [blocked, workflowJobs, outcomes, history, runs] }

    /// Returns the form of a message, or `nil` if it is ready or deleted.
    public func form(of sequence: Sequence) -> JobForm? {
        guard count > 0 else { return nil }
        if delayed.contains(sequence) { return .delayed }
        if results.contains(sequence) { return .result }
        if dead.contains(sequence) || departing.contains(sequence) { return .dead }
        if tasks.contains(sequence) { return .tasks }
        if blocked.contains(sequence) { return .blocked }
        if outcomes.contains(sequence) { return .outcome }
        if history.contains(sequence) { return .history }
        if runs.contains(sequence) { return .run }
        return schedules.contains(sequence) ? .schedule : nil
    }

    /// Returns the size in bytes of a result, or of a record that no workflow depends on.
    public func length(ofResult sequence: Sequence) -> UInt32? {
        results.length(of: sequence) ?? history.length(of: sequence) ?? runs.length(of: sequence)
    }

    /// Returns the number of forms in `start..<end`.
    public func count(from start: Sequence, to end: Sequence) -> UInt64 {
        guard count > 0 else { return 0 }
        let first: UInt64 =
            delayed.count(from: start, to: end) + dead.count(from: start, to: end)
            + schedules.count(from: start, to: end) + results.count(from: start, to: end)
            + departing.count(from: start, to: end) + tasks.count(from: start, to: end)
        guard hasLaterSets else { return first }
        return first + blocked.count(from: start, to: end) + outcomes.count(from: start, to: end)
            + history.count(from: start, to: end) + runs.count(from: start, to: end)
    }

    /// Returns the first job from `start` on that becomes ready by a move and without a request.
    public func firstPending(from start: Sequence) -> Sequence? {
        [delayed.first(from: start), blocked.first(from: start)].compactMap { $0 }.min()
    }

    /// Returns the first message from `start` on that is blocked or belongs to a workflow.
    public func firstDependent(from start: Sequence) -> Sequence? {
        guard hasLaterSets else { return nil }
        return [
            blocked.first(from: start), workflowJobs.first(from: start),
            outcomes.first(from: start),
        ]
        .compactMap { $0 }.min()
    }

    /// Returns the first message from `start` on that can have a timer.
    public func firstTimed(from start: Sequence) -> Sequence? {
        [delayed.first(from: start), schedules.first(from: start)].compactMap { $0 }.min()
    }

    /// Returns the first sequence from `start` on that is neither a form nor in `deleted`.
    func firstReady(from start: Sequence, besides deleted: SequenceSet) -> Sequence {
        var first = deleted.firstAbsent(from: start)
        while count > 0 {
            var next = delayed.firstAbsent(from: results.firstAbsent(from: first))
            next = schedules.firstAbsent(from: dead.firstAbsent(from: next))
            next = tasks.firstAbsent(from: departing.firstAbsent(from: next))
            if hasLaterSets {
                next = outcomes.firstAbsent(from: blocked.firstAbsent(from: next))
                next = runs.firstAbsent(from: history.firstAbsent(from: next))
            }
            guard next > first else { break }
            first = deleted.firstAbsent(from: next)
        }
        return first
    }

    /// Returns a topic's usage without the forms that no quota counts.
    ///
    /// Delayed and blocked jobs count, and so do the outcomes of workflows.
    func counted(_ usage: Usage) -> Usage {
        let bytes: UInt64 =
            dead.bytes &+ departing.bytes &+ schedules.bytes &+ results.bytes &+ tasks.bytes
            &+ history.bytes &+ runs.bytes
        return Usage(
            messages: usage.messages - min(usage.messages, uncountedMessages),
            bytes: usage.bytes - min(usage.bytes, bytes)
        )
    }

    /// Follows a committed chunk, whose removals `deleted` already has.
    mutating func apply(_ chunk: Chunk, deleted: SequenceSet) {
        chunk.forEachForm { sequence, form, length, isMarked in
            guard !deleted.contains(sequence) else { return }
            switch form {
            case .delayed: delayed.insert(sequence, length: 0)
            case .dead where isMarked: departing.insert(sequence, length: length)
            case .dead: dead.insert(sequence, length: length)
            case .schedule: schedules.insert(sequence, length: length)
            case .result: results.insert(sequence, length: length)
            case .tasks: tasks.insert(sequence, length: length)
            case .blocked: blocked.insert(sequence, length: 0)
            case .outcome: outcomes.insert(sequence, length: 0)
            case .history: history.insert(sequence, length: length)
            case .run: runs.insert(sequence, length: length)
            }
        }
        chunk.forEachStatedDeadline { sequence in
            if !deleted.contains(sequence) { statedDeadlines.insert(sequence, length: 0) }
        }
        chunk.forEachWorkflowJob { sequence in
            if !deleted.contains(sequence) { workflowJobs.insert(sequence, length: 0) }
        }
        guard count > 0 || statedDeadlines.count > 0 || workflowJobs.count > 0 else { return }
        for removal in chunk.removals { remove(removal.first..<removal.end) }
        for gap in Relocation(chunk)?.gaps ?? [] { remove(gap) }
        remove(.zero..<chunk.header.firstSequence)
    }

    private mutating func remove(_ range: Range<Sequence>) {
        delayed.remove(range)
        dead.remove(range)
        schedules.remove(range)
        results.remove(range)
        statedDeadlines.remove(range)
        departing.remove(range)
        tasks.remove(range)
        guard hasLaterSets else { return }
        blocked.remove(range)
        workflowJobs.remove(range)
        outcomes.remove(range)
        history.remove(range)
        runs.remove(range)
    }
}

/// The encoding in a ``TopicCheckpoint``.
extension StoredForms {
    init(from reader: inout ByteReader) throws(CodecError) {
        delayed = try SequenceRuns(from: &reader)
        dead = try SequenceRuns(from: &reader)
        schedules = try SequenceRuns(from: &reader)
        results = try SequenceRuns(from: &reader)
        statedDeadlines = try SequenceRuns(from: &reader)
        departing = try SequenceRuns(from: &reader)
        tasks = try SequenceRuns(from: &reader)
    }

    mutating func readLaterSets(from reader: inout ByteReader) throws(CodecError) {
        blocked = try SequenceRuns(from: &reader)
        workflowJobs = try SequenceRuns(from: &reader)
        outcomes = try SequenceRuns(from: &reader)
        history = try SequenceRuns(from: &reader)
        runs = try SequenceRuns(from: &reader)
    }

    func encode(into bytes: inout [UInt8]) { for set in firstSets { set.encode(into: &bytes) } }

    func encodeLaterSets(into bytes: inout [UInt8]) {
        for set in laterSets { set.encode(into: &bytes) }
    }
}

extension TopicState {
    /// The first sequence from `start` on that the committed log has neither deleted nor set aside.
    public func firstReady(from start: Sequence) -> Sequence {
        forms.firstReady(from: max(start, committed.firstSequence), besides: removals.committed)
    }

    /// The sequence at which the newest `count` committed messages without a form begin.
    public func start(ofNewestReady count: UInt64) -> Sequence {
        committed.start(ofNewest: count) {
            goneCount(from: $0, to: $1) + forms.count(from: $0, to: $1)
        }
    }
}
