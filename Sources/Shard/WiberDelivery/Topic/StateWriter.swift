import WiberBase
import WiberBroker
import WiberConsumer
import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage

/// Writes the changes and the checkpoints of a topic's logged consumers, as the leader.
///
/// One entry carries the changes of all consumers. It is written 50 ms after the first change, or
/// at the end of the turn if a client waits for it. A job queue writes one such entry for each sync.
final class StateWriter: Routine {
    private let context: DeliveryContext
    private let consumerLog: ConsumerLog
    private let slot: GroupSlot
    private let segmentSize: Int
    private let isOfQueue: Bool
    /// The source of the removals that must precede each entry, unless the topic has none.
    var reaper: Reaper?

    private static let delay = Instant.Span.milliseconds(50)
    private static let waitersMax = 1 << 16
    /// A checkpoint is due when the log has grown by this many times the size of the state.
    private static let growthPerStateByte: UInt64 = 16

    /// The logged consumers, by their number.
    private var consumers: [UInt64: ConsumerRunner] = [:]
    private var changed: [ConsumerRunner] = []
    private var deleted: [UInt64] = []
    /// The entries that wait until the log takes them.
    private var pieces = RingBuffer<StatePiece>()
    /// The indices of the entries that are in the log and not applied.
    private var appended = RingBuffer<LogIndex>()
    /// The numbers of entries that were made, and of those that are applied.
    private var counts = (made: UInt64(0), applied: UInt64(0))
    /// The completions that wait for changes that are in no entry yet.
    private var unwritten: [(Bool) -> Void] = []
    private var waiters = RingBuffer<(count: UInt64, completion: (Bool) -> Void)>()
    /// The growth of the log at which the need for a checkpoint is next examined, in bytes.
    private var nextCheck: UInt64
    /// The number of entries that are applied once the last checkpoint is.
    private var checkpointEnd: UInt64 = 0
    private var isCheckpointDue = false
    /// The waiting retries that the current checkpoint has yet to state, one piece at a time.
    private var unstated: [(consumer: ConsumerRunner, from: Sequence)] = []

    init(_ context: DeliveryContext, _ slot: GroupSlot) {
        self.context = context
        self.slot = slot
        consumerLog = context.lower.broker.consumerLog
        segmentSize = context.lower.storage.log.groups.segmentSize
        nextCheck = UInt64(segmentSize)
        isOfQueue = context.lower.replicas.groups[slot].configuration.isJobQueue
        super.init()
        owner = context.lower.replicas.groups[slot].account
    }

    // MARK: Changes

    func add(_ consumer: ConsumerRunner) { consumers[consumer.number] = consumer }

    /// Removes a consumer.
    ///
    /// A consumer that a reset replaces also needs a record, because its replacement may be deleted
    /// before it is logged.
    func remove(_ consumer: ConsumerRunner) {
        consumers[consumer.number] = nil
        deleted.append(consumer.definition.id)
        context.scheduler.wake(self)
    }

    /// Whether a consumer was created, updated or deleted, and no entry says so yet.
    var hasUnwrittenDefinitions: Bool {
        !deleted.isEmpty || changed.contains(where: \.hasNewDefinition)
    }

    /// Schedules an entry for a consumer's changes.
    func noteChanges(of consumer: ConsumerRunner) {
        if !consumer.isListedAsChanged { changed.append(consumer) }
        consumer.isListedAsChanged = true
        guard consumer.urgency < .now else { return hurry() }
        context.scheduler.wake(self, by: context.shard.now + Self.delay)
    }

    private func hurry() {
        guard isOfQueue else { return context.scheduler.wake(self) }
        context.scheduler.wakeForNextSync(self)
        // If this node's disk is slow, the followers commit the entry without it.
        context.scheduler.wake(self, by: context.shard.now + Self.delay)
    }

    /// Calls `completion` once these consumers' present state and all deletions are committed.
    ///
    /// It gets `false` if this node stops leading first, or if too many requests wait.
    func whenCommitted(_ consumers: [ConsumerRunner], completion: @escaping (Bool) -> Void) {
        var hasChanges = !deleted.isEmpty
        for consumer in consumers where !consumer.isVolatile && consumer.urgency > .none {
            noteChanges(of: consumer)
            hasChanges = true
        }
        guard hasChanges || counts.applied < counts.made else { return completion(true) }
        guard unwritten.count + waiters.count < Self.waitersMax else { return completion(false) }
        guard hasChanges else { return waiters.append((counts.made, completion)) }
        unwritten.append(completion)
        hurry()
    }

    /// Answers the requests whose entries are applied, and starts a checkpoint if one is due.
    func didCommit(through index: LogIndex) {
        while let first = appended.first, first <= index {
            appended.popFirst()
            counts.applied += 1
        }
        answerWaiters()
        guard unstated.isEmpty else {
            return counts.applied < checkpointEnd ? () : context.scheduler.wake(self)
        }
        guard !consumers.isEmpty, counts.applied >= checkpointEnd, !isCheckpointDue,
            consumerLog.growth(slot) >= nextCheck
        else { return }
        let size = UInt64(consumers.values.reduce(0) { $0 + $1.checkpointBytes })
        nextCheck = max(UInt64(segmentSize), Self.growthPerStateByte * size)
        guard consumerLog.growth(slot) >= nextCheck else { return }
        (isCheckpointDue, nextCheck) = (true, UInt64(segmentSize))
        context.scheduler.wake(self)
    }

    /// Logs everything, and marks the entry so that the next leader trusts its deadlines.
    func handOver() {
        guard areRemovalsQueued else { return }
        for consumer in sortedConsumers {
            consumer.prepareHandover()
            if consumer.urgency > .none { noteChanges(of: consumer) }
        }
        let isNeeded = consumers.values.contains { $0.progress.ackPendingCount > 0 }
        makePieces(isHandover: true, evenIfEmpty: isNeeded)
        appendPieces()
    }

    /// Fails the waiting requests, because this node no longer leads the topic.
    func close() {
        context.scheduler.cancel(self)
        while let waiter = waiters.popFirst() { unwritten.append(waiter.completion) }
        let failed = unwritten
        unstated = []
        (unwritten, changed, consumers, reaper) = ([], [], [:], nil)
        for completion in failed { completion(false) }
    }

    // MARK: Writing

    override func run() {
        // While the log takes nothing, the changes stay in the consumers, where they are bounded.
        if pieces.isEmpty, consumerLog.mayAppend(slot), areRemovalsQueued {
            makePieces(isHandover: false, evenIfEmpty: false)
            if isCheckpointDue { makeCheckpoint() }
            if counts.applied >= checkpointEnd { continueCheckpoint() }
        }
        appendPieces()
        answerWaiters()
        guard !pieces.isEmpty || !changed.isEmpty || !deleted.isEmpty || isCheckpointDue else {
            if !unstated.isEmpty {
                context.scheduler.wake(self, by: context.shard.now + Self.delay)
            }
            return reaper?.didLogChanges() ?? ()
        }
        context.scheduler.wake(self, by: context.shard.now + Self.delay)
    }

    /// Whether each acknowledgement that an entry would record has its removal queued.
    private var areRemovalsQueued: Bool {
        var isQueued = reaper?.queueRemovals() ?? true
        if Mutant.ackLoggedBeforeRead.isOn { isQueued = true }
        return isQueued
    }

    private var sortedConsumers: [ConsumerRunner] {
        consumers.values.sorted { $0.number < $1.number }
    }

    /// Entries are small compared to a segment, so that tests with tiny segments also split them.
    private var recordWriter: RecordWriter {
        RecordWriter(pieceBytes: min(256 << 10, segmentSize / 64))
    }

    private func makePieces(isHandover: Bool, evenIfEmpty: Bool) {
        var writer = recordWriter
        let isFinal = isHandover || !unwritten.isEmpty
        for consumer in changed {
            consumer.isListedAsChanged = false
            if !consumer.isCancelled { consumer.writeChanges(to: &writer, isFinal: isFinal) }
        }
        // Deletions come last, so that the log never lacks a consumer that was only reset.
        for id in deleted { writer.delete(id: id) }
        (deleted, changed) = ([], [])
        if consumers.isEmpty { unstated = [] }
        let records = writer.pieces.isEmpty && evenIfEmpty ? [[]] : writer.pieces
        enqueue(records) { last in
            (last.isHandover, last.leavesNone) = (isHandover, consumers.isEmpty)
            last.sharedRetries = writer.sharedRetries
        }
        for completion in unwritten { waiters.append((counts.made, completion)) }
        unwritten = []
    }

    /// States all consumers again, so that the entries before are no longer needed.
    private func makeCheckpoint() {
        isCheckpointDue = false
        guard !consumers.isEmpty else { return }
        for consumer in sortedConsumers where consumer.urgency > .none { noteChanges(of: consumer) }
        makePieces(isHandover: false, evenIfEmpty: false)
        var writer = recordWriter
        writer.defersRetries = true
        unstated = sortedConsumers.filter { $0.progress.retryingCount > 0 }.map { ($0, .zero) }
        for consumer in sortedConsumers { consumer.writeCheckpoint(to: &writer) }
        let first = pieces.count
        enqueue(writer.pieces) { $0.endsCheckpoint = unstated.isEmpty }
        pieces[first].startsCheckpoint = true
        checkpointEnd = counts.made
        context.counters.checkpoints += 1
    }

    /// States the next waiting retries, between the entries with changes.
    ///
    /// A replay gets each entry of a table either from its piece, or from a later change.
    private func continueCheckpoint() {
        guard let (consumer, start) = unstated.popLast() else { return }
        var writer = recordWriter
        if !consumer.isCancelled {
            consumer.writeChanges(to: &writer)
            let next = writer.restateRetries(
                of: consumer.progress,
                id: consumer.definition.id,
                from: start
            )
            if let next { unstated.append((consumer, next)) }
        }
        enqueue(writer.pieces.isEmpty ? [[]] : writer.pieces) {
            $0.endsCheckpoint = unstated.isEmpty
        }
        checkpointEnd = counts.made
    }

    private func enqueue(_ records: [[UInt8]], markLast: (inout StatePiece) -> Void) {
        for (index, bytes) in records.enumerated() {
            var piece = StatePiece(records: bytes)
            if index == records.count - 1 { markLast(&piece) }
            pieces.append(piece)
            counts.made += 1
        }
    }

    private func appendPieces() {
        var removing = pieces.isEmpty ? nil : reaper
        if Mutant.ackLoggedBeforeRemoval.isOn { removing = nil }
        removing?.logRemovals()
        while !pieces.isEmpty, consumerLog.mayAppend(slot), let piece = pieces.popFirst() {
            appended.append(consumerLog.append(piece, slot))
        }
    }

    private func answerWaiters() {
        while let waiter = waiters.first, waiter.count <= counts.applied {
            waiters.popFirst()
            waiter.completion(true)
        }
    }
}
