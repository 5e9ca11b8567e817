import WiberBase
import WiberBroker
import WiberConsumer
import WiberReplica
import WiberShardContext
import WiberTopic

/// Removes the messages that the consumers of a work queue or an interest topic no longer need.
///
/// The removal of an acknowledged message reaches the log before the state entry with the
/// acknowledgement. With interest retention, a sweep finds the messages that become unnecessary in
/// any other way. Every new leader sweeps, so the log does not record sweeps
/// (docs/design/consumers.md#retention-by-consumers).
final class Reaper: Routine {
    private let context: DeliveryContext
    private let groups: GroupTable
    private let slot: GroupSlot
    private unowned let topic: TopicConsumers
    /// The consumers of an interest topic; `nil` for a work queue.
    let interest: InterestTable?
    /// `nil` unless the topic has the jobs of a queue.
    private let jobs: JobReaper?

    /// The steps that one run of a sweep may take, or one question while the turn has time for it.
    private static let runSteps = 4_096
    /// The steps that any question may take.
    private static let questionSteps = 32
    private static let retryPause = Instant.Span.milliseconds(50)

    /// The finished messages whose size or subject must be read before they can be removed.
    private var unsized = Heap<Sequence>()
    private var plan = SweepPlan()
    /// The removals that are not applied yet, and whose messages no consumer holds.
    private var removed = SequenceBitmap()
    /// The sequence after the last new message that was checked, or that a sweep will check.
    private var checkedEnd: Sequence
    /// The first message that may wait for a change of a consumer to reach the log, if there is one.
    ///
    /// A crash would undo the change, so nothing may be removed meanwhile.
    private var awaitsLogFrom: Sequence?
    /// The first message that was kept for a consumer whose scan had not finished.
    private var awaitsScanFrom: Sequence?
    /// The chunk from which the last size was read, which is kept until the step ends.
    private var cursor: MessageCursor?
    /// An empty array for ``collect(from:)``.
    private var spare: [FinishedMessage] = []

    init(_ topic: TopicConsumers, isWorkQueue: Bool) {
        context = topic.context
        groups = context.lower.replicas.groups
        slot = topic.slot
        self.topic = topic
        interest = isWorkQueue ? nil : InterestTable()
        jobs = JobReaper(topic.context, topic.slot)
        checkedEnd = topic.horizon
        super.init()
        owner = topic.account
    }

    /// The progress reports and the unlogged results; `nil` unless the topic is a job queue.
    var jobNotes: JobNotes? { jobs?.notes }

    /// Whether deliveries must wait, because the log does not take the removals.
    var isCongested: Bool { queueCount >= 2 * TopicState.removalQueueMax }

    /// Whether the topic is a work queue in which every finished message has its removal queued.
    var isIdleWorkQueue: Bool { interest == nil && !hasUnqueued }

    private var hasUnqueued: Bool { !unsized.isEmpty || jobs?.isIdle == false || heldCount > 0 }

    private var queueCount: Int { groups.withTopic(slot) { $0.removalQueueCount } + heldCount }

    /// The number of removals that wait for the limit per subject
    /// (docs/design/subject-index.md#replaced-values).
    private var heldCount: Int { groups.withTopic(slot) { $0.heldRemovalCount } }

    /// Whether a consumer may need messages that it only counts, which ``interest`` does not know.
    private var checksSubjects: Bool { interest != nil && topic.memory.shrunkCount > 0 }

    // MARK: Events

    /// Removes the messages that a consumer has finished, unless another one needs them.
    func collect(from consumer: ConsumerRunner) {
        var messages: [FinishedMessage] = []
        swap(&messages, &spare)
        consumer.takeFinished(into: &messages)
        for message in messages where mayRemove(message.sequence) {
            jobs?.notes.forgetReport(on: message.sequence)
            if let jobs, let outcome = message.outcome {
                jobs.add(message, as: outcome)
                context.scheduler.wakeForNextSync(self)
            } else if message.length > 0, !checksSubjects {
                remove(message.sequence, length: message.length)
            } else {
                unsized.insert(message.sequence)
                context.scheduler.wake(self)
            }
        }
        messages.removeAll(keepingCapacity: messages.count <= 4_096)
        spare = messages
    }

    /// Returns whether a message that was just admitted must be kept.
    func isWanted(_ sequence: Sequence, subject: UnsafeRawBufferPointer?) -> Bool {
        schedule(from: checkedEnd, to: sequence)
        checkedEnd = sequence.next
        guard !awaitsLog(sequence) else { return true }
        if heldCount < TopicState.removalQueueMax,
            let isWanted = topic.hasConsumer(for: sequence, subject: subject)
        {
            if !isWanted { noteRemoval(of: sequence) }
            return isWanted
        }
        schedule(from: sequence, to: sequence.next)
        return true
    }

    /// Checks the applied messages that did not pass ``isWanted(_:subject:)``, and resumes a sweep.
    func didApply(through end: Sequence) {
        schedule(from: checkedEnd, to: end)
        checkedEnd = max(checkedEnd, end)
        if plan.current != nil { context.scheduler.wake(self) }
    }

    /// Returns how many of the messages that an applied chunk deletes are known to have no holder.
    func takeRemovedCount(in chunk: Chunk) -> UInt64 {
        let before = removed.count
        removed.remove(from: .zero, to: chunk.header.firstSequence)
        for removal in chunk.removals { removed.remove(from: removal.first, to: removal.end) }
        return before - removed.count
    }

    /// Notes that a consumer is new or has new filters, and so may find a message that is going.
    func forgetRemoved() { if !removed.isEmpty { removed = SequenceBitmap() } }

    /// Stops removing, because a consumer was deleted, reset or given other filters.
    ///
    /// The consumer needed no message before `start`.
    func awaitLog(from start: Sequence) {
        if Mutant.removedBeforeChangeLogged.isOn { return sweep(from: start) }
        if interest != nil { awaitsLogFrom = min(awaitsLogFrom ?? start, start) }
    }

    /// Resumes removing, because the log has all changes of the consumers.
    func didLogChanges() {
        guard let start = awaitsLogFrom.take() else { return }
        if plan.current != nil { context.scheduler.wake(self) }
        if Mutant.changeNotSwept.isOn { return }
        sweep(from: start)
    }

    /// Checks the messages again that were kept in case that a scan would find them.
    func didEndScan() { if let start = awaitsScanFrom.take() { sweep(from: start) } }

    /// Schedules a check of all messages from `start` on.
    func sweep(from start: Sequence) { schedule(from: start, to: topic.horizon) }

    /// Queues the removals of all finished messages, or returns `false` if one must wait.
    ///
    /// The topic's state writer is woken after a disk read, and otherwise tries again by itself.
    func queueRemovals() -> Bool {
        defer { cursor = nil }
        while let sequence = unsized.first {
            if mayRemove(sequence), !remove(sequence, readsAhead: unsized.count > 8) {
                return false
            }
            unsized.popFirst()
        }
        guard heldCount == 0 else {
            groups.markActive(slot)  // A sweep of the topic releases them.
            return false
        }
        return jobs?.removeAll(for: self) ?? true
    }

    /// Appends the queued removals to the log, if it takes entries now.
    func logRemovals() {
        guard queueCount > 0 else { return }
        if context.lower.broker.consumerLog.mayAppend(slot) {
            context.lower.broker.retention.logRemovals(slot)
        } else {
            groups.markActive(slot)  // The next sweep of the topic's limits tries again.
        }
    }

    // MARK: Sweeping

    override func run() {
        if hasUnqueued, queueRemovals() { topic.resumeWriting() }
        guard awaitsLogFrom == nil, let range = plan.current else { return }
        plan.advance(to: step(through: range))
        cursor = nil
        if plan.current != nil, queueCount >= TopicState.removalQueueMax {
            context.scheduler.wake(self, by: context.shard.now + Self.retryPause)
        }
        logRemovals()
    }

    /// Checks the first messages of a range, and returns the sequence at which it has stopped.
    private func step(through range: Range<Sequence>) -> Sequence {
        let end = min(range.upperBound, groups.withTopic(slot) { $0.appliedNextSequence })
        var position = groups.withTopic(slot) { $0.firstKept(from: range.lowerBound) }
        var budget = Self.runSteps
        defer { context.scheduler.charge(steps: Self.runSteps - budget) }
        while position < end, budget > 0, queueCount < TopicState.removalQueueMax {
            guard let neededEnd = neededEnd(from: position, steps: &budget) else { break }
            if neededEnd == position, !remove(position, readsAhead: true) { return position }
            guard neededEnd < range.upperBound else {
                position = range.upperBound
                break
            }
            position = groups.withTopic(slot) { $0.firstKept(from: max(neededEnd, position.next)) }
            budget -= 2
        }
        if budget <= 0 || position >= range.upperBound { context.scheduler.requeue(self) }
        return position
    }

    private func schedule(from start: Sequence, to end: Sequence) {
        guard interest != nil, start < end else { return }
        plan.add(start..<end)
        context.scheduler.wake(self)
    }

    // MARK: Removing

    /// Whether a message that one consumer has finished is unnecessary.
    private func mayRemove(_ sequence: Sequence) -> Bool {
        guard interest != nil else { return true }
        guard !awaitsLog(sequence) else { return false }
        let allowed = context.scheduler.hasInlineBudget ? Self.runSteps : Self.questionSteps
        var steps = allowed
        let end = neededEnd(from: sequence, steps: &steps)
        context.scheduler.chargeInline(steps: allowed - steps)
        if end == nil { schedule(from: sequence, to: sequence.next) }
        return end == sequence
    }

    /// Returns whether a message must stay until the log has a change, after which it is checked.
    private func awaitsLog(_ sequence: Sequence) -> Bool {
        awaitsLogFrom = awaitsLogFrom.map { min($0, sequence) }
        return awaitsLogFrom != nil
    }

    /// Returns the end of a run of applied messages from `sequence` on that some consumer needs.
    ///
    /// The result is `sequence` itself if no consumer needs that message, and `nil` if the steps
    /// were not enough to find out.
    private func neededEnd(from sequence: Sequence, steps: inout Int) -> Sequence? {
        switch interest?.ask(about: sequence, steps: &steps) ?? .unneeded {
        case .unneeded: return sequence
        case .unknown: return nil
        case .needed(let consumer, let end):
            if consumer.scanPosition != nil {
                awaitsScanFrom = min(awaitsScanFrom ?? sequence, sequence)
            }
            return end
        }
    }

    /// Queues a removal unless a consumer counts the message, or returns `false` to read it first.
    private func remove(_ sequence: Sequence, readsAhead: Bool) -> Bool {
        guard groups.withTopic(slot, { $0.isLive(sequence) }) else { return true }
        if cursor?.contains(sequence) != true {
            let chunk = context.cache.chunk(
                containing: sequence,
                slot,
                readsAhead: readsAhead,
                for: self
            )
            guard let chunk else { return false }
            cursor = MessageCursor(chunk)
        }
        cursor?.move(to: sequence)
        var length = 0
        var isCounted = false
        let isRead = cursor?.withMessage(of: slot, in: groups) { message in
            length = message.length
            isCounted = checksSubjects && topic.filters?.isCounted(message) == true
        }
        guard isRead == true else {
            context.cache.retryLater(self)
            return false
        }
        if !isCounted { remove(sequence, length: UInt32(clamping: length)) }
        return true
    }

    private func remove(_ sequence: Sequence, length: UInt32) {
        noteRemoval(of: sequence)
        context.lower.broker.purger.remove(sequence, length: length, slot)
    }

    private func noteRemoval(of sequence: Sequence) {
        // In a work queue, a consumer whose filters have changed can share messages with another.
        guard interest != nil, groups.withTopic(slot, { $0.isLive(sequence) }) else { return }
        removed.insert(sequence)
    }
}
