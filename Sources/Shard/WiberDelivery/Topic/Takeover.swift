import WiberBase
import WiberBroker
import WiberCluster
import WiberConsumer
import WiberReplica
import WiberShardContext

/// Takes over the consumers of a topic for its new leader, a few at a time
/// (docs/design/elections.md#paced-failover).
///
/// No consumer runs before all of them exist, because a state entry or a removal must consider all.
/// Publishes do not wait meanwhile.
final class Takeover: Routine {
    private let context: DeliveryContext
    private let slot: GroupSlot
    private unowned let topic: TopicConsumers
    private let origin: Dispatcher.Origin
    /// The volatile consumers, as the last leader has reported them.
    let copied: ConsumerState

    private var loggedIDs: ArraySlice<UInt64>
    private var copiedIDs: ArraySlice<UInt64>
    private var volatile: [ConsumerRunner] = []
    /// The consumers that have yet to start, once all exist.
    private var unstarted: ArraySlice<ConsumerRunner> = []
    private var announcer: ElectionAnnouncer?
    /// Whether some consumers do not exist yet.
    private(set) var isInserting = true
    /// Whether a request waits for the takeover, which then goes before those of other topics.
    var isAwaited = false

    init(_ topic: TopicConsumers, logged: ConsumerState, copied: ConsumerState) {
        context = topic.context
        slot = topic.slot
        self.topic = topic
        self.copied = copied
        loggedIDs = topic.isStandby ? [] : logged.ids[...]
        copiedIDs = copied.ids[...]
        let last = context.lower.broker.consumerLog.lastEntry(slot)
        origin = last?.isHandover(at: context.shard.clock.estimate) == true ? .handover : .failover
        super.init()
        owner = topic.account
    }

    /// The number of consumers in one step, which is 32 with the usual budget.
    private var stepSize: Int {
        if Mutant.takeoverInOneTurn.isOn { return .max }
        return max(1, context.shard.work.budget >> 18)
    }

    /// Takes the first step at once, which is the only one for most topics.
    func begin() {
        context.shard.work.charge(.consumer, count: step())
        scheduleNextStep()
    }

    override func run() {
        let wasInserting = isInserting
        context.scheduler.charge(bytes: step() * GroupCost.consumer.rawValue)
        // Requests may be waiting for the consumers.
        if wasInserting, !isInserting { context.lower.replicas.groups.markDirty(slot) }
        scheduleNextStep()
    }

    private func scheduleNextStep() {
        guard isInserting || !unstarted.isEmpty else {
            // An idle topic has no further commit that would start the checkpoint.
            if context.lower.broker.consumerLog.awaitsCheckpoint(topic.slot) { topic.didCommit() }
            return topic.endTakeover()
        }
        if logged == nil {
            context.scheduler.wake(self, by: context.shard.now + .milliseconds(50))
        } else if isAwaited, isInserting {
            context.scheduler.wake(self)
        } else {
            context.scheduler.requeue(self)
        }
    }

    /// The log's present consumers, which have seen all deletions since the takeover began.
    private var logged: ConsumerState? { context.lower.broker.consumerLog.consumers(slot) }

    /// Returns the number of consumers that the step has inserted or started.
    private func step() -> Int {
        let inserted = isInserting ? insertNext() : 0
        guard !isInserting else { return inserted }
        let started = unstarted.prefix(stepSize)
        unstarted = unstarted.dropFirst(started.count)
        for consumer in started where !consumer.isCancelled {
            context.scheduler.wake(consumer)
            guard !consumer.isVolatile else { continue }
            announcer?.announce(consumer: consumer.definition.configuration.name)
        }
        return max(inserted, started.count)
    }

    private func insertNext() -> Int {
        guard let logged else { return 0 }
        var count = 0
        while count < stepSize, let id = loggedIDs.popFirst() {
            count += 1
            if let stored = logged.consumer(withID: id) { topic.inherit(stored, origin: origin) }
        }
        while count < stepSize, let id = copiedIDs.popFirst() {
            count += 1
            guard let stored = copied.consumer(withID: id),
                topic[stored.definition.configuration.name] == nil
            else { continue }
            volatile.append(topic.inherit(stored, origin: .copy))
        }
        if loggedIDs.isEmpty, copiedIDs.isEmpty { finishInserting() }
        return count
    }

    private func finishInserting() {
        isInserting = false
        for consumer in volatile { topic.noteDefinition(of: consumer) }
        volatile = []
        unstarted = topic.all[...]
        announcer = ElectionAnnouncer(context, slot)
        announcer?.announce()
        context.lower.cluster.reports.setConsumerCount(topic.count, slot)
        topic.followPolicy(isTakeover: true)
    }
}

/// Frees the ended consumers of a former leader, a few at a time.
final class Disposal: Routine {
    private static let stepSize = 64

    private let scheduler: Scheduler
    private var consumers: [ConsumerRunner]

    private init(_ consumers: [ConsumerRunner], _ scheduler: Scheduler) {
        self.consumers = consumers
        self.scheduler = scheduler
    }

    static func begin(_ consumers: [ConsumerRunner], _ scheduler: Scheduler) {
        if consumers.count > stepSize { scheduler.requeue(Disposal(consumers, scheduler)) }
    }

    override func run() {
        let count = min(Self.stepSize, consumers.count)
        consumers.removeLast(count)
        scheduler.charge(steps: 64 * count)
        if !consumers.isEmpty { scheduler.requeue(self) }
    }
}
