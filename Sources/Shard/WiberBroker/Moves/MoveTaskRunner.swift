package import WiberBase
package import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// Turns the jobs of each queue's active move task into departing jobs
/// (docs/design/jobs.md#dead-letter-queues).
///
/// A job that has left needs no record, so a new leader starts again from the oldest one.
package final class MoveTaskRunner: TopicComponent {
    /// The claim that a queue's consumer has on a ready job.
    package enum Claim {
        /// The job is waiting, or waits for a retry.
        case none
        /// The job is running or ending, and later jobs may move before it.
        case held
        /// No later job may move yet.
        case heldInOrder
    }

    /// One leader's passes over the jobs of one task.
    private final class Walk {
        let id: String
        var next = Sequence.zero
        /// The first job of this pass that must be looked at again.
        var firstHeld: Sequence?
        /// The queues whose jobs this pass leaves out, so that a full one holds up no other.
        var blocked: Set<ByteString> = []
        /// The number of jobs that this pass has read and left.
        var skippedCount: UInt64 = 0
        /// The time of the next move, or of the next pass.
        var dueAt: Instant
        /// The reason why a job stays, if one does.
        var problem: String?
        /// The changes to the task's count that are not logged yet.
        var movedCount: Int64 = 0

        init(of id: String, at now: Instant) {
            self.id = id
            dueAt = now
        }
    }

    /// The most jobs on their way to queues that take them, which a cancel can no longer stop.
    private static let windowMax = 256
    /// The time for which a task with a rate makes up for a delay.
    private static let slack = Instant.Span.milliseconds(200)
    private static let passPause = Instant.Span.milliseconds(500)
    private static let revocationText: String =
        "The user that started the task was removed, or may no longer move these jobs. Start"
        + " another task for the remaining ones."

    /// Tells what the consumer is doing with a job.
    package var claim: (Sequence, GroupSlot) -> Claim = { _, _ in .heldInOrder }
    /// Tells whether the author of a task may still start it.
    package var isPermitted: (MoveTask, GroupSlot) -> Bool = { _, _ in true }

    private let shard: ShardContext
    private let groups: GroupTable
    private let commits: CommitQueue
    private let recent: RecentMessages
    private let mover: JobMover
    private let store: MoveTaskStore
    private let courier: JobCourier
    private var walks: [GroupSlot: Walk] = [:]

    init(
        _ lower: BrokerDependencies,
        _ admission: PublishAdmission,
        _ mover: JobMover,
        _ store: MoveTaskStore,
        _ courier: JobCourier
    ) {
        shard = lower.shard
        groups = lower.replicas.groups
        commits = admission.commits
        recent = admission.rewriter.recent
        self.mover = mover
        self.store = store
        self.courier = courier
    }

    package func sweep(_ slot: GroupSlot) { if activeTask(slot) != nil { groups.markDirty(slot) } }

    private func activeTask(_ slot: GroupSlot) -> MoveTask? {
        guard groups[slot].isLeader, store.hasList(slot),
            groups.withSettings(slot, { !$0.isInert && !$0.isRestoring })
        else { return nil }
        return store.list(slot)?.active
    }

    /// Continues the active task as the topic's leader.
    func advance(_ slot: GroupSlot) {
        guard var task = activeTask(slot), mover.mayWrite(slot), courier.confirmQueues(slot),
            store.isCommitted(slot)
        else { return }
        if task.state == .running, !isPermitted(task, slot) {
            task.state = .canceling
            task.isRevoked = true
            _ = store.store(task, slot)
            return
        }
        if walks[slot]?.id != task.id { walks[slot] = Walk(of: task.id, at: shard.now) }
        guard let walk = walks[slot] else { return }
        let recalled = courier.takeRecalledCount(slot)
        walk.movedCount -= Int64(clamping: recalled)
        if recalled > 0 { walk.problem = MoveTaskStore.recallText }
        guard let count = courier.taskJobCount(slot) else { return }
        let blocked = courier.blockedTaskJobs(slot)
        walk.blocked.formUnion(blocked.destinations)
        // With one destination, nothing can pass the jobs that it refuses.
        let space = Self.windowMax - count + (task.destination.isEmpty ? blocked.count : 0)
        let isOver = task.state == .canceling || take(space, of: task, walk, slot)
        // A reservation of a moved job then follows the move in the log, so it is never sent.
        commits.finishChunk(slot)
        let hasEnded =
            isOver && count == 0 && walk.movedCount <= 0 && !courier.hasCopiedTaskJobs(slot)
        guard hasEnded || walk.movedCount != 0 else { return }
        task.moved = UInt64(max(0, Int64(clamping: task.moved) &+ walk.movedCount))
        if hasEnded { end(&task, problem: walk.problem, slot) }
        guard store.store(task, slot) else { return }
        walk.movedCount = 0
        if hasEnded { walks[slot] = nil }
    }

    private func end(_ task: inout MoveTask, problem: String?, _ slot: GroupSlot) {
        guard task.state == .running else {
            task.state = task.isRevoked ? .failed : .canceled
            if task.isRevoked { task.problem = Self.revocationText }
            return
        }
        // An earlier leader may have logged a problem that this one has not seen.
        let problem = problem ?? (task.problem.isEmpty ? nil : task.problem)
        task.state = problem == nil ? .completed : .failed
        let (delayed, dead, blocked) = groups.withTopic(slot) {
            ($0.forms.delayed.count, $0.forms.dead.count, $0.forms.blocked.count)
        }
        var notes: [String] = []
        if delayed + dead > 0 {
            notes.append(
                "A task moves no delayed or dead jobs, and the queue has \(delayed + dead). Make them"
                    + " due with `wiber job retry`, and start another task."
            )
        }
        if blocked > 0 {
            notes.append("A task moves no blocked jobs, and the queue has \(blocked).")
        }
        task.problem = problem ?? notes.joined(separator: " ")
    }

    /// Lets up to `limit` jobs depart, and returns whether none is left.
    private func take(_ limit: Int, of task: MoveTask, _ walk: Walk, _ slot: GroupSlot) -> Bool {
        if !task.destination.isEmpty, let text = courier.obstacle(to: task.destination, slot) {
            walk.problem = text
            return true
        }
        guard mover.obstacle(to: .request, slot) == nil else { return false }
        if shard.now.since(min(walk.dueAt, shard.now)) > Self.slack { walk.dueAt = shard.now }
        var count = 0
        while let sequence = job(from: walk.next, of: task, slot) {
            guard count < limit, walk.dueAt <= shard.now else { return false }
            guard !shard.work.isExhausted else {
                groups.markDirty(slot)
                return false
            }
            shard.work.charge(steps: 16)
            switch groups.withTopic(slot, { $0.isLive(sequence) }) ? claim(sequence, slot) : .held {
            case .heldInOrder: return false
            case .held: walk.firstHeld = walk.firstHeld ?? sequence
            case .none:
                guard move(sequence, of: task, walk, slot) else { return false }
                if !groups.withTopic(slot, { $0.isLive(sequence) }) { count += 1 }
            }
            walk.next = sequence.next
        }
        guard let first = walk.firstHeld.take() else { return true }
        walk.next = first
        // The pause limits how often a long backlog is read again.
        walk.dueAt = shard.now + Self.passPause + .milliseconds(min(walk.skippedCount / 10, 30_000))
        walk.blocked = []
        walk.skippedCount = 0
        return false
    }

    private func job(from start: Sequence, of task: MoveTask, _ slot: GroupSlot) -> Sequence? {
        groups.withTopic(slot) { topic in
            let found = topic.firstReady(from: start)
            return found < min(Sequence(task.before), topic.appliedNextSequence) ? found : nil
        }
    }

    /// Handles one job, or returns `false` if it must wait.
    private func move(
        _ sequence: Sequence,
        of task: MoveTask,
        _ walk: Walk,
        _ slot: GroupSlot
    ) -> Bool {
        guard let found = recent.message(sequence, slot) else {
            var ahead = [sequence]
            while ahead.count < Self.windowMax,
                let next = job(from: ahead[ahead.count - 1].next, of: task, slot)
            {
                ahead.append(next)
            }
            recent.prefetch(ahead, slot)
            return false
        }
        guard !found.body.withBody(WorkflowPlace.isStated(in:)) else {
            walk.problem =
                "The jobs of workflows stay in their queue. Let workers finish them there."
            walk.skippedCount += 1
            recent.forget(sequence, slot)
            return true
        }
        var name = task.destination
        if name.isEmpty {
            let source = found.body.withBody { NATSHeaders.bytes(of: .movedSource, in: $0.headers) }
            name = ByteString(bytes: source ?? [])
            let refusal = refusal(ofSource: name, slot)
            if let refusal { walk.problem = "\(refusal) Start a task with a destination." }
            if walk.blocked.contains(name) { walk.firstHeld = walk.firstHeld ?? sequence }
            guard refusal == nil, !walk.blocked.contains(name) else {
                walk.skippedCount += 1
                recent.forget(sequence, slot)
                return true
            }
        }
        let outcome = mover.move(sequence, to: .taken(for: name), slot)
        guard outcome == .moved else { return outcome == .gone }
        walk.movedCount += 1
        if task.rate > 0 { walk.dueAt = walk.dueAt + .init(nanoseconds: 1_000_000_000 / task.rate) }
        return true
    }

    /// Refuses a queue that is no source any more, for which the task's user needed no permission.
    private func refusal(ofSource name: ByteString, _ slot: GroupSlot) -> String? {
        guard !name.isEmpty else { return "Some jobs were sent to this queue, and have no source." }
        let source = groups.slot(named: name.utf8, in: groups[slot].account)
        let deadQueue = source.flatMap { groups[$0].configuration.intended.stream.queue?.deadQueue }
        guard deadQueue != groups[slot].configuration.name else { return nil }
        return "Some jobs have come from queue \(name), which is deleted or has another"
            + " dead-letter queue now."
    }

    package func stopLeading(_ slot: GroupSlot) { reset(slot) }

    package func reset(_ slot: GroupSlot) { if !walks.isEmpty { walks[slot] = nil } }
}
