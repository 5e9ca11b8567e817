import WiberBase
import WiberConsumer
import WiberReplica
import WiberSubject
import WiberTopic

/// Finds the messages that match the filters of a topic's consumers.
///
/// Each message is matched once against a table of all filters. A new or inherited consumer first
/// needs the stored messages. It takes them from the subject index if that is complete. Otherwise
/// it needs a scan of the log, which it shares with the others that are under way.
final class FilterIndex: Job {
    private let context: DeliveryContext
    private let groups: GroupTable
    private let slot: Int

    /// The bytes of chunks that one step of a scan visits.
    private static let stepBytes = 2 << 20
    private static let waitersMax = 4_096

    private var table: SubjectTable
    /// The consumers with filters, by their number.
    private var consumers: [UInt64: ConsumerRunner] = [:]
    /// The consumers whose scan is not finished.
    private var scanning: [ConsumerRunner] = []
    /// The consumer whose position the scan follows until it has finished.
    ///
    /// Following the lowest position instead would let new consumers starve the older ones.
    private var lead: ConsumerRunner?
    /// The searches of the index that precede a scan, by the consumer's number.
    private var searches: [UInt64: BacklogSearch] = [:]
    /// The order in which the searches run, which may include those of removed consumers.
    private var searchQueue = RingBuffer<BacklogSearch>()
    private var waiters: [(consumers: [ConsumerRunner], completion: (Bool) -> Void)] = []

    init(_ context: DeliveryContext, _ slot: Int) {
        self.context = context
        self.slot = slot
        groups = context.lower.replicas.groups
        table = SubjectTable(seed: groups.subjectBudget.seed)
    }

    /// Adds a consumer with the filters that its definition has now.
    func add(_ consumer: ConsumerRunner) {
        let id = SubscriptionID(rawValue: consumer.number)
        for filter in consumer.definition.configuration.filters {
            _ = Array(filter.utf8).withUnsafeBytes { table.insert(id, $0, queue: nil) }
        }
        consumers[consumer.number] = consumer
        guard consumer.scanPosition != nil else { return }
        if groups.withTopic(slot, { $0.isIndexComplete }) {
            let search = BacklogSearch(consumer)
            searches[consumer.number] = search
            searchQueue.append(search)
        } else {
            scanning.append(consumer)
        }
        context.scheduler.wake(self)
    }

    /// Removes a consumer, before its filters change or when it ends.
    func remove(_ consumer: ConsumerRunner) {
        guard consumers.removeValue(forKey: consumer.number) != nil else { return }
        let id = SubscriptionID(rawValue: consumer.number)
        for filter in consumer.definition.configuration.filters {
            _ = Array(filter.utf8).withUnsafeBytes { table.remove(id, $0, queue: nil) }
        }
        searches[consumer.number] = nil
        scanning.removeAll { $0 === consumer }
        if lead === consumer { lead = nil }
        if !waiters.isEmpty { context.scheduler.wake(self) }
    }

    /// Calls `completion` once the consumers know their backlogs, or with `false` if they will not.
    func whenScanned(_ consumers: [ConsumerRunner], completion: @escaping (Bool) -> Void) {
        guard consumers.contains(where: Self.isScanning) else { return completion(true) }
        guard waiters.count < Self.waitersMax else { return completion(false) }
        waiters.append((consumers, completion))
    }

    /// Gives the messages of an applied chunk to the consumers that are not scanning.
    func didApply(_ chunk: Chunk) {
        guard chunk.header.count > 0, consumers.count > scanning.count else { return }
        forEachMatch(in: chunk, from: .zero) { consumer, sequence, subject in
            if consumer.scanPosition == nil { consumer.addMatch(sequence, subject: subject) }
        }
    }

    /// Returns whether a consumer with filters will consider a message that is not applied yet.
    func hasConsumer(for sequence: Sequence, subject: UnsafeRawBufferPointer) -> Bool {
        table.match(subject).plain.contains {
            consumers[$0.rawValue]?.cursor ?? sequence.next <= sequence
        }
    }

    /// Fails the waiting requests, because this node no longer leads the topic.
    func close() {
        context.scheduler.cancel(self)
        let failed = waiters
        (waiters, scanning, consumers, lead) = ([], [], [:], nil)
        (searches, searchQueue) = ([:], RingBuffer())
        for waiter in failed { waiter.completion(false) }
    }

    // MARK: Scanning

    override func run() {
        searchIndex()
        lead = lead ?? scanning.min { $0.scanPosition ?? .zero < $1.scanPosition ?? .zero }
        if let start = lead?.scanPosition { scan(from: start) }
        scanning.removeAll { !Self.isScanning($0) }
        if lead?.scanPosition == nil {
            lead = nil
            if !scanning.isEmpty { context.scheduler.yield(self) }
        }
        let done = waiters.filter { !$0.consumers.contains(where: Self.isScanning) }
        waiters.removeAll { !$0.consumers.contains(where: Self.isScanning) }
        for waiter in done { waiter.completion(true) }
    }

    /// Advances the searches for as long as the turn's budget lasts.
    private func searchIndex() {
        while let search = searchQueue.first {
            let consumer = search.consumer
            guard searches[consumer.number] === search else {
                searchQueue.popFirst()
                continue
            }
            guard context.scheduler.hasBudget else { return context.scheduler.yield(self) }
            context.scheduler.charge(bytes: 256 * search.advance(groups, slot))
            guard search.isDone else { continue }
            searches[consumer.number] = nil
            if Self.isScanning(consumer) { scanning.append(consumer) }
        }
    }

    /// Scans one step's worth of chunks, for all consumers whose position is not before `start`.
    private func scan(from start: Sequence) {
        let end = groups.withTopic(slot) { $0.appliedNextSequence }
        var position = groups.withTopic(slot) { $0.firstKept(from: start) }
        var budget = Self.stepBytes
        while position < end, budget > 0,
            let chunk = context.cache.chunk(containing: position, slot, readsAhead: true, for: self)
        {
            forEachMatch(in: chunk, from: position) { consumer, sequence, subject in
                guard let from = consumer.scanPosition, start <= from, from <= sequence,
                    searches[consumer.number] == nil,
                    !groups.withTopic(slot, { $0.isRemoved(sequence) })
                else { return }
                consumer.addMatch(sequence, subject: subject)
            }
            budget -= chunk.bytes.count + 256
            position = groups.withTopic(slot) { $0.firstKept(from: chunk.header.nextSequence) }
        }
        context.scheduler.charge(bytes: Self.stepBytes - budget)
        for consumer in scanning {
            guard let from = consumer.scanPosition, start <= from,
                from < position || end <= position
            else { continue }
            consumer.advanceScan(to: position)
        }
        if budget <= 0 { context.scheduler.yield(self) }
    }

    private func forEachMatch(
        in chunk: Chunk,
        from first: Sequence,
        _ visit: (ConsumerRunner, Sequence, UnsafeRawBufferPointer) -> Void
    ) {
        groups[slot].ownSubject.withUnsafeBytes { ownSubject in
            chunk.forEachMessage(from: first) { message in
                let subject = message.body.subject ?? ownSubject
                for id in table.match(subject).plain {
                    if let consumer = consumers[id.rawValue] {
                        visit(consumer, message.sequence, subject)
                    }
                }
                return true
            }
        }
    }

    private static func isScanning(_ consumer: ConsumerRunner) -> Bool {
        !consumer.isCancelled && consumer.scanPosition != nil
    }
}
