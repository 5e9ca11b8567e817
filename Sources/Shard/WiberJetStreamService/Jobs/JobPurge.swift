import WiberBase
import WiberBroker
import WiberConsumer
import WiberDelivery
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// Removes the jobs of a key or of a whole queue, in all forms, and leaves them `canceled`.
///
/// Unlike the purge of a topic, it leaves the running jobs their places, unless it is asked to
/// remove them. Each small batch waits for its commit, so that the jobs of other keys go on.
final class JobPurge {
    /// The most jobs of one pass, which limits its memory and its time.
    private static let passMax = 8_192
    private static let batchMax = 2 * EndedJob.countMax

    private let options: QueuePurgeRequest
    private let task: QueueTask
    private let topic: StoredJobs
    private let completion: (QueuePurge) -> Void
    private var total = QueuePurge()
    /// The messages that no pass has taken yet, which later are those that have moved meanwhile.
    private var range = Sequence.zero..<Sequence.zero
    /// The timestamp of the last message before the purge.
    private var lastTime = Timestamp.zero
    private var watch: JobMover.Watch?
    /// The remaining jobs of this pass.
    private var jobs: ArraySlice<Sequence> = []

    init(
        _ options: QueuePurgeRequest,
        _ task: QueueTask,
        completion: @escaping (QueuePurge) -> Void
    ) {
        var options = options
        if Mutant.purgeLeavesRunning.isOn { options.removesRunning = false }
        if Mutant.purgeKeepsIDs.isOn { options.freesIDs = false }
        self.options = options
        self.task = task
        self.completion = completion
        topic = StoredJobs(task: task)
    }

    func start() {
        let end = task.groups.withTopic(task.slot) { $0.admittedNextSequence }
        lastTime = task.groups.withTopic(task.slot) { $0.newestTime }
        watch = task.broker.jobs.mover.watch(key: task.key.utf8, before: end, task.slot)
        purge(.zero..<end)
    }

    private func purge(_ sequences: Range<Sequence>) {
        range = sequences
        task.extendDeadline()
        task.wait(until: { [topic] in topic.end >= sequences.upperBound }, then: beginPass)
    }

    /// Takes the next jobs in the order of the log, so that no pass reads a page again.
    private func beginPass() {
        topic.selectAll(in: range, limit: Self.passMax) { [self] found, end in
            jobs = found[...]
            if Mutant.keyPurgeSkipsDelayed.isOn {
                let delayed = task.groups.withTopic(task.slot) { $0.forms.delayed }
                jobs = found.filter { !delayed.contains($0) }[...]
            }
            range = end..<range.upperBound
            removeBatch()
        }
    }

    private func removeBatch() {
        guard !jobs.isEmpty else { return finishPass() }
        let batch = Array(jobs.prefix(Self.batchMax))
        jobs = jobs.dropFirst(batch.count)
        task.extendDeadline()
        task.readCancels(of: batch) { [self] read in
            var found = read
            if Mutant.purgeLeavesNoOutcome.isOn {
                for job in read.ends.values { found.otherLengths[job.sequence] = job.length }
                found.ends = [:]
            }
            remove(batch, found)
        }
    }

    /// Removes the jobs of a batch that no worker has by now.
    private func remove(_ batch: [Sequence], _ found: Cancellations) {
        if let error = task.refusalOfChanges { return task.fail(error) }
        let broker = task.broker
        guard broker.consumerLog.mayAppend(task.slot) else {
            return task.later { [self] in remove(batch, found) }
        }
        task.shard.work.charge(steps: 4 * batch.count)
        broker.backups.finishedJobs.willPerform(.purge(before: range.upperBound), task.slot)
        var leaving: [Sequence] = []
        var canceled: [EndedJob] = []
        for (sequence, job) in zip(batch, progress(of: batch)) {
            switch job.phase {
            case .running where !options.removesRunning, .canceling where !options.removesRunning:
                if job.phase == .running { task.workers?.cancel(running: sequence) }
                total.canceling += 1
            case .waiting, .running, .canceling, .retrying, .dead:
                if var end = found.ends[sequence] {
                    if job.attempts > 0 { end.summary.attempts = job.attempts }
                    canceled.append(end)
                    continue
                }
                // An imported message has not passed the checks of a publish.
                if let length = found.otherLengths[sequence] {
                    broker.purger.remove(sequence, length: length, task.slot)
                    total.removed += 1
                }
                leaving.append(sequence)
            case .finished: leaving.append(sequence)
            }
        }
        let count = broker.jobs.store.remove(canceled, task.slot)
        total.removed += UInt64(count)
        leaving += canceled[..<count].map(\.sequence)
        if broker.consumerLog.mayAppend(task.slot) { broker.retention.logRemovals(task.slot) }
        let rest = canceled[count...].map(\.sequence)
        task.wait { [topic, leaving] in
            leaving.allSatisfy(topic.isRemoved)
        } then: { [self] in
            guard !rest.isEmpty else { return removeBatch() }
            task.later { [self] in remove(rest, found) }
        }
    }

    /// Returns the progress of jobs, where a form counts as waiting and a leaving one as finished.
    private func progress(
        of batch: [Sequence]
    ) -> [(phase: JobProgress.Phase, attempts: UInt64)] {
        let progress = task.progress
        return task.groups.withTopic(task.slot) { topic in
            batch.map { sequence in
                guard topic.isLive(sequence) else { return (.finished, 0) }
                guard topic.forms.form(of: sequence) == nil,
                    let job = progress?.job(sequence)
                else { return (.waiting, 0) }
                return (job.phase, job.attempts)
            }
        }
    }

    private func finishPass() {
        guard range.isEmpty else { return purge(range) }
        if let end = watch?.end, end > range.upperBound { return purge(range.upperBound..<end) }
        freeIDs()
    }

    private func freeIDs() {
        if options.freesIDs {
            guard task.broker.jobs.store.freeIDs(through: lastTime, task.slot),
                task.broker.jobs.workflowExpiry.freeNames(task.slot)
            else { return task.later(freeIDs) }
        }
        listSchedules(after: "")
    }

    // MARK: Schedules

    private func listSchedules(after name: String) {
        do {
            try task.broker.schedules.submit(.list(after: name), task.slot) { [self] result in
                task.then { [self] in
                    guard case .success(let page) = result else { return task.abandon() }
                    total.schedules += page.schedules.filter(publishesToKey).map(\.name)
                    if page.next.isEmpty {
                        completion(total)
                    } else {
                        listSchedules(after: page.next)
                    }
                }
            }
        } catch {
            task.later { [self] in listSchedules(after: name) }
        }
    }

    private func publishesToKey(_ schedule: ScheduleInfo) -> Bool {
        guard !schedule.isPaused else { return false }
        return task.key.isEmpty
            || Array(schedule.settings.subject.utf8).withUnsafeBytes {
                task.reader.key(in: $0)?.elementsEqual(task.key.utf8) == true
            }
    }
}
