import WiberBase
import WiberBroker
import WiberConsumer
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// Finds and reads the jobs that a task may see.
struct StoredJobs {
    let task: QueueTask

    /// The sequence after the last applied message.
    var end: Sequence { task.groups.withTopic(task.slot) { $0.appliedNextSequence } }

    /// Whether a message exists, and no removal of it is under way.
    func isLive(_ sequence: Sequence) -> Bool {
        task.groups.withTopic(task.slot) { $0.isLive(sequence) }
    }

    /// Whether the removal of a message is committed.
    func isRemoved(_ sequence: Sequence) -> Bool {
        task.groups.withTopic(task.slot) { $0.isRemoved(sequence) }
    }

    /// Returns a job's present status, or `nil` if its message is about to be removed.
    func status(of job: StoredJob) -> JobStatus? {
        guard isLive(job.sequence), var status = job.status(in: task.progress) else { return nil }
        status.isQueuePaused = task.pauseEnd != nil && !status.state.isRunning && job.form != .dead
        if job.form == .blocked, !status.workflow.isEmpty {
            let member: WorkflowTable.Member? = task.broker.jobs.dependencies.table(task.slot)?[
                job.sequence
            ]
            status.blockedBy =
                member.map { $0.workflow.reason(forBlocking: $0) }
                ?? "It waits for the lower steps."
        }
        return status
    }

    // MARK: Reading

    /// Reads a job, which is `nil` if the message is gone or is not a job.
    func read(_ sequence: Sequence, then next: @escaping (StoredJob?) -> Void) {
        let rule = task.cancels ? task.broker.jobs.outcomes.rule(for: task.reader, task.slot) : nil
        read(sequence) { message in
            let end = rule.flatMap { EndedJob(message, outcome: .canceled, $0) }
            return StoredJob(message, task.reader, task.frameworks, cancellation: end)
        } then: {
            next($0)
        }
    }

    /// Reads a message, and passes on what `convert` makes of it.
    func read<Value>(
        _ sequence: Sequence,
        as convert: @escaping (Message) -> Value?,
        then next: @escaping (Value?) -> Void
    ) {
        task.broker.messages.find(.at(sequence), task.slot) { result in
            var value: Value?
            if case .failed = result { return task.then { task.abandon() } }
            if case .found(let cursor, _) = result, task.isActive {
                task.shard.work.charge(steps: 32)
                cursor.withMessage(of: task.slot, in: task.groups) { value = convert($0) }
            }
            task.then { [value] in next(value) }
        }
    }

    // MARK: Selecting

    /// Finds the first `limit` jobs in a range that are in one of `states`, oldest first.
    func select(
        _ states: [JobState],
        in range: Range<Sequence>,
        limit: Int,
        then next: @escaping ([Sequence]) -> Void
    ) {
        let all: [JobProgress.Phase] = [.waiting, .running, .canceling, .retrying, .dead]
        let phases = all.filter { JobState($0).map(states.contains) == true }
        var forms: [JobForm?] = phases.isEmpty ? [] : [nil]
        if states.contains(.blocked) { forms.append(.blocked) }
        if states.contains(.delayed) { forms.append(.delayed) }
        if states.contains(.dead) { forms.append(.dead) }
        func gather(_ rest: ArraySlice<JobForm?>, _ found: [Sequence]) {
            guard let form = rest.first else { return next(Array(found.sorted().prefix(limit))) }
            guard task.key.isEmpty else {
                return select(form, phases, in: range, limit: limit) {
                    gather(rest.dropFirst(), found + $0)
                }
            }
            task.shard.work.charge(steps: limit)
            gather(rest.dropFirst(), found + selectOfAllKeys(form, phases, in: range, limit: limit))
        }
        gather(forms[...], [])
    }

    /// Finds up to `limit` first jobs of a range in any form and phase, oldest first.
    ///
    /// `next` also gets the sequence at which the next search begins. It may get no jobs before that.
    func selectAll(
        in range: Range<Sequence>,
        limit: Int,
        then next: @escaping ([Sequence], _ end: Sequence) -> Void
    ) {
        guard !task.key.isEmpty else {
            let (found, end) = walkLog(in: range, limit: limit)
            return task.then { next(found, end) }
        }
        let phases: [JobProgress.Phase] = [
            .waiting, .running, .canceling, .retrying, .dead, .finished,
        ]
        func gather(_ rest: ArraySlice<JobForm?>, _ found: [Sequence]) {
            guard let form = rest.first else {
                let first = Array(found.sorted().prefix(limit))
                task.shard.work.charge(steps: found.count)
                return next(first, first.count < limit ? range.upperBound : first[limit - 1].next)
            }
            select(form, phases, in: range, limit: limit) { gather(rest.dropFirst(), found + $0) }
        }
        gather([.blocked, .delayed, nil, .dead], [])
    }

    /// Returns the jobs among the first `limit` messages of a range, and the sequence after those.
    private func walkLog(in range: Range<Sequence>, limit: Int) -> ([Sequence], end: Sequence) {
        task.shard.work.charge(steps: limit)
        return task.groups.withTopic(task.slot) { topic -> ([Sequence], end: Sequence) in
            var found: [Sequence] = []
            var next = topic.firstKept(from: range.lowerBound)
            for _ in 0..<limit {
                guard next < range.upperBound else { break }
                if topic.forms.form(of: next)?.isJob != false { found.append(next) }
                next = topic.firstKept(from: next.next)
            }
            return (found, min(next, range.upperBound))
        }
    }

    private func selectOfAllKeys(
        _ form: JobForm?,
        _ phases: [JobProgress.Phase],
        in range: Range<Sequence>,
        limit: Int
    ) -> [Sequence] {
        if let form {
            let forms = task.groups.withTopic(task.slot) { $0.forms }
            let sets =
                form == .dead
                ? [forms.dead, forms.departing] : [form == .blocked ? forms.blocked : forms.delayed]
            return sets.flatMap { $0.first(limit, in: range) }
        }
        let progress = task.progress
        var found = progress?.jobs(in: phases, from: range.lowerBound, limit: limit) ?? []
        var next = max(range.lowerBound, progress?.cursor ?? .zero)
        while phases.contains(.waiting), found.count < limit {
            next = task.groups.withTopic(task.slot) { [next] in $0.firstReady(from: next) }
            guard next < range.upperBound else { break }
            found.append(next)
            next = next.next
        }
        return found.filter(range.contains)
    }

    /// Finds the first jobs of the task's key in one form, which are a range of the subject index.
    private func select(
        _ form: JobForm?,
        _ phases: [JobProgress.Phase],
        in given: Range<Sequence>,
        limit: Int,
        then next: @escaping ([Sequence]) -> Void
    ) {
        var range = given
        if form == nil, !phases.contains(.waiting) {
            range = range.clamped(to: startedRange(of: phases))
        }
        var found: [Sequence] = []
        scan([list(of: form)], in: range) { messages in
            let progress = form == nil ? task.progress : nil
            messages.forEachSequence { sequence in
                guard found.count < limit else { return }
                if form == nil, !phases.contains(progress?.job(sequence).phase ?? .waiting) {
                    return
                }
                found.append(sequence)
            }
            return found.count < limit
        } then: {
            next(found)
        }
    }

    /// A range with all jobs of these phases, in which an attempt has started.
    private func startedRange(of phases: [JobProgress.Phase]) -> Range<Sequence> {
        guard let progress = task.progress,
            let first = progress.jobs(in: phases, from: .zero, limit: 1).first
        else { return .zero..<Sequence.zero }
        return first..<max(first, progress.cursor)
    }

    // MARK: The subject index

    /// Returns a walk over the jobs of the task's key in one form; `nil` stands for the ready ones.
    func list(of form: JobForm?) -> SubjectScan {
        SubjectScan(literal: JobReader.listName(of: form, key: task.key.utf8))
    }

    /// Finds the last `limit` messages before `end` under each of some names, and all newest first.
    func selectNewest(
        _ limit: Int,
        under names: [[UInt8]],
        before end: Sequence,
        then next: @escaping ([Sequence]) -> Void
    ) {
        func gather(_ rest: ArraySlice<[UInt8]>, _ earlier: [Sequence]) {
            guard let name = rest.first else { return next(earlier.sorted(by: >)) }
            var found: Set<Sequence> = []
            scan([SubjectScan(literal: name, .newestFirst)], in: .zero..<end) { messages in
                if found.count < limit { messages.forEachSequence { found.insert($0) } }
                return found.count < limit
            } then: {
                task.shard.work.charge(steps: found.count)
                gather(rest.dropFirst(), earlier + found.sorted().suffix(limit))
            }
        }
        gather(names[...], [])
    }

    /// Shows `visit` the messages of each walk in `range`, until soon after it returns `false`.
    func scan(
        _ walks: [SubjectScan],
        in range: Range<Sequence>,
        visit: @escaping (SubjectMessages) -> Bool,
        then next: @escaping QueueTask.Step
    ) {
        guard let walk = walks.first, !range.isEmpty else { return task.then(next) }
        task.services.scans.run(walk, in: range, within: nil, task.slot) { messages in
            task.isActive && visit(messages)
        } completion: { result in
            task.then {
                if case .failure(let error) = result { return task.fail(error) }
                scan(Array(walks.dropFirst()), in: range, visit: visit, then: next)
            }
        }
    }
}
