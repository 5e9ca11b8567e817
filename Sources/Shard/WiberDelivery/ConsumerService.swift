package import WiberBase
package import WiberBroker
package import WiberCluster
import WiberConsumer
package import WiberPeerProtocol
import WiberRaft
package import WiberReplica
package import WiberShardContext
package import WiberStorage
import WiberTopic
package import WiberTransport

/// Runs the consumers of the topics that this node leads
/// (docs/design/consumers.md#state-in-the-log).
///
/// A leader takes over a topic's consumers once it has applied an entry of its own term, and drops
/// them when it stops leading. On the other replicas, the service keeps the copies of volatile
/// consumers.
package final class ConsumerService: InterestOracle, TopicComponent {
    package let context: DeliveryContext
    private let groups: GroupTable
    private let consumerLog: ConsumerLog
    private let scheduler: Scheduler
    /// The direct gets, which share the consumers' cache and their budget for each turn.
    package let directGets: DirectGets

    /// The maximum number of consumers that get metrics of their own.
    private static let labelledConsumersMax = 1_000
    /// The maximum number of volatile consumers that a replica keeps for one topic.
    private static let copiesMax = 1 << 17
    /// The maximum number of topics in ``earlyCopies``.
    private static let earlyTopicsMax = 1 << 16

    /// The change of cluster time that counts as a step, in nanoseconds.
    private static let clockStepMin: UInt64 = 250_000_000

    private typealias Copy = (term: Term, consumers: ConsumerState)

    /// The consumers of each topic that this node leads and has taken over, indexed by slot.
    private var topics = TypedArray<GroupSlot, TopicConsumers?>()
    /// The volatile consumers that each topic's leader last reported, by slot.
    private var copies: [GroupSlot: Copy] = [:]
    /// The copies for topics that this node does not know yet.
    ///
    /// A leader sends them once, as soon as a restarted node connects. That node may not have
    /// replayed the meta log by then.
    private var earlyCopies: [GroupID: Copy] = [:]
    /// Cluster time minus monotonic time after the last step, in nanoseconds modulo 2^64.
    private var clockOffset: UInt64 = 0
    private var check = DeliveryCheck()
    private let lagMeter: LagMeter

    /// Creates the service on top of the lower layers.
    package init(
        _ shard: ShardContext,
        _ storage: Storage,
        _ transport: Transport,
        _ replicas: Replicas,
        _ cluster: Cluster,
        _ broker: Broker
    ) {
        context = DeliveryContext(
            DeliveryDependencies(
                shard: shard,
                storage: storage,
                transport: transport,
                replicas: replicas,
                cluster: cluster,
                broker: broker
            )
        )
        groups = replicas.groups
        consumerLog = broker.consumerLog
        scheduler = context.scheduler
        directGets = DirectGets(context)
        lagMeter = LagMeter(context)
        broker.connect(to: self)
        broker.jobs.taskRunner.claim = { [unowned self] in self[$1]?.claim(on: $0) ?? .heldInOrder }
        broker.jobs.dependencies.hasWorker = { [unowned self] in self[$1]?.hasWorker(for: $0) }
        broker.jobs.dependencies.attempts = { [unowned self] in self[$1]?.attempts(of: $0) ?? 0 }
        cluster.reports.troubles.findUnmatched = { [unowned self] in
            self[$0].flatMap(UnmatchedJobs.find)
        }
    }

    /// The way to NATS clients, which the frontend connects to.
    package var output: ClientOutput { context.output }

    /// The consumers of a topic, or `nil` unless this node leads it and has taken them over.
    package subscript(slot: GroupSlot) -> TopicConsumers? {
        topics[slot].flatMap { $0.isTakingOver ? nil : $0 }
    }

    /// Lets the takeover of a topic go before those of others, because a request waits for it.
    package func hurry(_ slot: GroupSlot) { topics[slot]?.takeover?.isAwaited = true }

    // MARK: - Group events

    /// Takes over the consumers of a topic, if this node has become ready to.
    package func endTurn(of slot: GroupSlot) {
        let group = groups[slot]
        guard group.isLeader else { return }
        defer {
            topics[slot]?.followDeadlines()
            topics[slot]?.followExpiry()
        }
        if let topic = topics[slot] { return topic.followPolicy() }
        guard group.electedAt != nil, group.id != .meta, group.isTermCommitted,
            !group.configuration.isRestoring, !group.awaitsReopening,
            let logged = consumerLog.consumers(slot),
            consumerLog.isSettled(slot),
            // The logged deadlines are in cluster time.
            logged.count == 0 || context.shard.clock.isReady(electedAt: group.electedAt)
        else { return }
        let copied = copies.removeValue(forKey: slot)?.consumers ?? ConsumerState()
        let topic = TopicConsumers(context, slot, logged: logged, copied: copied)
        topics[slot] = topic
        topic.takeover?.begin()
    }

    /// Follows a change of a topic's settings.
    package func didUpdate(_ slot: GroupSlot) {
        guard let topic = topics[slot] else { return }
        guard topic.isStandby != groups[slot].configuration.isInert else {
            topic.followDeadlines()
            return topic.followPolicy()
        }
        // A closed topic logs its acknowledgements. A promoted one takes over the origin's consumers,
        // before its retention applies.
        if !topic.isStandby { topic.handOver() }
        stopLeading(slot)
        groups.markDirty(slot)
    }

    package func isWanted(
        _ sequence: Sequence,
        subject: UnsafeRawBufferPointer?,
        _ slot: GroupSlot
    ) -> Bool {
        topics[slot]?.reaper?.isWanted(sequence, subject: subject) ?? true
    }

    package func hasFullQueue(
        for subject: UnsafeRawBufferPointer?,
        isWill: Bool,
        _ slot: GroupSlot
    ) -> Bool {
        guard let subject, let queues = self[slot]?.queues else { return false }
        return queues.refuses(subject, isWill: isWill)
    }

    package func didProposeMessages(in slot: GroupSlot) { topics[slot]?.didProposeMessages() }

    package func didApply(_ chunk: Chunk, in slot: GroupSlot) {
        if chunk.header.isErasing { context.cache.drop(groups[slot].id) }
        topics[slot]?.didApply(chunk)
        if chunk.header.kind == .messages { topics[slot]?.followDeadlines() }
    }

    package func didCommit(in slot: GroupSlot) { topics[slot]?.didCommit() }

    /// Logs all changes of a topic's consumers, because its leadership is about to move.
    package func willHandOver(_ slot: GroupSlot) { topics[slot]?.handOver() }

    /// Drops a topic's consumers, because this node no longer leads it.
    package func stopLeading(_ slot: GroupSlot) {
        guard let topic = topics[slot] else { return }
        topics[slot] = nil
        topic.expirer?.close()
        context.cache.drop(groups[slot].id)
        // This node may be elected again before another leader sends its copies.
        if topic.isTakingOver, let copied = topic.takeover?.copied {
            copies[slot] = (.zero, copied)
            _ = topic.close()
            return
        }
        for records in topic.close() { Self.apply(records, term: .zero, to: &copies[slot]) }
    }

    /// Stops trusting that the workers on a node are connected, because a link to it has ended.
    package func linkEnded(_ node: NodeID) {
        for topic in topics {
            guard let queue = topic?[JobQueue.consumerName] else { continue }
            QueueWorkers.lose(node, queue.dispatcher)
        }
    }

    /// Continues the background work of a topic.
    package func sweep(_ slot: GroupSlot) {
        if let topic = topics[slot] {
            topic.followExpiry()
            topic.expiry?.sweep()
            return topic.sweep()
        }
        endTurn(of: slot)
        if topics[slot] == nil, slot != .meta, groups[slot].isLeader {
            groups.requestSweep(of: slot)
        }
    }

    /// Clears the state of a slot that now holds another group, or none.
    package func reset(_ slot: GroupSlot) {
        topics.store(nil, at: slot)
        copies[slot] = earlyCopies.removeValue(forKey: groups[slot].id)
    }

    /// Applies a leader's changes to the copies of its volatile consumers.
    package func receive(_ frame: ConsumerCopies) {
        if earlyCopies.count >= Self.earlyTopicsMax {
            // A checkpoint of the metadata can skip a topic's whole life.
            earlyCopies = earlyCopies.filter { $0.key.rawValue > groups.meta.visible.rawValue }
        }
        if let slot = groups.slotOfGroup[frame.group] {
            if topics[slot] == nil { Self.apply(frame, to: &copies[slot]) }
        } else if frame.group.rawValue > groups.meta.applied.rawValue,
            earlyCopies.count < Self.earlyTopicsMax || earlyCopies[frame.group] != nil
        {
            // A group's ID is the index of the meta entry that creates it, which is still to come.
            Self.apply(frame, to: &earlyCopies[frame.group])
        }
    }

    private static func apply(_ frame: ConsumerCopies, to copy: inout Copy?) {
        guard frame.term >= copy?.term ?? .zero else { return }
        if frame.replacesAll { copy = nil }
        apply(frame.records, term: frame.term, to: &copy)
    }

    private static func apply(_ records: [UInt8], term: Term, to copy: inout Copy?) {
        var consumers = copy.take()?.consumers ?? ConsumerState()
        // Without a copy, an ordered client misses heartbeats and then creates a new consumer.
        guard (try? records.withUnsafeBytes({ try consumers.apply($0) })) != nil,
            consumers.count <= copiesMax
        else { return }
        copy = (term, consumers)
    }

    // MARK: - Turns

    /// Wakes the consumers whose timers are due, or whose subscribers have changed.
    package func beginTurn() {
        if let outlet = context.output.outlet {
            let changes = outlet.takeInterestChanges()
            if changes?.isEmpty != true, !context.pushTargets.isEmpty {
                context.pushTargets.interestChanged(in: changes)
            }
        }
        followClock()
        scheduler.beginTurn()
    }

    private func followClock() {
        let offset = context.shard.clock.estimate.rawValue &- context.shard.now.nanoseconds
        guard Int64(bitPattern: offset &- clockOffset).magnitude > Self.clockStepMin else { return }
        clockOffset = offset
        for case let topic? in topics {
            topic.clockDidStep()
            if let expirer = topic.expirer { scheduler.wake(expirer) }
        }
    }

    /// Whether ``run()`` has work in this turn.
    package var hasWork: Bool { scheduler.hasWork }

    /// Delivers messages, and writes the state entries that are due.
    package func run() { scheduler.runRoutines() }

    /// Renews the budget for the next turn.
    package func endTurn() {
        scheduler.endTurn()
        if context.shard.limits.checksConsistency { check.endTurn(context, topics) }
    }

    /// The time at which a consumer next has work.
    package var nextDeadline: Instant { scheduler.nextDeadline }

    /// Continues the deliveries that waited for a full connection.
    package func connectionBecameWritable() { scheduler.wakeCongested() }

    // MARK: - Metrics

    /// The number of times that any consumer has run, which idle ones must not raise.
    package var runCount: UInt64 { context.counters.runs }

    /// An estimate of the memory that all consumers use, in bytes.
    package var memoryBytes: Int { context.memory.used }

    /// The MQTT sessions that take much of the space that is left, in the topics that this node leads.
    package func largeQueues() -> [LargeQueue] {
        topics.flatMap { topic -> [LargeQueue] in
            guard let topic, !topic.isStandby, !topic.isTakingOver else { return [] }
            return topic.queues?.largest() ?? []
        }
    }

    /// The use of `consumer_memory`.
    package var budgetUse: BudgetUse {
        BudgetUse(
            .consumerMemory,
            used: memoryBytes,
            limit: context.shard.configuration.memory.consumers,
            isExhausted: memoryBytes >= context.memory.limit
        )
    }

    package var metrics: [Metric] {
        let counters = context.counters
        return [
            .gauge(
                "wiber_consumers",
                "Consumers of the topics that this node leads.",
                topics.reduce(0) { $0 + ($1?.count ?? 0) }
            ),
            .counter(
                "wiber_consumer_deliveries_total",
                "Messages delivered by consumers, including redeliveries.",
                counters.deliveries
            ),
            .counter(
                "wiber_consumer_redeliveries_total",
                "Messages that consumers delivered again.",
                counters.redeliveries
            ),
            .counter(
                "wiber_consumer_acks_total",
                "Acknowledgements of any kind received by consumers.",
                counters.acknowledgements
            ),
            .counter(
                "wiber_consumer_exhausted_total",
                "Messages that reached max_deliver without an acknowledgement.",
                counters.exhausted
            ),
            .counter(
                "wiber_consumer_dropped_total",
                "Queued messages that MQTT sessions dropped, because they reached max_queued_bytes.",
                counters.dropped
            ),
            .counter(
                "wiber_consumer_checkpoints_total",
                "Checkpoints of consumer state written by this node.",
                counters.checkpoints
            ),
            .gauge(
                "wiber_consumer_cache_bytes",
                "Memory for messages that consumers and direct gets have read from disk, in bytes.",
                context.cache.byteCount
            ),
        ] + filterMetrics + deadLetterMetrics + directGets.metrics + labelledMetrics
    }

    private var filterMetrics: [Metric] {
        [
            .gauge(
                "wiber_consumer_index_bytes",
                "Memory for the indexes in which filtered consumers find their messages, in bytes.",
                context.rangeIndexes.byteCount
            ),
            .counter(
                "wiber_consumer_scanned_bytes_total",
                "Bytes of the log that were read to build the indexes for filtered consumers.",
                context.counters.scannedBytes
            ),
            .counter(
                "wiber_consumer_backlog_shrinks_total",
                "Times that a filtered consumer's list of unread messages was cut to save memory.",
                context.backlogs.shrinkCount
            ),
            .counter(
                "wiber_consumer_backlog_searches_total",
                "Searches that refilled or recounted a list of unread messages after it was cut.",
                context.counters.reviews
            ),
        ]
    }

    private var deadLetterMetrics: [Metric] {
        [
            .counter(
                "wiber_dead_letters_total",
                "Dead messages that were copied to their dead-letter topic.",
                context.counters.deadLetters
            ),
            .counter(
                "wiber_dead_letter_failures_total",
                "Attempts to copy a dead message that failed, and will be repeated.",
                context.counters.deadLetterFailures
            ),
            .counter(
                "wiber_dead_letters_lost_total",
                "Dead messages that their topic deleted before a copy was confirmed.",
                context.counters.deadLettersLost
            ),
            .gauge(
                "wiber_dead_letters_waiting",
                "Dead messages that wait for their dead-letter topic.",
                topics.reduce(0) { $0 + ($1?.deadCount ?? 0) }
            ),
        ]
    }

    /// Updates the lags that ``metrics`` reports, which can start disk reads.
    package func measureLags() { lagMeter.measure(labelledConsumers) }

    /// The logged consumers that get series of their own.
    private var labelledConsumers: [ConsumerRunner] {
        var consumers: [ConsumerRunner] = []
        for case let topic? in topics where topic.count > 0 {
            guard consumers.count < Self.labelledConsumersMax else { break }
            let logged = topic.sorted.lazy.filter { !$0.isVolatile }
            consumers += logged.prefix(Self.labelledConsumersMax - consumers.count)
        }
        return consumers
    }

    /// The backlog, the lag and the outcomes of each of those consumers, and the attempts of queues.
    private var labelledMetrics: [Metric] {
        var (pending, ackPending, lags, ended) = ([Metric](), [Metric](), [Metric](), [Metric]())
        var queues = QueueMetrics()
        for consumer in labelledConsumers {
            let topic = groups[consumer.topic.slot].qualifiedName
            let name = consumer.definition.configuration.name.text
            let labels = topic.metricLabels + [("consumer", name)]
            let unread = Metric.gauge(
                "wiber_consumer_pending",
                "Matching messages that the consumer has not delivered yet.",
                consumer.pendingCount
            )
            let open = Metric.gauge(
                "wiber_consumer_ack_pending",
                "Messages that the consumer has delivered and that are not acknowledged.",
                consumer.progress.unackedCount
            )
            pending.append(unread.labelled(labels))
            ackPending.append(open.labelled(labels))
            ended += consumer.outcomes().metrics(labels)
            queues.add(consumer, of: topic)
            guard let seconds = lagMeter.lag(of: consumer) else { continue }
            let lag = Metric.gauge(
                "wiber_consumer_lag_seconds",
                "Age of the consumer's oldest undelivered or unacknowledged message; 0 if there is none.",
                seconds
            )
            lags.append(lag.labelled(labels))
        }
        return pending + ackPending + lags + ended + queues.all
    }
}

extension MessageOutcomes {
    fileprivate func metrics(_ labels: [(String, String)]) -> [Metric] {
        let counts = [
            ("acknowledged", acknowledged), ("terminated", terminated), ("given_up", givenUp),
            ("deleted", deleted),
        ]
        return counts.map { outcome, count in
            Metric.counter(
                "wiber_consumer_messages_total",
                "Messages of the consumer that have ended, by their outcome.",
                count
            ).labelled(labels + [("outcome", outcome)])
        }
    }
}
