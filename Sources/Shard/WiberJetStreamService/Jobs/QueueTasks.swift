import WiberBase
import WiberBroker
import WiberJetStream
import WiberReplica
import WiberShardContext

/// Runs the steps of the requests about job queues, and ends each request exactly once.
///
/// A step never runs inside another component's callback, so it may append to the log. Each key has
/// a few places of its own, and accounts take turns, so a flood of requests delays mostly its sender.
final class QueueTasks {
    typealias Step = () -> Void

    private struct Tenant: Hashable {
        let slot: GroupSlot
        let key: ByteString
    }

    private final class Line {
        var running: [QueueTask] = []
        var waiting: [(task: QueueTask, start: Step)] = []
        /// The number of tasks with a wait, whether they are parked or not.
        var waitCount = 0
        /// The number of the other tasks.
        var ordinaryCount = 0
    }

    private struct Waiter {
        let task: QueueTask
        let condition: () -> Bool
        let step: Step
    }

    private static let tasksMax = 4_096
    /// The number of requests that may wait for the end of a job.
    static let waitsMax = 16_384
    /// The limits for one key of one queue.
    private static let lineMax = (running: 32, waiting: 1_024, waits: 4_096)

    private let shard: ShardContext
    private let ready = FairQueue<(task: QueueTask, step: Step)>()
    private var budget: SharedBudget
    private var waitBudget: SharedBudget
    private var parked = ParkedTasks()
    /// The tasks that have not ended, by their number.
    private var tasks: [UInt64: QueueTask] = [:]
    private var lines: [Tenant: Line] = [:]
    private var waiters: [GroupSlot: [Waiter]] = [:]
    /// The last steps of the tasks that have yet to ask for a confirmation of the leadership.
    private var unconfirmed: [(task: QueueTask, step: Step)] = []

    init(_ shard: ShardContext) {
        self.shard = shard
        budget = SharedBudget(limit: Self.tasksMax, shard.tenancy)
        waitBudget = SharedBudget(limit: Self.waitsMax, shard.tenancy)
    }

    var hasWork: Bool { !ready.isEmpty }
    var isBusy: Bool { !tasks.isEmpty }

    var queueLimits: [QueueLimit] {
        [
            QueueLimit("job requests", budget.used, limit: Self.tasksMax),
            QueueLimit("waits for jobs on the leader", waitBudget.used, limit: Self.waitsMax),
        ]
    }

    /// Runs a task's first step once its key has a free place.
    func admit(_ task: QueueTask, start: @escaping Step) throws(APIError) {
        let tenant = Tenant(slot: task.slot, key: task.key)
        let line = lines[tenant] ?? Line()
        // A key leaves as many places free as it takes.
        if task.waitEnd == nil {
            guard line.ordinaryCount < Self.lineMax.running + Self.lineMax.waiting,
                budget.admits(1 + line.ordinaryCount, in: task.account)
            else { throw .tooManyRequests }
            budget.charge(1, to: task.account)
            line.ordinaryCount += 1
        } else {
            guard line.waitCount < Self.lineMax.waits,
                waitBudget.admits(1 + line.waitCount, in: task.account)
            else { throw .tooManyJobWaits }
            waitBudget.charge(1, to: task.account)
            line.waitCount += 1
        }
        tasks[task.number] = task
        lines[tenant] = line
        line.waiting.append((task, start))
        startNext(in: line)
    }

    /// Frees the place of a task that has ended.
    func remove(_ task: QueueTask) {
        let tenant = Tenant(slot: task.slot, key: task.key)
        guard tasks.removeValue(forKey: task.number) != nil, let line = lines[tenant] else {
            return
        }
        if task.waitEnd == nil {
            budget.charge(-1, to: task.account)
            line.ordinaryCount -= 1
        } else {
            waitBudget.charge(-1, to: task.account)
            line.waitCount -= 1
        }
        if let index = line.running.firstIndex(where: { $0 === task }) {
            line.running.remove(at: index)
        } else if let index = line.waiting.firstIndex(where: { $0.task === task }) {
            line.waiting.remove(at: index)
        }
        startNext(in: line)
        if line.ordinaryCount + line.waitCount == 0 { lines[tenant] = nil }
    }

    /// Gives a running task's place to the next one, until a condition holds or its wait ends.
    func park(_ task: QueueTask, until condition: @escaping () -> Bool, _ step: @escaping Step) {
        guard let line = lines[Tenant(slot: task.slot, key: task.key)] else { return }
        line.running.removeAll { $0 === task }
        parked.add(task, until: condition, step)
        startNext(in: line)
    }

    private func wake(_ entries: [ParkedTasks.Entry]) {
        for (task, _, step) in entries {
            guard task.isActive, let line = lines[Tenant(slot: task.slot, key: task.key)] else {
                task.abandon()
                continue
            }
            line.waiting.append((task, step))
            startNext(in: line)
        }
    }

    func schedule(_ task: QueueTask, _ step: @escaping Step) {
        ready.append((task, step), for: task.account)
    }

    /// Schedules a step once a condition holds, which is checked whenever the topic has changed.
    func schedule(_ task: QueueTask, when condition: @escaping () -> Bool, _ step: @escaping Step) {
        guard task.isActive, !condition() else { return schedule(task, step) }
        waiters[task.slot, default: []].append(Waiter(task: task, condition: condition, step: step))
    }

    /// Runs a task's last step once a majority has confirmed the leadership; only a step may ask.
    ///
    /// The tasks of a queue that ask during one run share a read index.
    func confirmLeadership(for task: QueueTask, then step: @escaping Step) {
        unconfirmed.append((task, step))
    }

    /// Runs steps for as long as the turn has time.
    ///
    /// One step runs in any case if `isOwed`, so that other requests cannot starve these.
    func resume(isOwed: Bool = true) {
        guard hasWork else { return }
        shard.work.perform(.requests) {
            guard isOwed || !shard.work.isExhausted else { return }
            while let (task, step) = ready.popFirst() {
                shard.work.charge(steps: 32)
                if task.isActive { step() } else { task.abandon() }
                if shard.work.isExhausted { break }
                if ready.isEmpty { requestConfirmations() }
            }
            requestConfirmations()
        }
    }

    private func requestConfirmations() {
        guard !unconfirmed.isEmpty else { return }
        var bySlot: [GroupSlot: [(task: QueueTask, step: Step)]] = [:]
        for entry in unconfirmed { bySlot[entry.task.slot, default: []].append(entry) }
        unconfirmed.removeAll(keepingCapacity: true)
        for (slot, entries) in bySlot.sorted(by: { $0.key < $1.key }) {
            // The sweep ends the tasks of a former leader, whose slot may have another topic.
            guard let active = entries.first(where: \.task.isActive)?.task else { continue }
            active.services.lower.replicas.readIndex.request(slot) { [unowned self] result in
                for (task, step) in entries {
                    if case .applied = result {
                        schedule(task, step)
                    } else {
                        schedule(task, task.abandon)
                    }
                }
            }
        }
    }

    func endTurn(of slot: GroupSlot) {
        if !parked.isEmpty { wake(parked.takeSomeDue(of: slot)) }
        guard !waiters.isEmpty, let current = waiters.removeValue(forKey: slot) else { return }
        shard.work.charge(steps: current.count)
        for waiter in current { schedule(waiter.task, when: waiter.condition, waiter.step) }
    }

    /// Fails the tasks that are overdue, or whose topic has another leader.
    func sweep() {
        let failed = tasks.values.filter { !$0.isActive || $0.deadline <= shard.now }
        for task in failed.sorted(by: { $0.number < $1.number }) { task.abandon() }
        wake(parked.takeAllDue())
        for slot in waiters.keys.sorted() { endTurn(of: slot) }
    }

    private func startNext(in line: Line) {
        guard line.running.count < Self.lineMax.running, !line.waiting.isEmpty else { return }
        let (task, start) = line.waiting.removeFirst()
        line.running.append(task)
        guard task.isActive, task.broker.consumerLog.awaitsJobRepair(task.slot) else {
            return schedule(task, start)
        }
        schedule(task, when: { !task.broker.consumerLog.awaitsJobRepair(task.slot) }, start)
    }
}
