import WiberBase
import WiberJetStream
import WiberMeta

/// Follows jobs through the committed logs of several queues, and checks that each is in exactly
/// one (docs/design/jobs.md#moves-between-queues).
///
/// A planned switchover continues the logs in another cluster, so one checker serves both.
final class MoveChecker {
    static let check = "moves between queues"

    private struct LogName: Hashable {
        let cluster: ObjectIdentifier
        let group: GroupID
    }

    /// The cluster that reports the violations, and has the statistics.
    private unowned let world: World
    /// Whether the logs begin with a backup, or can be those of a standby.
    let hasImports: Bool
    private var logs: [LogName: QueueLog] = [:]
    private var jobs: [Int: MovingJob] = [:]
    /// The clusters in which a promotion that can repeat jobs is in progress.
    private var forking: Set<ObjectIdentifier> = []

    init(in world: World, hasImports: Bool) {
        self.world = world
        self.hasImports = hasImports
    }

    /// The numbers of the stored jobs that no client has tried to end.
    var unfinished: Set<Int> { Set(jobs.filter(\.value.isUnfinished).keys) }

    func history(of number: Int) -> String { jobs[number]?.history ?? "" }

    func fail(_ text: String) {
        world.checker.now = world.now
        world.checker.require(false, Self.check, text)
    }

    // MARK: Clients

    func willPublish(_ number: Int) { if forking.isEmpty { jobs[number] = MovingJob() } }

    func willEnd(_ number: Int, in queue: MoveQueue) { jobs[number]?.willEnd(in: queue) }

    func willCancel(_ number: Int, in queue: MoveQueue) { jobs[number]?.willCancel(in: queue) }

    func didAnswerCancel(_ number: Int, in queue: MoveQueue) {
        jobs[number]?.didAnswerCancel(in: queue)
    }

    func didCancel(_ entry: QueueLog.Entry) {
        check(entry) { $0.canceled() }
        world.statistics.features.jobs.cancels += 1
    }

    // MARK: Promotions

    /// Stops following the jobs that a cluster can have in an older state.
    ///
    /// ``FailoverChecker`` still checks that these are in at least one queue.
    func beginFork(in cluster: World) {
        forking.insert(ObjectIdentifier(cluster))
        forgetJobs()
        world.statistics.features.moves.promoted += departingCount(in: cluster)
    }

    func endFork(in cluster: World) { forking.remove(ObjectIdentifier(cluster)) }

    func forgetJobs() { jobs = [:] }

    /// Goes on following all jobs, because a planned switchover must repeat none.
    func beginSwitchover(to cluster: World) {
        world.statistics.features.moves.switchedOver += departingCount(in: cluster)
    }

    private func departingCount(in cluster: World) -> Int {
        MoveQueue.allCases.flatMap { log(of: $0, in: cluster).entries }.count {
            $0.departure != nil
        }
    }

    // MARK: The logs

    /// Returns the log of a cluster's present queue, which is empty if there is none.
    func log(of queue: MoveQueue, in cluster: World) -> QueueLog {
        queue.record(in: cluster).map { log($0.group, in: cluster) } ?? QueueLog()
    }

    func recallCount(in cluster: World) -> Int {
        MoveQueue.allCases.reduce(0) { $0 + log(of: $1, in: cluster).recallCount }
    }

    private func log(_ group: GroupID, in cluster: World) -> QueueLog {
        let name = LogName(cluster: ObjectIdentifier(cluster), group: group)
        let log = logs[name] ?? QueueLog()
        logs[name] = log
        return log
    }

    /// Checks an entry of a queue, when the first node applies it.
    func committed(_ chunk: Chunk, of queue: MoveQueue, _ group: GroupID, in cluster: World) {
        let log = log(group, in: cluster)
        let recalls = log.recallCount
        let change = log.apply(chunk, of: queue)
        for entry in change.added { check(entry) { $0.stored(entry, in: queue) } }
        for entry in change.removed { check(entry) { $0.removed(entry, from: queue) } }
        for entry in change.added { check(entry) { $0.repetition } }
        if !hasImports, let task = change.endedTask { checkEnd(of: task, queue, log) }
        guard queue.record(in: cluster)?.configuration.isInert == false else { return }
        count(change, recalls: log.recallCount - recalls)
    }

    private func check(_ entry: QueueLog.Entry, _ violation: (MovingJob) -> String?) {
        guard let job = jobs[entry.number], let text = violation(job) else { return }
        fail("job \(entry.number) \(text). Its messages: \(job.history)")
    }

    private func checkEnd(of task: MoveTask, _ queue: MoveQueue, _ log: QueueLog) {
        let left = log.entries.first { entry in
            let isOwn = entry.form == nil && entry.sequence.rawValue < task.before
            return entry.departure?.isOfTask == true || isOwn && task.state == .completed
        }
        guard let left = left ?? (task.state == .completed ? log.recalledTaskJob : nil) else {
            return
        }
        fail(
            "task \(task.id) is \(task.state), but \(queue.name) has kept job \(left.number)."
                + " Its messages: \(history(of: left.number))"
        )
    }

    private func count(_ change: QueueLog.Change, recalls: Int) {
        var counts = world.statistics.features.moves
        counts.arrivals += change.added.count { $0.arrival != nil }
        counts.taskDepartures += change.added.count { $0.departure?.isOfTask == true }
        counts.recalls += recalls
        if change.endedTask?.state == .completed { counts.completedTasks += 1 }
        if change.endedTask?.state == .canceled { counts.canceledTasks += 1 }
        world.statistics.features.moves = counts
    }

    // MARK: The end of a run

    /// Describes the first move or task that has not ended in a cluster.
    func unfinishedMove(in cluster: World) -> String? {
        for queue in MoveQueue.allCases {
            let log = log(of: queue, in: cluster)
            let hasDeadQueue =
                queue.record(in: cluster)?.configuration.stream.queue?.deadQueue != nil
            let stuck = log.entries.first {
                $0.departure != nil || hasDeadQueue && $0.form == .dead
            }
            if let stuck {
                return "job \(stuck.number) does not leave \(queue.name), from sequence"
                    + " \(stuck.sequence) to \(stuck.departure?.destination ?? "its dead_queue")"
            }
            if let task = log.activeTask { return "task \(task.id) of \(queue.name) does not end" }
        }
        return nil
    }

    /// Describes the first job that is left in a cluster.
    func remainingJob(in cluster: World) -> String? {
        for queue in MoveQueue.allCases {
            guard let entry = log(of: queue, in: cluster).entries.first else { continue }
            return "no worker finishes job \(entry.number) at \(entry.sequence) of \(queue.name)"
        }
        return nil
    }
}
