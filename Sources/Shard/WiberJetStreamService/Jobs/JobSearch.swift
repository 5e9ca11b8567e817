import WiberBase
import WiberBroker
import WiberJetStream

/// Finds the stored jobs with one ID, or else the last that their queue remembers of it.
///
/// If a job moves or ends meanwhile, the search waits for the commit and starts again. It then finds
/// the job's new form or its remnant.
final class JobSearch {
    /// A stored job and its present status.
    typealias Match = (job: StoredJob, status: JobStatus)

    /// The state of an ID, which holds until the step that has received it ends.
    struct Result {
        /// The stored jobs, oldest first; there are several if the ID was used again.
        let matches: [Match]
        /// The status of the newest job.
        let status: JobStatus
    }

    private let task: QueueTask
    private let topic: StoredJobs
    private let identity: JobIdentity
    private let limit: Int
    private let completion: (Result) -> Void
    private var jobs: [StoredJob] = []
    private var trace: JobStore.Trace?

    /// Prepares a search for the newest `limit` jobs with an ID.
    init(id: String, limit: Int, _ task: QueueTask, completion: @escaping (Result) -> Void) {
        self.task = task
        self.limit = limit
        self.completion = completion
        topic = StoredJobs(task: task)
        identity = JobIdentity(key: task.key.utf8, id: id.utf8)
    }

    func start() {
        task.broker.jobs.store.find(identity, task.slot) { [self] found in
            task.then { [self] in
                guard let found else { return task.abandon() }
                jobs = []
                trace = found.trace
                read(found.sequences.suffix(limit))
            }
        }
    }

    private func read(_ unread: ArraySlice<Sequence>) {
        guard let sequence = unread.first else { return finish() }
        topic.read(sequence) { [self] job in
            guard let job else { return restart(after: sequence) }
            jobs.append(job)
            read(unread.dropFirst())
        }
    }

    private func finish() {
        var matches: [Match] = []
        for job in jobs {
            guard let status = topic.status(of: job) else { return restart(after: job.sequence) }
            matches.append((job, status))
        }
        // A move gives an older job a higher sequence.
        matches.sort { $0.job.origin < $1.job.origin }
        completion(Result(matches: matches, status: matches.last?.status ?? lastKnownStatus))
    }

    private var lastKnownStatus: JobStatus {
        var status = JobStatus()
        status.id = ByteString(bytes: identity.id).text
        status.key = task.key.text
        status.state = trace?.outcome.map { $0 == .done ? .done : .canceled } ?? .unknown
        if Mutant.missingJobIsDone.isOn, status.state == .unknown { status.state = .done }
        status.isRemoved = status.state == .unknown && trace != nil
        return status
    }

    private func restart(after sequence: Sequence) {
        task.commit { [self] in
            task.wait(until: { [topic] in topic.isRemoved(sequence) }, then: start)
        }
    }
}
