import WiberBase
import WiberBroker
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// Finds the stored jobs with one ID, or else the last that their queue remembers of it.
///
/// If a job moves or ends meanwhile, the search waits for the commit and starts again. It then finds
/// the job's new form or its remnant.
final class JobSearch {
    /// A stored job and its present status.
    typealias Match = (job: StoredJob, status: JobStatus)

    /// The state of an ID, which holds until the step that has received it ends.
    struct Result {
        /// The stored jobs: the dead ones and then the others, each oldest first.
        let matches: [Match]
        /// The status of the newest job.
        let status: JobStatus
        /// Whether the status is that of a committed end, which no change of leader can undo.
        var isSettled: Bool = false
    }

    /// The number of records among which the one that is meant is sought.
    private static let recordsMax: Int = 64

    private let task: QueueTask
    private let topic: StoredJobs
    private let identity: JobIdentity
    private let created: Timestamp?
    private let limit: Int
    private let followed: StoredJob?
    private let completion: (Result) -> Void
    private var jobs: [StoredJob] = []
    private var trace: JobTrace?
    /// The record that adds details to the end that the window has.
    private var record: JobRecord?

    /// Prepares a search for the newest `limit` jobs with an ID.
    ///
    /// With `followed`, it reports only that job, even if a later one has taken its ID. The same
    /// holds for the job that was published at `created`, to which no limit applies.
    init(
        id: String,
        created: Timestamp? = nil,
        limit: Int,
        following followed: StoredJob? = nil,
        _ task: QueueTask,
        completion: @escaping (Result) -> Void
    ) {
        self.followed = followed
        self.task = task
        self.created = created
        self.limit = created == nil ? limit : .max
        self.completion = completion
        topic = StoredJobs(task: task)
        identity = JobIdentity(key: task.key.utf8, id: id.utf8)
    }

    func start() {
        task.broker.jobs.store.find(identity, task.slot) { [self] found in
            task.then { [self] in
                guard let found else { return task.abandon() }
                jobs = []
                record = nil
                trace = found.trace
                read(found.sequences.suffix(limit))
            }
        }
    }

    private func read(_ unread: ArraySlice<Sequence>) {
        guard let sequence = unread.first else { return finish() }
        topic.read(sequence) { [self] job in
            guard let job else { return restart(after: sequence) }
            guard let created else {
                jobs.append(job)
                return read(unread.dropFirst())
            }
            guard job.status.created == created else { return read(unread.dropFirst()) }
            jobs = [job]
            finish()
        }
    }

    private func finish() {
        var matches: [Match] = []
        for job in jobs {
            guard let status = topic.status(of: job) else { return restart(after: job.sequence) }
            matches.append((job, status))
        }
        if let followed { matches.removeAll { $0.job.origin != followed.origin } }
        if let wanted {
            guard let match = matches.last else { return findEnd(ofJobCreated: wanted) }
            return completion(Result(matches: matches, status: match.status))
        }
        // A move gives an older job a higher sequence.
        func rank(_ match: Match) -> (Int, Sequence) {
            (match.status.state == .dead ? 0 : 1, match.job.origin)
        }
        matches.sort { rank($0) < rank($1) }
        guard let newest = matches.last else { return report(trace, besides: []) }
        // A dead job frees its ID, so a later job with that ID may have ended since.
        guard let trace, trace.outcome != nil, task.reader.queue.mayReuse(id: identity.id),
            jobs.allSatisfy({ $0.status.stored ?? .zero < trace.newestAt })
        else { return completion(Result(matches: matches, status: newest.status)) }
        choose(between: trace, and: matches)
    }

    /// The time at which the only job that is meant was published.
    private var wanted: Timestamp? { followed?.status.created ?? created }

    /// Reports an end instead of the last of some dead jobs, unless it is that job's own.
    ///
    /// A standby can have the end of a job without its removal, and the end then does not count.
    private func choose(between end: JobTrace, and matches: [Match]) {
        guard let dead = matches.last, let created = dead.status.created else { return }
        lookUpEnd(ofJobCreated: created) { [self] own in
            guard topic.isLive(dead.job.sequence) else { return restart(after: dead.job.sequence) }
            guard own?.created == created, own?.isSameEnd(as: end) == true else {
                return report(end, besides: matches)
            }
            completion(Result(matches: matches, status: dead.status))
        }
    }

    private func findEnd(ofJobCreated created: Timestamp) {
        lookUpEnd(ofJobCreated: created) { [self] end in
            let start = followed?.status.stored ?? created
            report(end.flatMap { $0.time > start ? $0 : nil } ?? JobTrace(time: start), besides: [])
        }
    }

    private func lookUpEnd(ofJobCreated time: Timestamp, then next: @escaping (JobTrace?) -> Void) {
        task.broker.jobs.store.find(identity, task.slot, for: .end(created: time)) { [task] found in
            task.then {
                guard let found else { return task.abandon() }
                next(found.trace)
            }
        }
    }

    /// Completes the search with the status of a job that is no longer stored.
    private func report(_ trace: JobTrace?, besides matches: [Match]) {
        let hasRecords: Bool = task.groups.withTopic(task.slot) {
            $0.forms.outcomes.count + $0.forms.history.count + $0.forms.runs.count > 0
        }
        guard hasRecords, matches.isEmpty else { return report(window: trace, besides: matches) }
        task.broker.jobs.store.find(identity, task.slot, for: .results) { [self] found in
            task.then { [self] in
                guard let found else { return task.abandon() }
                let records: [Sequence] = task.groups.withTopic(task.slot) { topic in
                    found.sequences.filter { topic.forms.form(of: $0)?.isRecord == true }
                }
                report(records.suffix(Self.recordsMax), or: trace)
            }
        }
    }

    /// Reports the newest record of the job that is meant, unless the window knows more.
    private func report(_ records: ArraySlice<Sequence>, or trace: JobTrace?) {
        guard let sequence = records.last else { return report(window: trace, besides: []) }
        topic.read(sequence) { message in
            JobRecord(message.body)
        } then: { [self] (record: JobRecord?) in
            guard let record else { return restart(after: sequence) }
            guard record.created == wanted ?? record.created else {
                return report(records.dropLast(), or: trace)
            }
            let mayBeOfOlderJob: Bool =
                trace?.time ?? .zero > record.finished
                || task.broker.jobs.outcomes.mayHaveLostSuccessor(of: record, task.slot)
            // Only the window has the result of a job outside a workflow.
            let isOutdated: Bool =
                record.place == nil && trace?.outcome != nil || wanted == nil && mayBeOfOlderJob
            guard !isOutdated else {
                self.record = record
                return report(window: trace, besides: [])
            }
            task.shard.work.charge(formatted: record.lengthMax)
            completion(Result(matches: [], status: JobStatus(record)))
        }
    }

    private func report(window trace: JobTrace?, besides matches: [Match]) {
        let status = JobStatus(of: identity, after: trace)
        guard status.isResultDropped, let sequence = trace?.sequence, topic.isLive(sequence) else {
            return complete(with: status, from: trace, besides: matches)
        }
        topic.read(sequence) { message in
            JobResult(message.body)
        } then: { [self] result in
            if let gone = matches.first(where: { !topic.isLive($0.job.sequence) }) {
                return restart(after: gone.job.sequence)
            }
            var status = status
            // A job that has yielded its ID has no row for its result.
            if let result, result.job == identity,
                result.created == status.created ?? result.created
            {
                status.add(result)
            }
            task.shard.work.charge(formatted: (status.result ?? status.resultBytes)?.count ?? 0)
            complete(with: status, from: trace, besides: matches)
        }
    }

    /// Completes the search with an end, unless that may be the end of another job.
    private func complete(with end: JobStatus, from trace: JobTrace?, besides matches: [Match]) {
        let needsProof: Bool = trace?.needsProof == true
        guard let wanted, end.state != .unknown, end.created.map({ $0 != wanted }) ?? needsProof
        else {
            // The removal of a dropped result may not be committed yet.
            let isSettled: Bool =
                jobs.isEmpty && trace?.outcome != nil && !end.isResultDropped
                && trace?.sequence.map { $0 < topic.end } == true
            var status: JobStatus = end
            if let record, record.created == end.created ?? record.created, end.state != .unknown {
                status.subject = ByteString(bytes: record.subject).text
                status.runTime = record.runTime
            }
            return completion(Result(matches: matches, status: status, isSettled: isSettled))
        }
        if let record { return completion(Result(matches: [], status: JobStatus(record))) }
        report(window: JobTrace(time: wanted), besides: [])
    }

    private func restart(after sequence: Sequence) {
        task.commit { [self] in
            task.wait(until: { [topic] in topic.isRemoved(sequence) }, then: start)
        }
    }
}
