import WiberBase
import WiberBroker
import WiberConsumer
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// Reads the jobs of the topic that a task's node leads.
struct PartReader {
    /// The facts that a job's message states.
    struct Stored {
        let identity: JobIdentity
        /// The size of the message's body, in bytes.
        let length: Int
        var entry = PartReply.Entry()
    }

    let task: QueueTask

    /// The sequence after the last applied message.
    var end: Sequence { task.groups.withTopic(task.slot) { $0.appliedNextSequence } }

    /// Patterns for the jobs of the task's key, without the due ones of a delay queue.
    var patterns: [[UInt8]] { allPatterns.filter { !isDue($0) } }

    /// Patterns for the jobs of the task's key that are leaving a delay queue.
    var duePatterns: [[UInt8]] { allPatterns.filter(isDue) }

    private var allPatterns: [[UInt8]] { task.reader.queue.filters(forKey: task.key.utf8) }

    /// Whether a message exists, and no removal of it is under way.
    func isLive(_ sequence: Sequence) -> Bool {
        task.groups.withTopic(task.slot) { $0.isLive(sequence) }
    }

    /// Whether the removal of a message is committed.
    func isRemoved(_ sequence: Sequence) -> Bool {
        task.groups.withTopic(task.slot) { $0.isRemoved(sequence) }
    }

    /// Whether a message is a dead letter that is being sent back.
    func isRedriven(_ sequence: Sequence) -> Bool {
        task.part == .dead
            && task.services.redriver.isMoving(sequence, of: task.groups[task.slot].id)
    }

    /// Returns the first messages from `start` on.
    func sequences(from start: Sequence, limit: Int) -> [Sequence] {
        task.shard.work.charge(steps: limit)
        return task.groups.withTopic(task.slot) { topic in
            var found: [Sequence] = []
            var next = topic.firstKept(from: start)
            while found.count < limit, next < topic.appliedNextSequence {
                found.append(next)
                next = topic.firstKept(from: next.next)
            }
            return found
        }
    }

    /// Shows `visit` the matching messages in `range`, until soon after it returns `false`.
    func scan(
        _ patterns: [[UInt8]],
        in range: Range<Sequence>,
        visit: @escaping (SubjectMessages) -> Bool,
        then next: @escaping QueueTask.Step
    ) {
        guard let pattern = patterns.first, !range.isEmpty else { return task.then(next) }
        let walk = SubjectScan(pattern: pattern, for: .all)
        task.services.scans.run(walk, in: range, within: nil, task.slot) { messages in
            task.isActive && visit(messages)
        } completion: { result in
            task.then {
                if case .failure(let error) = result { return task.fail(error) }
                scan(Array(patterns.dropFirst()), in: range, visit: visit, then: next)
            }
        }
    }

    /// Reads a job, which is `nil` if the message is gone or is not a job.
    func read(_ sequence: Sequence, then next: @escaping (Stored?) -> Void) {
        task.broker.messages.find(.at(sequence), task.slot) { result in
            var job: Stored?
            if case .failed = result { return task.then { task.abandon() } }
            if case .found(let chunk, _) = result, task.isActive {
                task.shard.work.charge(steps: 32 + Int(chunk.header.count) / 8)
                task.groups.contents(task.slot).forEachRetained(in: chunk, from: sequence) {
                    if $0.sequence == sequence { job = stored($0) }
                    return false
                }
            }
            task.then { [job] in next(job) }
        }
    }

    /// Adds what the consumer knows now, or returns `nil` if the job is about to be removed.
    func describe(_ job: Stored) -> PartReply.Entry? {
        var entry = job.entry
        let sequence = Sequence(entry.sequence)
        guard isLive(sequence) else { return nil }
        guard let progress = task.progress else { return entry }
        let known = progress.job(sequence)
        guard let state = JobState(known.phase) else { return nil }
        let error = progress.lastError(of: sequence)
        entry.status.state = state
        entry.status.attempts = known.attempts
        entry.status.next = known.dueAt == .zero || known.dueAt.rawValue == .max ? nil : known.dueAt
        entry.status.lastError = error?.text ?? ""
        entry.status.isErrorDropped = error?.isDropped ?? false
        return entry
    }

    private func isDue(_ subject: some Collection<UInt8>) -> Bool {
        task.part == .delayed && subject.starts(with: DelayQueue.duePrefix.utf8)
    }

    private func stored(_ message: Message) -> Stored? {
        guard let identity = task.reader.identity(of: message.body) else { return nil }
        func header(_ name: Header) -> String? {
            NATSHeaders.text(of: name, in: message.body.headers)
        }
        var job = Stored(identity: identity, length: message.length)
        var status = JobStatus()
        status.id = ByteString(bytes: identity.id).text
        status.key = ByteString(bytes: identity.key).text
        status.subject = ByteString(bytes: task.reader.subject(of: message.body) ?? []).text
        status.stored = message.time
        status.state = .waiting
        status.attempts = 0
        job.entry.sequence = message.sequence.rawValue
        job.entry.time = message.time
        if task.part == .dead {
            status.state = .dead
            status.attempts = header(.deadDeliveries).flatMap { UInt32($0) }.map {
                UInt64($0)
            }
            status.lastError = header(.deadDetail) ?? header(.deadReason) ?? ""
            job.entry.time =
                Timestamp(clampingRFC3339: header(.deadTime) ?? "") ?? message.time
        } else if task.part == .delayed, let subject = message.body.subject, !isDue(subject) {
            status.state = .delayed
            status.next = message.body.timer
        }
        job.entry.status = status
        return job
    }
}

extension JobState {
    /// Returns `nil` for a job that is finished, because only its remnant says how.
    init?(_ phase: JobProgress.Phase) {
        switch phase {
        case .waiting: self = .waiting
        case .running: self = .running
        case .canceling: self = .canceling
        case .retrying: self = .retrying
        case .dead: self = .dead
        case .finished: return nil
        }
    }
}
