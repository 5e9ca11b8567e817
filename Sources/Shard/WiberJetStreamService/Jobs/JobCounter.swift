import WiberBase
import WiberBroker
import WiberConsumer
import WiberDelivery
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// Counts the jobs in each state.
///
/// Only the count for one key visits jobs, in the subject index.
final class JobCounter {
    /// The number of attempts or releases from which a job counts as failing.
    private static let failingMin: UInt64 = 10
    /// The longest time for which the deletion of a dead job is announced, in nanoseconds.
    private static let warningMax: UInt64 = 7 * 86_400 * 1_000_000_000

    private let task: QueueTask
    private let topic: StoredJobs
    private let completion: (QueueInfo) -> Void
    private var info = QueueInfo()

    init(_ task: QueueTask, completion: @escaping (QueueInfo) -> Void) {
        self.task = task
        self.completion = completion
        topic = StoredJobs(task: task)
        info.name = task.name.text
        info.keyToken = UInt64(task.reader.queue.keyToken)
    }

    func start() {
        if task.key.isEmpty { countAll() } else { countKey([.blocked, .delayed, nil, .dead]) }
    }

    private func countAll() {
        let (live, forms) = task.groups.withTopic(task.slot) { ($0.liveMessages, $0.forms) }
        info.schedules = forms.schedules.count
        info.jobs.blocked = forms.blocked.count
        if task.broker.jobs.dependencies.isInUse(task.slot) {
            info.stuckWorkflows = UInt64(
                task.broker.jobs.dependencies.table(task.slot)?.stuckCount ?? 0
            )
        }
        info.jobs.delayed = forms.delayed.count
        info.jobs.dead = forms.dead.count + forms.departing.count
        info.moving = forms.departing.count
        info.moveProblem = task.broker.jobs.courier.problem(task.slot) ?? ""
        addWaitingDepartures()
        info.jobs.retrying = UInt64(task.progress?.retryingCount ?? 0)
        var known = forms.count + info.jobs.retrying
        info.dueRetries = UInt64(task.progress?.dueWaitingRetryCount ?? 0)
        if let open = task.progress?.openCounts(before: topic.end) {
            info.jobs.waiting += UInt64(open.waiting)
            info.jobs.running += UInt64(open.running)
            info.jobs.retrying += UInt64(open.retrying)
            info.dueRetries += UInt64(open.due)
            info.jobs.dead += UInt64(open.dead)
            if Mutant.dyingJobsUncounted.isOn { info.jobs.dead -= UInt64(open.dead) }
            known += UInt64(open.waiting + open.running + open.retrying + open.dead)
        }
        info.jobs.waiting += live - min(live, known)
        readOldestDead()
    }

    /// Announces a deletion by `dead_max_age` in the last half of that time.
    ///
    /// The user of an SQS queue has asked for a retention period, and expects deletions.
    private func readOldestDead() {
        let age: UInt64 = task.reader.queue.deadMaxAge
        guard age > 0, !task.broker.jobs.discarder.isForSQS(task.slot),
            let first = task.groups.withTopic(task.slot, { $0.forms.dead.first(from: .zero) })
        else { return readOldest() }
        topic.read(first) { message in
            message.time
        } then: { [self] (death: Timestamp?) in
            let quiet: UInt64 = age - min(age / 2, Self.warningMax)
            if let death, JobDeadline.end(after: quiet, from: death) <= task.shard.clock.estimate {
                info.deadDeletion = JobDeadline.end(after: age, from: death)
            }
            readOldest()
        }
    }

    /// Adds the dead jobs that will move to the `dead_queue`, and have not begun to.
    private func addWaitingDepartures() {
        guard task.reader.queue.deadQueue != nil, let count = task.progress?.failedDeadCount,
            count > 0
        else { return }
        info.moving += UInt64(count)
        if info.moveProblem.isEmpty {
            info.moveProblem = task.broker.jobs.mover.obstacle(to: .departure, task.slot) ?? ""
        }
    }

    private func readOldest() {
        let first =
            task.workers?.oldestJob
            ?? task.groups.withTopic(task.slot) { $0.firstReady(from: .zero) }
        guard first < topic.end else { return addWorkers() }
        topic.read(first) { [self] job in
            guard job != nil || !topic.isRemoved(first) else { return readOldest() }
            info.oldest = job?.status.stored
            let status: JobStatus? = job?.status(in: task.progress)
            let (attempts, releases) = (status?.attempts ?? 0, status?.releases ?? 0)
            if releases >= Self.failingMin { info.failingReleases = releases }
            if attempts >= Self.failingMin { info.failingAttempts = attempts }
            addWorkers()
        }
    }

    private func addWorkers() {
        guard let workers = task.workers else { return completion(info) }
        let (survey, time) = (workers.surveyWorkers(listsJobs: false), task.shard.clock.estimate)
        info.workers = UInt64(survey.workers.count { $0.state != .disconnected })
        if task.pauseEnd == nil { info.blockedSince = survey.blockedSince }
        if let end = task.pauseEnd {
            info.isPaused = true
            info.pausedUntil = end < .endOfLongestPause ? end : nil
        } else if let oldest = info.oldest,
            time.rawValue - min(time, oldest).rawValue >= WorkerSurvey.patience.nanoseconds,
            survey.trouble != nil, !hasOnlyPausedKeys(workers)
        {
            // Workers that start on demand get the same time as those that restart.
            switch survey.trouble {
            case .absent(let since): info.noWorkerSince = max(since, oldest)
            case .silent(let since): info.silentSince = since
            case nil: break
            }
        }
        completion(info)
    }

    /// Whether no worker could take a job, because all of them wait for paused keys.
    private func hasOnlyPausedKeys(_ workers: ConsumerRunner) -> Bool {
        let paused = workers.explainedInfo().activity?.planned.paused ?? 0
        return paused > 0 && paused >= info.jobs.waiting + info.jobs.retrying + info.jobs.running
    }

    /// Counts the forms in the order of the usual moves, so that a moving job is not missed.
    private func countKey(_ forms: ArraySlice<JobForm?>) {
        guard let form = forms.first else { return completion(info) }
        topic.scan([topic.list(of: form)], in: .zero..<topic.end) { [self] messages in
            if form == .blocked {
                info.jobs.blocked += UInt64(messages.count)
            } else if form == .delayed {
                info.jobs.delayed += UInt64(messages.count)
            } else if form == .dead {
                info.jobs.dead += UInt64(messages.count)
            } else {
                let progress = task.progress
                messages.forEachSequence { add(progress?.job($0).phase ?? .waiting) }
            }
            return true
        } then: { [self] in
            countKey(forms.dropFirst())
        }
    }

    private func add(_ phase: JobProgress.Phase) {
        switch phase {
        case .waiting: info.jobs.waiting += 1
        case .running, .canceling: info.jobs.running += 1
        case .retrying: info.jobs.retrying += 1
        case .dead:
            if Mutant.dyingJobsUncounted.isOn { break }
            info.jobs.dead += 1
        case .finished: break
        }
    }
}
