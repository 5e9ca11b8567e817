import WiberBase
import WiberJetStream

/// Finds or cancels the jobs with one ID in all topics of a queue, as its leader (decision 126).
///
/// A move copies a job before it deletes it, so asking the topics in the order of the moves misses
/// nothing. A redrive moves backwards, so the queue's own topic is asked again at the end.
final class JobLookup {
    private let task: QueueTask
    private let request: PartRequest
    private let completion: (JobLookup) -> Void
    /// The last reply of each topic.
    private var replies: [JobQueue.Part: PartReply] = [:]
    /// The jobs of all replies.
    private var seen: [PartReply.Entry] = []

    init(_ request: PartRequest, _ task: QueueTask, completion: @escaping (JobLookup) -> Void) {
        self.task = task
        self.request = request
        self.completion = completion
    }

    func start() {
        if Mutant.jobLookupReversed.isOn {
            return ask(.dead) { self.ask(.jobs) { self.ask(.delayed) { self.completion(self) } } }
        }
        ask(.delayed) { [self] in
            let copiedEnd = task.copiedEnd
            replies[.delayed]?.jobs.removeAll {
                $0.status.state == .waiting && $0.sequence < copiedEnd
            }
            askOwnTopic(lastEnd: nil)
        }
    }

    /// `lastEnd` is the end that the topic had when it was last asked.
    private func askOwnTopic(lastEnd: Sequence?) {
        let end = PartReader(task: task).end
        ask(.jobs) { [self] in
            // A redriven job may have died again since the dead letters were asked.
            if let lastEnd, !task.hasDeadLetters(from: lastEnd) { return completion(self) }
            ask(.dead) { [self] in
                // A trace may be from a cancel that was interrupted before it raised the fence.
                if let reply = replies[.dead], request.action == .cancel || reply.trace != nil {
                    return task.fenceRedrives(before: reply) { self.askOwnTopic(lastEnd: end) }
                }
                let isFound = request.action == .find && replies[.jobs]?.jobs.isEmpty == false
                if isFound { completion(self) } else { askOwnTopic(lastEnd: end) }
            }
        }
    }

    private func ask(_ part: JobQueue.Part, then next: @escaping QueueTask.Step) {
        task.ask(part, request) { [self] reply in
            replies[part] = reply
            seen += reply.jobs
            if Mutant.cancelBeforeCommit.isOn, request.action == .cancel, !seen.isEmpty {
                return completion(self)
            }
            task.awaitDueJobs(of: reply, then: next)
        }
    }

    // MARK: Results

    /// The newest job that is stored, in the last topic that has it.
    var newest: (part: JobQueue.Part, entry: PartReply.Entry)? {
        var best: (part: JobQueue.Part, entry: PartReply.Entry)?
        for part in JobQueue.Part.allCases {
            for entry in replies[part]?.jobs ?? [] where entry.time >= best?.entry.time ?? .zero {
                best = (part, entry)
            }
        }
        return best
    }

    /// A dead job that has not finished its move to the dead letters.
    var deadInOwnTopic: Sequence? {
        replies[.jobs]?.jobs.last { $0.status.state == .dead }.map { Sequence($0.sequence) }
    }

    /// The response to the request.
    var status: JobStatus {
        let traces = JobQueue.Part.allCases.compactMap { replies[$0]?.trace }
        let known = request.action == .cancel ? canceledStatus : storedStatus
        var status = known ?? traces.reversed().max { $0.time < $1.time }?.status ?? JobStatus()
        if Mutant.missingJobIsDone.isOn, status.state == .unknown { status.state = .done }
        status.isRemoved = status.state == .unknown && !traces.isEmpty
        status.id = request.id
        status.key = task.key.text
        return status
    }

    private var storedStatus: JobStatus? {
        guard let (part, entry) = newest else { return nil }
        guard part == .dead, let end = replies[.jobs]?.trace, end.status.state != .unknown,
            end.time > entry.time
        else { return entry.status }
        return end.status
    }

    private var canceledStatus: JobStatus? {
        if let running = replies[.jobs]?.jobs.last(where: { $0.status.state == .canceling }) {
            return running.status
        }
        guard let removed = seen.last(where: { $0.status.state == .canceled }) else { return nil }
        var status = JobStatus()
        status.state = .canceled
        status.lastError = removed.status.lastError
        status.isErrorDropped = removed.status.isErrorDropped
        // No attempts must mean that none of the jobs has reached a worker.
        status.attempts = seen.map {
            max($0.status.attempts ?? 1, $0.status.state == .canceling ? 1 : 0)
        }.max()
        return status
    }
}
