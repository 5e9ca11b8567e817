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
    private typealias Row = (sequence: Sequence, length: UInt32)

    /// The most jobs of one pass, which limits its memory and its time.
    private static let rowsMax = 32_768
    private static let batchMax = 2 * EndedJob.countMax

    private let options: QueuePurgeRequest
    private let task: QueueTask
    private let topic: StoredJobs
    private let completion: (QueuePurge) -> Void
    private var total = QueuePurge()
    /// The messages that are being purged, which later are those that have moved meanwhile.
    private var range = Sequence.zero..<Sequence.zero
    /// The timestamp of the last message before the purge.
    private var lastTime = Timestamp.zero
    private var watch: JobMover.Watch?
    private var rows: ArraySlice<Row> = []
    private var isLastPass = false
    /// The running jobs of this pass, which a further pass over the range would count again.
    private var cancelingCount: UInt64 = 0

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

    private func beginPass() {
        let walks =
            task.key.isEmpty
            ? [SubjectScan(pattern: Array(">".utf8), for: .all)]
            : [.delayed, nil, .dead].map(topic.list)
        cancelingCount = 0
        topic.scan(walks, in: range) { [self] messages in
            let form = JobForm(subject: messages.subject)
            if Mutant.keyPurgeSkipsDelayed.isOn, form == .delayed { return true }
            if [nil, .delayed, .dead].contains(form) { collect(messages) }
            return rows.count < Self.rowsMax
        } then: { [self] in
            isLastPass = rows.count < Self.rowsMax
            rows.sort { $0.sequence < $1.sequence }
            task.shard.work.charge(steps: rows.count)
            removeBatch()
        }
    }

    private func collect(_ messages: SubjectMessages) {
        let progress = task.progress
        messages.forEachRow { sequence, length in
            guard rows.count < Self.rowsMax else { return }
            if !options.removesRunning, progress?.job(sequence).phase == .canceling {
                cancelingCount += 1
            } else {
                rows.append((sequence, length))
            }
        }
    }

    private func removeBatch() {
        guard !rows.isEmpty else { return finishPass() }
        let batch = rows.prefix(Self.batchMax)
        rows = rows.dropFirst(batch.count)
        task.extendDeadline()
        if Mutant.purgeLeavesNoOutcome.isOn { return remove(batch, ends: [:]) }
        task.readCancels(of: batch.map(\.sequence)) { [self] in remove(batch, ends: $0) }
    }

    /// Removes the jobs of a batch that no worker has by now.
    private func remove(_ batch: ArraySlice<Row>, ends: [Sequence: EndedJob]) {
        if let error = task.refusalOfChanges { return task.fail(error) }
        let broker = task.broker
        guard broker.consumerLog.mayAppend(task.slot) else {
            return task.later { [self] in remove(batch, ends: ends) }
        }
        task.shard.work.charge(steps: 4 * batch.count)
        broker.backups.finishedJobs.willPerform(.purge(before: range.upperBound), task.slot)
        var leaving: [Sequence] = []
        var canceled: [EndedJob] = []
        for (row, job) in zip(batch, progress(of: batch)) {
            switch job.phase {
            case .running where !options.removesRunning, .canceling where !options.removesRunning:
                task.workers?.cancel(running: row.sequence)
                cancelingCount += 1
            case .waiting, .running, .canceling, .retrying, .dead:
                if var end = ends[row.sequence] {
                    if job.attempts > 0 { end.summary.attempts = job.attempts }
                    canceled.append(end)
                    continue
                }
                // An imported message has not passed the checks of a publish.
                broker.purger.remove(row.sequence, length: row.length, task.slot)
                total.removed += 1
                leaving.append(row.sequence)
            case .finished: leaving.append(row.sequence)
            }
        }
        let count = broker.jobs.store.remove(canceled, task.slot)
        total.removed += UInt64(count)
        leaving += canceled[..<count].map(\.sequence)
        if broker.consumerLog.mayAppend(task.slot) { broker.retention.logRemovals(task.slot) }
        let left = Set(canceled[count...].map(\.sequence))
        task.wait { [topic, leaving] in
            leaving.allSatisfy(topic.isRemoved)
        } then: { [self] in
            guard !left.isEmpty else { return removeBatch() }
            let rest = batch.filter { left.contains($0.sequence) }
            task.later { [self] in remove(rest[...], ends: ends) }
        }
    }

    /// Returns the progress of jobs, where a form counts as waiting and a leaving one as finished.
    private func progress(
        of batch: ArraySlice<Row>
    ) -> [(phase: JobProgress.Phase, attempts: UInt64)] {
        let progress = task.progress
        return task.groups.withTopic(task.slot) { topic in
            batch.map { row in
                guard topic.isLive(row.sequence) else { return (.finished, 0) }
                guard topic.forms.form(of: row.sequence) == nil,
                    let job = progress?.job(row.sequence)
                else { return (.waiting, 0) }
                return (job.phase, job.attempts)
            }
        }
    }

    private func finishPass() {
        guard isLastPass else { return purge(range) }
        total.canceling += cancelingCount
        if let end = watch?.end, end > range.upperBound { return purge(range.upperBound..<end) }
        freeIDs()
    }

    private func freeIDs() {
        guard !options.freesIDs || task.broker.jobs.store.freeIDs(through: lastTime, task.slot)
        else { return task.later(freeIDs) }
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
