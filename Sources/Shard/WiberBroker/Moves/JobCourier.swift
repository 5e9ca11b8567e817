package import WiberBase
import WiberCluster
import WiberConsumer
import WiberJetStream
import WiberMeta
import WiberReplica
import WiberShardContext
import WiberTopic

/// Copies the departing jobs of each queue to their destinations, and then deletes them.
///
/// All work follows from the queue's log, so any leader finishes it
/// (docs/design/jobs.md#dead-letter-queues).
package final class JobCourier: TopicComponent {
    /// The answer to a request that would keep a departing job from its destination.
    package enum Recall: Equatable {
        /// The destination does not have the job, and will not get it unless it is sent again.
        case allowed
        /// The job is moving, or its fate is about to be known.
        case later
        /// The job cannot stay, for this reason.
        case refused(String)
    }

    /// The state of one leader of one queue.
    private final class Queue {
        /// Whether this node knows every queue that an earlier leader has known.
        enum Metadata { case unconfirmed, confirming, current }

        /// The routes, in the order of their first jobs; one for each destination.
        var routes: [MoveRoute] = []
        /// The earlier departing jobs are in the routes.
        private(set) var firstUnread = Sequence.zero
        /// The departing jobs of move tasks that are not known to be copied; some may be gone.
        var taskJobs: [Sequence: MoveRoute] = [:]
        /// No job has a route until this is `current`, which it then stays.
        var metadata = Metadata.unconfirmed

        func route(to name: ByteString) -> MoveRoute? { routes.first { $0.destination == name } }

        /// Adds the next departing job to the route to its destination.
        func add(_ sequence: Sequence, _ departure: JobDeparture) {
            invariant(metadata == .current, "job \(sequence) gets a route from stale metadata")
            invariant(sequence >= firstUnread, "job \(sequence) gets a second route")
            let known = self.route(to: departure.destination)
            let route = known ?? MoveRoute(to: departure.destination)
            if known == nil { routes.append(route) }
            route.append(sequence)
            if departure.isOfTask { taskJobs[sequence] = route }
            firstUnread = sequence.next
        }

        func didCopy(_ sequence: Sequence, _ route: MoveRoute) {
            invariant(sequence < firstUnread, "job \(sequence) is copied before it is read")
            route.copied.append(sequence)
            guard let own = taskJobs.removeValue(forKey: sequence) else { return }
            invariant(own === route, "job \(sequence) is copied to another queue than its own")
            route.lastTaskCopy = sequence
        }
    }

    private static let batchMax = (count: 256, bytes: 1 << 20)
    /// The number of waiting jobs after which a queue without an active task reads no further.
    private static let waitingMax = 4_096

    private let lower: BrokerDependencies
    private let shard: ShardContext
    private let groups: GroupTable
    private let consumerLog: ConsumerLog
    private let recent: RecentMessages
    private let retention: Retention
    private let publisher: InternalPublisher
    private let mover: JobMover
    private let tasks: MoveTaskStore
    private let epochs: RouteEpochs
    private let departures: DepartureHolds
    private var queues: [GroupSlot: Queue] = [:]
    private var movedCount: UInt64 = 0
    private var failureCount: UInt64 = 0

    init(
        _ lower: BrokerDependencies,
        _ admission: PublishAdmission,
        _ retention: Retention,
        _ publisher: InternalPublisher,
        _ mover: JobMover,
        _ tasks: MoveTaskStore,
        _ departures: DepartureHolds
    ) {
        self.lower = lower
        shard = lower.shard
        groups = lower.replicas.groups
        consumerLog = admission.consumerLog
        recent = admission.rewriter.recent
        self.retention = retention
        self.publisher = publisher
        self.mover = mover
        self.tasks = tasks
        self.departures = departures
        epochs = RouteEpochs(lower.shard, admission)
    }

    // MARK: Questions

    /// Returns why departing jobs are waiting, or `nil` if no reason is known.
    package func problem(_ slot: GroupSlot) -> String? {
        guard hasJobs(slot) else { return nil }
        if let text = pause(slot) { return text }
        let blocked = queues[slot]?.routes.filter { !$0.waiting.isEmpty } ?? []
        return blocked.compactMap { obstacle(to: $0.destination, slot) ?? $0.problem }.first
    }

    /// Returns why a queue of this name cannot take the jobs, or `nil` if it can.
    package func obstacle(to name: ByteString, _ slot: GroupSlot) -> String? {
        guard let target = groups.slot(named: name.utf8, in: groups[slot].account) else {
            return "Queue \(name) does not exist. Create it, or choose another destination."
        }
        return groups[target].configuration.intended.refusal(
            ofJobsFrom: groups[slot].configuration.intended
        )
    }

    /// Returns whether a committed job may be retried or canceled in this step.
    package func recall(_ sequence: Sequence, _ slot: GroupSlot) -> Recall {
        if Mutant.moveRecallsCopiedJob.isOn { return .allowed }
        guard groups.withTopic(slot, { $0.forms.departing.contains(sequence) }) else {
            return .allowed
        }
        guard let queue = queues[slot], queue.metadata == .current, let job = read(sequence, slot)
        else {
            return .later
        }
        let name = job.departure.destination
        if isCertainlyHere(job, queue.route(to: name), slot) { return .allowed }
        guard let route = queue.route(to: name) else { return .later }
        let isWaiting = route.position.covers(job.arrival) || hasCopied(route, slot)
        guard isWaiting ? route.copied.isHeld : !route.isBusy && route.problem != nil else {
            return .later
        }
        return .refused("it is moving to queue \(name). Look for it there in a moment.")
    }

    /// Gives a job another form in its queue.
    ///
    /// - Precondition: The ``recall(_:_:)`` of a dead job is allowed.
    package func keep(
        _ sequence: Sequence,
        as target: JobMover.Target,
        _ slot: GroupSlot
    ) -> JobMover.Outcome {
        if groups.withTopic(slot, { $0.forms.departing.contains(sequence) && $0.isLive(sequence) })
        {
            guard mover.prepareMove(sequence, slot), let job = read(sequence, slot),
                !job.departure.isOfTask || tasks.prepareRecall(slot),
                epochs.prepareRecall(from: job.departure.destination, slot)
            else {
                groups.retryLater(slot)
                return .later
            }
        }
        return mover.move(sequence, to: target, slot)
    }

    /// Returns the number of a task's jobs that wait for their copies, or `nil` while that is unknown.
    package func taskJobCount(_ slot: GroupSlot) -> Int? {
        guard let queue = queues[slot], nextUnread(queue, slot) == nil else { return nil }
        return queue.taskJobs.count
    }

    /// Returns whether the queue still has a task's job whose copy is committed.
    func hasCopiedTaskJobs(_ slot: GroupSlot) -> Bool {
        queues[slot]?.routes.contains { !isGone($0.lastTaskCopy, slot) } == true
    }

    /// Returns the queues that refuse a task's jobs now, and the number of those jobs.
    func blockedTaskJobs(_ slot: GroupSlot) -> (destinations: Set<ByteString>, count: Int) {
        let routes = queues[slot]?.taskJobs.values.filter { $0.problem != nil } ?? []
        return (Set(routes.map(\.destination)), routes.count)
    }

    /// Returns the number of a task's jobs that have gone without a copy since the last call.
    func takeRecalledCount(_ slot: GroupSlot) -> Int {
        let gone = queues[slot]?.taskJobs.keys.filter { isGone($0, slot) } ?? []
        for sequence in gone { queues[slot]?.taskJobs[sequence] = nil }
        return gone.count
    }

    private func hasJobs(_ slot: GroupSlot) -> Bool {
        groups.withTopic(slot) { $0.forms.departing.count } > 0
    }

    /// Returns why no job may leave the queue, or `nil`.
    private func pause(_ slot: GroupSlot) -> String? {
        let topic = groups[slot].configuration
        if topic.isInert { return topic.inertText }
        return topic.keepFrom == nil ? nil : "Queue \(topic.name) has a retention hold."
    }

    // MARK: Events

    package func sweep(_ slot: GroupSlot) { if isDue(slot) { groups.markDirty(slot) } }

    private func isDue(_ slot: GroupSlot) -> Bool {
        groups[slot].isLeader && hasJobs(slot) && pause(slot) == nil
            && !groups[slot].configuration.isRestoring
    }

    /// Continues the moves as the topic's leader.
    func advance(_ slot: GroupSlot) {
        guard isDue(slot), consumerLog.mayAppend(slot), !consumerLog.awaitsJobRepair(slot) else {
            return
        }
        guard confirmQueues(slot), let queue = queues[slot] else { return }
        assignRoutes(queue, slot)
        for route in queue.routes {
            if !route.isBusy {
                sort(route, queue, slot)
                recallTaskJobs(behindFirstOf: route, queue, slot)
            }
            if !route.isBusy, route.retryAt <= shard.now { send(route, queue, slot) }
            delete(route, queue, slot)
        }
        let deadQueue = groups[slot].configuration.stream.queue?.deadQueue
        queue.routes.removeAll { $0.destination != deadQueue && isIdle($0, slot) }
        if shard.work.isExhausted { groups.markDirty(slot) }
    }

    package func stopLeading(_ slot: GroupSlot) { reset(slot) }

    package func reset(_ slot: GroupSlot) { if !queues.isEmpty { queues[slot] = nil } }

    /// Starts to confirm this leader's metadata if necessary, and returns whether it is confirmed.
    ///
    /// A node that lags behind would take a new destination for a deleted one.
    func confirmQueues(_ slot: GroupSlot) -> Bool {
        let queue = queues[slot] ?? Queue()
        queues[slot] = queue
        guard queue.metadata == .unconfirmed else { return queue.metadata == .current }
        queue.metadata = .confirming
        lower.cluster.lookups.lookUp { [unowned self] result in
            invariant(queue.metadata == .confirming, "the metadata is confirmed twice")
            queue.metadata = .unconfirmed
            guard queues[slot] === queue, case .current = result else { return }
            queue.metadata = .current
            groups.markDirty(slot)
        }
        return false
    }

    // MARK: Reading

    private struct Departing {
        let body: OwnedBody
        let departure: JobDeparture
        let arrival: JobArrival
    }

    /// Returns a committed departing job, or `nil` and marks the topic as dirty later.
    private func read(_ sequence: Sequence, _ slot: GroupSlot) -> Departing? {
        shard.work.charge(steps: 16)
        guard let found = recent.message(sequence, slot),
            let departure = found.body.withBody({ JobDeparture($0) })
        else { return nil }
        let arrival = epochs.arrival(of: departure, sequence: sequence, time: found.time, slot)
        return Departing(body: found.body, departure: departure, arrival: arrival)
    }

    private func nextUnread(_ queue: Queue, _ slot: GroupSlot) -> Sequence? {
        groups.withTopic(slot) { $0.forms.departing.first(from: queue.firstUnread) }
    }

    private func assignRoutes(_ queue: Queue, _ slot: GroupSlot) {
        var count = queue.routes.reduce(0) { $0 + $1.waiting.count }
        // A blocked dead-letter queue must not hold up a task.
        let limit = tasks.list(slot)?.active == nil ? Self.waitingMax : .max
        while count < limit, !shard.work.isExhausted, let sequence = nextUnread(queue, slot) {
            guard let job = read(sequence, slot) else {
                let next = groups.withTopic(slot) {
                    $0.forms.departing.first(Self.batchMax.count, in: sequence..<Sequence(.max))
                }
                return recent.prefetch(next, slot)
            }
            queue.add(sequence, job.departure)
            count += 1
        }
    }

    // MARK: Deciding

    /// Takes the jobs that must not be sent from the front of a route.
    private func sort(_ route: MoveRoute, _ queue: Queue, _ slot: GroupSlot) {
        while !shard.work.isExhausted, let sequence = route.waiting.first {
            if !groups.withTopic(slot, { $0.isRemoved(sequence) }) {
                guard groups.withTopic(slot, { $0.isLive(sequence) }) else { return }
                guard let job = read(sequence, slot) else { return prefetch(route, slot) }
                if !isCopy(job, slot), isCopied(job, route) {
                    queue.didCopy(sequence, route)
                } else if !recallUnwanted(job, route, slot) {
                    return
                }
            }
            route.skipFirst()
        }
    }

    /// Takes back the jobs of a stopped task that wait behind a dead job, which must go on waiting.
    private func recallTaskJobs(behindFirstOf route: MoveRoute, _ queue: Queue, _ slot: GroupSlot) {
        guard let first = route.waiting.first, queue.taskJobs[first] == nil else { return }
        for sequence in queue.taskJobs.filter({ $0.value === route }).keys.sorted()
        where groups.withTopic(slot, { $0.isLive(sequence) }) {
            guard !shard.work.isExhausted, let job = read(sequence, slot),
                recallUnwanted(job, route, slot)
            else { return }
        }
    }

    /// Keeps a job that has no copy and should get none, and returns whether it has done so.
    private func recallUnwanted(_ job: Departing, _ route: MoveRoute, _ slot: GroupSlot) -> Bool {
        let sequence = job.arrival.sequence
        guard isCertainlyHere(job, route, slot), !isWanted(job, slot),
            keep(sequence, as: job.departure.isOfTask ? .ready : .staying, slot) == .moved
        else { return false }
        route.lastRecalled = sequence
        return true
    }

    private func isCopied(_ job: Departing, _ route: MoveRoute) -> Bool {
        if Mutant.moveForgetsPosition.isOn { return false }
        return route.position.covers(job.arrival)
    }

    /// Returns whether a job belongs to a copy of its queue that was restored under another name.
    private func isCopy(_ job: Departing, _ slot: GroupSlot) -> Bool {
        job.departure.source != groups[slot].configuration.name
    }

    /// Returns whether the destination lacks a job, and no batch that is on its way can change that.
    private func isCertainlyHere(_ job: Departing, _ route: MoveRoute?, _ slot: GroupSlot) -> Bool {
        if isCopy(job, slot) { return true }
        if route?.isBusy == true || route?.position.covers(job.arrival) == true { return false }
        // The position would no longer show that the earlier jobs are copied.
        if let route, hasCopied(route, slot) { return false }
        return route?.isAtRest == true || obstacle(to: job.departure.destination, slot) != nil
    }

    /// Returns whether a job that cannot move now should wait until it can.
    private func isWanted(_ job: Departing, _ slot: GroupSlot) -> Bool {
        let name = job.departure.destination
        if isCopy(job, slot) { return false }
        guard job.departure.isOfTask else {
            return name == groups[slot].configuration.stream.queue?.deadQueue
        }
        guard let list = tasks.list(slot) else { return true }
        return list.active?.state == .running && obstacle(to: name, slot) == nil
    }

    private func prefetch(_ route: MoveRoute, _ slot: GroupSlot) {
        let count = min(route.waiting.count, Self.batchMax.count)
        recent.prefetch((0..<count).map { route.waiting[$0] }, slot)
    }

    private func isGone(_ sequence: Sequence?, _ slot: GroupSlot) -> Bool {
        sequence.map { sequence in groups.withTopic(slot) { $0.isRemoved(sequence) } } ?? true
    }

    private func isIdle(_ route: MoveRoute, _ slot: GroupSlot) -> Bool {
        !route.isBusy && route.waiting.isEmpty && isGone(route.lastRecalled, slot)
            && !hasCopied(route, slot)
    }

    /// Returns whether the committed log still has a job whose copy the destination has.
    private func hasCopied(_ route: MoveRoute, _ slot: GroupSlot) -> Bool {
        !route.copied.isEmpty || !isGone(route.copied.last, slot)
    }

    // MARK: Sending

    /// Collects the first jobs of a route, which all come from one log.
    ///
    /// The position will pass for all earlier jobs too. A batch therefore skips a job only if its
    /// removal is committed.
    private func batch(of route: MoveRoute, _ slot: GroupSlot) -> BatchEnvelope {
        var batch = BatchEnvelope(isAtomic: false)
        var log: UInt64?
        // A destination that has refused a job need not get a whole batch twice a second.
        let limit = route.problem == nil ? Self.batchMax.count : 1
        for index in 0..<min(route.waiting.count, limit) where batch.byteCount < Self.batchMax.bytes
        {
            let sequence = route.waiting[index]
            if isGone(sequence, slot) { continue }
            guard groups.withTopic(slot, { $0.isLive(sequence) }), let job = read(sequence, slot),
                !isCopy(job, slot), job.arrival.log == log ?? job.arrival.log
            else { break }
            guard !isCopied(job, route) else { break }
            // A position in another log would no longer show that the earlier jobs are copied.
            if hasCopied(route, slot), !route.position.isInLog(of: job.arrival) { break }
            log = job.arrival.log
            shard.work.charge(bytes: 2 * job.body.length)
            job.body.withBody { MovedJob.append($0, job.departure, job.arrival, to: &batch) }
            if Mutant.moveDeletesBeforeCopy.isOn { remove(sequence, slot) }
        }
        return batch
    }

    private func send(_ route: MoveRoute, _ queue: Queue, _ slot: GroupSlot) {
        guard !route.waiting.isEmpty, isGone(route.lastRecalled, slot),
            obstacle(to: route.destination, slot) == nil,
            let target = groups.slot(named: route.destination.utf8, in: groups[slot].account),
            epochs.prepareBatch(to: route.destination, slot)
        else { return }
        prefetch(route, slot)
        let batch = batch(of: route, slot)
        guard batch.count > 0 else { return }
        publisher.publish(batch, under: route.beginBatch(), target) { [unowned self] outcome in
            guard queues[slot] === queue else { return }
            finish(outcome, route, queue, slot)
            groups.markDirty(slot)
        }
    }

    private func finish(
        _ outcome: InternalPublisher.MoveOutcome,
        _ route: MoveRoute,
        _ queue: Queue,
        _ slot: GroupSlot
    ) {
        switch outcome {
        case .failed(let code, let text):
            failureCount += 1
            let isPassing = code == .unknown || code == .overloaded
            route.didFail(isPassing ? nil : text, isUnknown: code == .unknown, at: shard.now)
        case .answered(let reply) where reply.outcome == .outdated:
            route.beginConfirming()
            lower.replicas.readIndex.request(slot) { [unowned self] result in
                guard queues[slot] === queue else { return }
                switch result {
                case .applied: route.didLearn(reply.position)
                case .timedOut: route.didFail(nil, isUnknown: true, at: shard.now)
                }
                groups.markDirty(slot)
            }
        case .answered(let reply):
            if reply.outcome != .stored { failureCount += 1 }
            for sequence in route.didMatch(reply, at: shard.now) {
                queue.didCopy(sequence, route)
                recent.forget(sequence, slot)
            }
        }
    }

    // MARK: Deleting

    private func delete(_ route: MoveRoute, _ queue: Queue, _ slot: GroupSlot) {
        if route.copied.beginAsking() {
            lower.cluster.lookups.lookUp { [unowned self] result in
                guard queues[slot] === queue else { return }
                guard case .current = result else { return route.copied.didAsk(holds: nil) }
                var all = holds.holds(on: groups[slot].account)
                if Mutant.moveIgnoresBackup.isOn { all = [] }
                route.copied.didAsk(holds: all)
                groups.markDirty(slot)
            }
        }
        var count = 0
        while count < Self.waitingMax, consumerLog.mayAppend(slot),
            let sequence = route.copied.popFree(holds)
        {
            departures.willDelete(sequence, slot)
            remove(sequence, slot)
            count += 1
        }
        guard count > 0 else { return }
        shard.work.charge(steps: 4 * count)
        retention.logRemovals(slot)
        groups.markDirty(slot)
    }

    private var holds: BackupHolds { lower.cluster.meta.state.notes.backupHolds }

    private func remove(_ sequence: Sequence, _ slot: GroupSlot) {
        guard let length = groups.withTopic(slot, { $0.forms.departing.length(of: sequence) })
        else { return }
        lower.topics[slot].removeAtOnce(sequence, length: length)
        movedCount += 1
    }

    // MARK: Metrics

    var metrics: [Metric] {
        [
            .counter(
                "wiber_jobs_moved_total",
                "Jobs that this node has moved to a dead-letter queue, or for a move task.",
                movedCount
            ),
            .counter(
                "wiber_job_move_failures_total",
                "Attempts to move jobs to another queue that have failed, and were repeated.",
                failureCount
            ),
            .gauge(
                "wiber_job_moves_blocked",
                "Queues that this node leads whose jobs cannot move to another queue.",
                queues.keys.count { problem($0) != nil }
            ),
        ]
    }
}
