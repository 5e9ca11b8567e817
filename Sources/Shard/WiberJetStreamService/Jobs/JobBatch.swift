import WiberBase
import WiberBroker
import WiberConsumer
import WiberDelivery
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// Cancels or retries one page of the jobs in some states, oldest first.
///
/// The client repeats its request for the next page, so the leader keeps no position.
final class JobBatch {
    /// The work of a request.
    struct Order {
        /// Whether the jobs are canceled; otherwise they become due now.
        var cancels = false
        /// Whether the workflows of the canceled jobs go on without them.
        var skips: Bool = false
        var states: [JobState]
        /// The first sequence to look at.
        var start: UInt64
        /// The sequence before which the jobs were published; 0 for the present end of the queue.
        var before: UInt64
        /// Whether the jobs are also changed if they move to another form meanwhile.
        var followsMoves = false
        /// The most jobs to change.
        var limit = UInt64.max
        var selects: (StoredJob) -> Bool = { _ in true }
        /// Returns the first jobs of a range that may be meant, or `nil` if it no longer knows.
        var candidates: ((Range<Sequence>, _ limit: Int) -> [Sequence]?)?
    }

    /// The number of jobs that are read, changed and committed together.
    private static let roundMax = 512
    /// The time after which a page ends, which is well below the timeout of its task.
    private static let pageTime = Instant.Span.milliseconds(1_500)

    private let task: QueueTask
    private let topic: StoredJobs
    private let actions: JobActions
    private let order: Order
    private let completion: (JobChanges) -> Void
    private var result = JobChanges()
    private var position: Sequence
    /// The jobs of this round.
    private var loaded: [StoredJob] = []
    private var pageEnd = Instant.zero
    private var startEnd = Sequence.zero
    private var watch: JobMover.Watch?

    init(_ order: Order, _ task: QueueTask, completion: @escaping (JobChanges) -> Void) {
        self.task = task
        self.order = order
        self.completion = completion
        topic = StoredJobs(task: task)
        actions = JobActions(task: task)
        position = Sequence(order.start)
    }

    /// The sequence after the last form that the request has to look at.
    private var end: Sequence { watch.map { max(startEnd, $0.end) } ?? Sequence(result.before) }

    func start() {
        pageEnd = task.shard.now + Self.pageTime
        task.cancels = order.cancels
        // A job that its consumer has just given up gets a new sequence, which must be in the range.
        guard order.before == 0, order.states.contains(.dead), task.refusalOfChanges == nil,
            task.broker.jobs.mover.obstacle(to: .death, task.slot) == nil,
            let dying = task.progress?.jobs(in: [.dead], from: .zero, limit: 8 * Self.roundMax)
        else { return begin() }
        task.wait(
            until: { [topic] in !dying.reversed().contains(where: topic.isLive) },
            then: begin
        )
    }

    private func begin() {
        startEnd = task.groups.withTopic(task.slot) { $0.admittedNextSequence }
        result.before = min(startEnd.rawValue, order.before == 0 ? .max : order.before)
        if order.followsMoves {
            watch = task.broker.jobs.mover.watch(
                key: task.key.utf8,
                before: Sequence(result.before),
                task.slot
            )
        }
        beginRound()
    }

    private func beginRound() {
        guard position < end, result.changed < order.limit else { return completion(result) }
        guard task.shard.now < pageEnd || position.rawValue == order.start else {
            result.next = position.rawValue
            return completion(result)
        }
        let range = position..<end
        let isApplied = { [topic] in topic.end >= range.upperBound }
        task.wait(until: isApplied) { [self] in
            select(in: range) { [self] found in
                let isLast = found.count < Self.roundMax
                position = isLast ? range.upperBound : found.last?.next ?? range.upperBound
                loaded = []
                read(found[...])
            }
        }
    }

    private func select(in range: Range<Sequence>, then next: @escaping ([Sequence]) -> Void) {
        guard let candidates = order.candidates else {
            return topic.select(order.states, in: range, limit: Self.roundMax, then: next)
        }
        guard let found = candidates(range, Self.roundMax) else { return task.abandon() }
        next(found)
    }

    private func read(_ unread: ArraySlice<Sequence>) {
        guard let sequence = unread.first else { return change(loaded[...], []) }
        guard task.shard.now < pageEnd || loaded.isEmpty else {
            position = sequence
            return change(loaded[...], [])
        }
        topic.read(sequence) { [self] job in
            if let job, job.origin.rawValue < result.before, order.selects(job) {
                loaded.append(job)
            }
            read(unread.dropFirst())
        }
    }

    /// Changes the jobs that still have a selected state; `changed` are those of earlier attempts.
    private func change(_ jobs: ArraySlice<StoredJob>, _ changed: [Sequence]) {
        if let error = task.refusalOfChanges { return task.fail(error) }
        task.shard.work.charge(steps: 16 * jobs.count)
        if order.cancels { cancel(jobs, changed) } else { retry(jobs, changed) }
    }

    private func state(of job: StoredJob) -> JobState? {
        topic.status(of: job).flatMap { order.states.contains($0.state) ? $0.state : nil }
    }

    private func cancel(_ jobs: ArraySlice<StoredJob>, _ earlier: [Sequence]) {
        guard actions.mayCancel(jobs, orElse: { [self] in change(jobs, earlier) }) else { return }
        var idle: [StoredJob] = []
        for job in jobs {
            guard let state = state(of: job) else { continue }
            if state.isRunning {
                task.workers?.cancel(running: job.sequence)
                result.canceling += 1
            } else {
                idle.append(job)
            }
        }
        let count = actions.remove(idle, skips: order.skips)
        result.changed += UInt64(count)
        let changed = earlier + idle.prefix(count).map(\.sequence)
        guard count == idle.count else {
            return task.later { [self, idle] in change(idle[count...], changed) }
        }
        actions.awaitRemoval(of: changed, then: beginRound)
    }

    private func retry(_ jobs: ArraySlice<StoredJob>, _ earlier: [Sequence]) {
        var (rest, changed) = (jobs, earlier)
        while let job = rest.first, result.changed < order.limit {
            switch state(of: job).map({ actions.schedule(job, in: $0, at: nil) }) ?? .unchanged {
            case .changed:
                result.changed += 1
                changed.append(job.sequence)
            case .unchanged: break
            case .idInUse: result.skipped += 1
            case .refused(let error): return task.fail(error)
            case .blocked(let condition):
                task.broker.jobs.mover.prefetch(rest.lazy.map(\.sequence), task.slot)
                let dead = rest.filter { $0.form == .dead }.map(\.identity)
                task.broker.jobs.unfinished.prefetch(dead, task.slot)
                return task.wait(until: condition) { [self, rest, changed] in
                    change(rest, changed)
                }
            }
            rest.removeFirst()
        }
        actions.awaitRemoval(of: changed, then: beginRound)
    }
}
