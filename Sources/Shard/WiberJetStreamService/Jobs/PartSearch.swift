import WiberBase
import WiberBroker
import WiberDelivery
import WiberJetStream
import WiberShardContext
import WiberTopic

/// Finds or cancels the jobs with one ID, in the topic that this node leads.
///
/// If a job leaves meanwhile, the search waits for the commit and starts again. It then finds the
/// job's remnant or its replacement, or the job is in the next topic.
final class PartSearch {
    /// The number of the newest jobs that a search describes, if an ID was used more often.
    private static let jobsMax = 16

    private let task: QueueTask
    private let topic: PartReader
    private let identity: JobIdentity
    private let cancels: Bool
    private let completion: (PartReply) -> Void
    private var reply = PartReply()
    private var unread: ArraySlice<Sequence> = []

    init(_ request: PartRequest, _ task: QueueTask, completion: @escaping (PartReply) -> Void) {
        self.task = task
        self.completion = completion
        topic = PartReader(task: task)
        identity = JobIdentity(key: task.key.utf8, id: request.id.utf8)
        cancels = request.action == .cancel
    }

    func start() {
        reply.jobs.removeAll { $0.status.state != .canceled }
        task.broker.jobStore.find(identity, task.slot) { [self] found in
            task.then { [self] in
                guard let found else { return task.abandon() }
                reply.trace = found.trace.map { trace in
                    var entry = PartReply.Entry()
                    entry.time = trace.time
                    entry.status.state =
                        trace.outcome.map { $0 == .done ? .done : .canceled } ?? .unknown
                    return entry
                }
                unread = cancels ? found.sequences[...] : found.sequences.suffix(Self.jobsMax)
                readNext()
            }
        }
    }

    private func readNext() {
        guard let sequence = unread.popFirst() else { return completion(reply) }
        topic.read(sequence) { [self] job in
            guard let job, let entry = topic.describe(job) else {
                return task.commit { [self] in awaitRemoval(of: sequence, then: start) }
            }
            if cancels { return cancel(job, entry) }
            reply.jobs.append(entry)
            readNext()
        }
    }

    private func cancel(_ job: PartReader.Stored, _ entry: PartReply.Entry) {
        let sequence = Sequence(entry.sequence)
        let state = entry.status.state
        if task.part == .delayed, state == .waiting {
            // The queue's leader may already have read it, and so must cancel the copy.
            reply.lastDue = max(reply.lastDue, entry.sequence)
            readNext()
        } else if task.part == .jobs, state == .dead {
            task.awaitMove(to: .dead, until: { [topic] in topic.isRemoved(sequence) }, then: start)
        } else if topic.isRedriven(sequence) {
            task.awaitMove(
                to: .jobs,
                until: { [topic] in !topic.isRedriven(sequence) },
                then: start
            )
        } else if state == .running || state == .canceling {
            task.workers?.cancel(running: sequence)
            add(entry, as: .canceling)
            readNext()
        } else {
            remove(job, entry)
        }
    }

    /// The consumer may still reserve the job, but that entry follows the removal in the log.
    private func remove(_ job: PartReader.Stored, _ entry: PartReply.Entry) {
        let sequence = Sequence(entry.sequence)
        let ended = EndedJob(
            job.identity.digest(.canceled, task.shard.digester),
            sequence: sequence,
            length: job.length,
            outcome: .canceled
        )
        guard task.broker.jobStore.remove([ended], task.slot) == 1 else { return task.later(start) }
        add(entry, as: .canceled)
        if Mutant.cancelBeforeCommit.isOn { return readNext() }
        awaitRemoval(of: sequence, then: readNext)
    }

    private func add(_ entry: PartReply.Entry, as state: JobState) {
        var changed = entry
        changed.status.state = state
        reply.jobs.append(changed)
    }

    private func awaitRemoval(of sequence: Sequence, then next: @escaping QueueTask.Step) {
        task.wait(until: { [topic] in topic.isRemoved(sequence) }, then: next)
    }
}
