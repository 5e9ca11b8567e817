package import WiberBase
import WiberLog
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Knows which jobs wait for others, as the leader of their queues
/// (docs/design/workflows.md#the-table).
///
/// A new leader reads the messages that the column of forms names. It follows its own writes at
/// once, so a job's successors can move in the turn in which the job ends.
package final class JobDependencies: TopicComponent {
    typealias Successors = RingBuffer<(job: Sequence, predecessor: Sequence)>

    /// The state of one queue in one term.
    final class Queue {
        let table: WorkflowTable
        /// The blocked jobs that replace running ones, of which some may be gone.
        var successors: Successors = RingBuffer()
        /// The newest of those for each running job.
        var successorOf: [Sequence: Sequence] = [:]
        /// Those whose predecessors have ended, and that need not wait for their turn in the list.
        var released: Successors = RingBuffer()
        /// The workflows whose moves have begun to load their messages, and the last of those.
        var loading: (workflows: [Workflow], message: Sequence?) = ([], nil)
        /// The records that wait for space on a full disk.
        var unwritten: RingBuffer<JobRecord> = RingBuffer()
        /// The jobs that an age limit has ended.
        var discarded: Set<Sequence> = []
        /// The workflows whose records are being deleted, and the position in the first one.
        var expired: (workflows: RingBuffer<Workflow>, step: Int, next: Sequence) = (
            RingBuffer(), 0, .zero
        )

        fileprivate let term: Term
        fileprivate let account: AccountName
        /// The messages that were stored before this state began, and are not read yet.
        fileprivate var unread: Range<Sequence>
        fileprivate var isLoaded: Bool = false
        fileprivate var isReading: Bool = false
        fileprivate var chargedBytes: Int = 0

        fileprivate init(_ table: WorkflowTable, term: Term, account: AccountName, end: Sequence) {
            self.table = table
            self.term = term
            self.account = account
            unread = .zero..<end
        }
    }

    /// Tells whether a worker has a ready job or has just finished it; `nil` if that is unknown.
    package var hasWorker: (Sequence, GroupSlot) -> Bool? = { _, _ in nil }
    /// Returns the attempts that workers have made on a ready job.
    package var attempts: (Sequence, GroupSlot) -> UInt64 = { _, _ in 0 }

    private let shard: ShardContext
    private let groups: GroupTable
    private let diskReads: DiskReads
    private let consumerLog: ConsumerLog
    private var budget: SharedBudget
    private var queues: [GroupSlot: Queue] = [:]

    init(_ lower: BrokerDependencies, _ consumerLog: ConsumerLog) {
        shard = lower.shard
        groups = lower.replicas.groups
        diskReads = lower.storage.diskReads
        self.consumerLog = consumerLog
        budget = SharedBudget(limit: shard.configuration.memory.buffer(512 << 20), shard.tenancy)
    }

    // MARK: Access

    /// Returns a queue's workflows, or `nil` if they are loading or the queue is not active here.
    package func table(_ slot: GroupSlot) -> WorkflowTable? { loaded(slot)?.table }

    /// Returns the state of a queue once it is loaded; until then, the topic is marked as dirty later.
    func loaded(_ slot: GroupSlot) -> Queue? {
        guard let queue = begin(slot) else { return nil }
        if !queue.isLoaded { load(queue, slot) }
        return queue.isLoaded ? queue : nil
    }

    /// Returns whether a queue may have workflows or blocked jobs, at almost no cost for others.
    package func isInUse(_ slot: GroupSlot) -> Bool {
        !queues.isEmpty && queues[slot] != nil
            || groups.withTopic(slot) { $0.forms.firstDependent(from: .zero) != nil }
    }

    /// Returns whether the memory for workflows can take `bytes` more for a key of a queue.
    ///
    /// A key leaves as much free as it takes, so that one tenant cannot stop the others.
    func hasMemory(_ bytes: Int, forKey key: [UInt8], in queue: Queue) -> Bool {
        charge(queue)
        let spare: Int = key.isEmpty ? 0 : queue.table.byteCount(ofKey: key)
        return bytes + spare <= budget.limit - budget.used
            && budget.admits(bytes, in: queue.account)
    }

    /// Brings the budget up to date with a queue.
    func charge(_ queue: Queue) {
        let bytes: Int =
            queue.table.byteCount + queue.unwritten.count * WorkflowTable.costs.workflow
        budget.charge(bytes - queue.chargedBytes, to: queue.account)
        queue.chargedBytes = bytes
    }

    var queueLimit: QueueLimit {
        QueueLimit("memory of workflows", budget.used, limit: budget.limit)
    }

    /// Returns the state of a queue that this node leads, which may still be loading.
    func begin(_ slot: GroupSlot) -> Queue? {
        guard let term = groups[slot].term, groups[slot].isLeader,
            groups.withSettings(slot, { $0.isJobQueue && !$0.isInert && !$0.isRestoring }),
            !consumerLog.awaitsJobRepair(slot)
        else {
            reset(slot)  // An import changes the log without this component.
            return nil
        }
        if let queue = queues[slot], queue.term == term { return queue }
        reset(slot)
        let end: Sequence = groups.withTopic(slot) { $0.admittedNextSequence }
        let queue = Queue(
            WorkflowTable(shard.digester),
            term: term,
            account: groups[slot].account,
            end: end
        )
        queues[slot] = queue
        return queue
    }

    // MARK: Following the leader's writes

    /// Follows a blocked job, or a message of a workflow, that has just joined the open chunk.
    func didStore(_ message: Message, form: JobForm?, replacing old: Sequence?, _ slot: GroupSlot) {
        guard let queue = begin(slot) else { return }
        add(message, form: form, replacing: old, to: queue, slot)
    }

    /// Follows the records that have just replaced some jobs.
    func didStore(
        _ records: [EndedJob.StoredRecord],
        of jobs: ArraySlice<EndedJob>,
        _ slot: GroupSlot
    ) {
        guard let table = begin(slot)?.table else { return }
        for stored in records {
            let (index, length): (Int, Int) = (stored.jobIndex, Int(stored.length))
            let isMoved: Bool = table.move(
                jobs[index].sequence,
                to: stored.sequence,
                form: nil,
                end: (stored.end, stored.time),
                length: length
            )
            guard !isMoved else { continue }
            let record: JobRecord = jobs[index].record(at: 0, time: stored.time) { $0.size }
            if let entry = WorkflowEntry(record, at: stored.sequence) {
                table.add(entry, at: stored.sequence, length: length)
            }
        }
    }

    /// Releases the successors of jobs that have just ended.
    func didEnd(_ jobs: ArraySlice<EndedJob>, _ slot: GroupSlot) {
        guard !queues.isEmpty, let queue = queues[slot], !queue.successorOf.isEmpty else { return }
        for job in jobs {
            guard let successor = queue.successorOf.removeValue(forKey: job.sequence) else {
                continue
            }
            queue.released.append((successor, job.sequence))
        }
    }

    private func add(
        _ message: Message,
        form: JobForm?,
        replacing old: Sequence?,
        to queue: Queue,
        _ slot: GroupSlot
    ) {
        let (body, sequence): (MessageBody, Sequence) = (message.body, message.sequence)
        let record: JobRecord? = form == .outcome ? JobRecord(body) : nil
        if let old,
            queue.table.move(
                old,
                to: sequence,
                form: form,
                end: record.map { ($0.end, $0.finished) },
                length: message.length
            )
        {
            return
        }
        let entry: WorkflowEntry? =
            if let record {
                WorkflowEntry(record, at: sequence)
            } else {
                groups.withSettings(slot) { JobReader($0) }.flatMap {
                    WorkflowEntry(job: body, sequence, at: message.time, $0)
                }
            }
        if let entry {
            queue.table.add(entry, at: sequence, length: message.length)
        } else if form == .blocked {
            let predecessor: Sequence = body.jobPredecessor ?? .zero
            queue.successors.append((sequence, predecessor))
            queue.successorOf[predecessor] = sequence
        }
    }

    // MARK: Loading

    private func load(_ queue: Queue, _ slot: GroupSlot) {
        guard !queue.isReading else { return }
        // The column of forms has only applied messages.
        guard groups.withTopic(slot, { $0.appliedNextSequence }) >= queue.unread.upperBound else {
            return groups.retryLater(slot)
        }
        while let next = nextUnread(of: queue, slot) {
            switch groups.locate(of: next, slot) {
            case .chunk(let chunk): read(chunk, into: queue, slot)
            case .plan(let plan): return read(plan, into: queue, slot)
            case .gap, .end: return groups.retryLater(slot)  // The replica is being repaired.
            }
            guard queue.unread.lowerBound > next else { return groups.retryLater(slot) }
            guard !shard.work.isExhausted else { return groups.markDirty(slot) }
        }
        queue.table.sort()
        if Mutant.unblockingNotResumed.isOn { while queue.table.takeChanged() != nil {} }
        if Mutant.successorsForgotten.isOn { queue.successors = RingBuffer() }
        queue.isLoaded = true
        charge(queue)
    }

    private func nextUnread(of queue: Queue, _ slot: GroupSlot) -> Sequence? {
        let unread: Range<Sequence> = queue.unread
        let next: Sequence? = groups.withTopic(slot) {
            $0.forms.firstDependent(from: unread.lowerBound)
        }
        return next.flatMap { unread.contains($0) ? $0 : nil }
    }

    private func read(_ plan: ReadPlan, into queue: Queue, _ slot: GroupSlot) {
        queue.isReading = true
        diskReads.read(plan, .trimmable) { [unowned self] chunks in
            queue.isReading = false
            guard queues[slot] === queue else { return }
            let start: Sequence = queue.unread.lowerBound
            for chunk in chunks ?? [] { read(chunk, into: queue, slot) }
            if queue.unread.lowerBound > start {
                groups.markDirty(slot)
            } else {
                groups.retryLater(slot)
            }
        }
    }

    /// Adds the next unread messages, as far as the chunk has them without a gap.
    private func read(_ chunk: Chunk, into queue: Queue, _ slot: GroupSlot) {
        guard var next = nextUnread(of: queue, slot) else { return }
        chunk.forEachMessage(from: next) { message in
            guard message.sequence == next else { return message.sequence < next }
            shard.work.charge(steps: 16)
            if groups.withTopic(slot, { $0.isLive(message.sequence) }) {
                add(message, form: message.body.jobForm, replacing: nil, to: queue, slot)
            }
            queue.unread = next.next..<queue.unread.upperBound
            guard let following = nextUnread(of: queue, slot) else { return false }
            next = following
            return true
        }
    }

    // MARK: Lifecycle

    /// Frees the state of a queue that has no dependent jobs, and rebuilds one that has lost track.
    package func sweep(_ slot: GroupSlot) {
        guard !queues.isEmpty, queues[slot] != nil, let queue = begin(slot), queue.isLoaded,
            queue.unwritten.isEmpty, groups[slot].applied == groups[slot].lastEntry.index
        else { return }
        let stored: (count: UInt64, blocked: UInt64)? = groups.withTopic(slot) { topic in
            guard topic.isBuilderEmpty, topic.removalQueueCount == 0 else { return nil }
            return (
                topic.forms.workflowJobs.count + topic.forms.outcomes.count,
                topic.forms.blocked.count
            )
        }
        guard let stored, stored.count + stored.blocked == 0 || queue.table.count > stored.count
        else { return }
        reset(slot)
        if stored.count > 0 { groups.markDirty(slot) }
    }

    package func stopLeading(_ slot: GroupSlot) { reset(slot) }

    package func reset(_ slot: GroupSlot) {
        guard !queues.isEmpty, let queue = queues.removeValue(forKey: slot) else { return }
        budget.charge(-queue.chargedBytes, to: queue.account)
    }
}
