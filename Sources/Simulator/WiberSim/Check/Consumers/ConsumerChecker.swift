import WiberBase
import WiberConsumer
import WiberNode

/// Replays the state entries of each topic from entry 1, and checks the consumers against them
/// (docs/design/consumers.md#consumer-state, docs/design/consumers.md#consumer-acknowledgements).
final class ConsumerChecker {
    /// The result of a topic's committed entries.
    private final class Topic {
        var messages = MessageLedger()
        var state = ConsumerState()
        var stateFrom = LogIndex.zero
        /// The state entries from `stateFrom` on, each with the entry that follows it.
        var entries: [Chunk] = []
        /// The last entry that has changed the state.
        var lastStateIndex = LogIndex.zero
        /// For each machine, its epoch and the last state entry when its state was last compared.
        var compared: [Int: (epoch: Int, index: LogIndex)] = [:]
        var plans: [PlannedConsumer] = []
        var consumers: [String: LoggedConsumer] = [:]
    }

    let deadLetters = DeadLetterChecker()
    var deadlines = DeadlineChecker()
    /// The topics of the scenario `consumers`, by name.
    private var topics: [String: Topic] = [:]
    /// The descriptions of the requests that were refused, and of those that are committed.
    private var labels = (refused: Set<String>(), committed: Set<String>())
    /// The true time at which the last state entry was committed.
    private(set) var lastEntryAt: UInt64 = 0

    /// Announces a durable consumer, before any client asks for it.
    func add(_ plan: PlannedConsumer) { topic(plan.topic).plans.append(plan) }

    func messages(of name: String) -> MessageLedger { topic(name).messages }

    func state(of name: String) -> ConsumerState { topic(name).state }

    func consumer(_ plan: PlannedConsumer) -> LoggedConsumer? {
        topic(plan.topic).consumers[plan.name]
    }

    /// The number of messages that a consumer must finish now; 0 if it does not exist.
    func remaining(of plan: PlannedConsumer, _ world: World) -> Int {
        guard let consumer = consumer(plan) else { return 0 }
        return consumer.remaining(
            messages(of: plan.topic),
            postponed: postponed(in: consumer, world)
        )
    }

    /// The messages whose nak's delay has grown, because a clock was set back while the topic had no
    /// leader (docs/design/consumers.md#deadlines-and-reservations).
    private func postponed(in consumer: LoggedConsumer, _ world: World) -> [UInt64] {
        guard deadlines.clockSpread > PlannedConsumer.waitMax,
            let time = world.machines.compactMap({ $0.core?.inspector.clocks.1.rawValue }).max()
        else { return [] }
        let progress = consumer.stored.progress
        let retries = progress.retries(from: .zero, limit: .max)
        return (progress.timers + retries.compactMap { progress.timer(of: $0.sequence) }).filter {
            $0.wait == .delay && $0.dueAt.rawValue > time + 2 * PlannedConsumer.waitMax
        }.map(\.sequence.rawValue)
    }

    /// Returns the checks of work-queue and interest retention, for the present committed log.
    func removalChecker(_ world: World) -> RemovalChecker {
        let topic = topic(RemovalChecker.topic)
        return RemovalChecker(
            policy: world.settings.keysPolicy,
            messages: topic.messages,
            state: topic.state,
            plans: topic.plans,
            planned: topic.consumers
        )
    }

    private func topic(_ name: String) -> Topic {
        if let topic = topics[name] { return topic }
        let topic = Topic()
        topics[name] = topic
        return topic
    }

    // MARK: The log

    /// Checks an entry of a topic, when the first node applies it.
    func committed(_ chunk: Chunk, _ view: GroupView, _ world: World) {
        let scenario: Scenario = world.settings.scenario
        guard scenario.hasConsumers || scenario == .jobs || scenario == .workflows else { return }
        let topic = topic(view.name)
        if chunk.id.term > topic.messages.lastEntry.term {
            for consumer in topic.plans.compactMap({ topic.consumers[$0.name] }) {
                consumer.beginTerm(at: world.now)
            }
        }
        topic.messages.apply(chunk)
        if view.name == RemovalChecker.topic { removalChecker(world).checkRemovals(world) }
        if chunk.header.kind == .trim, chunk.header.removalCount == 0, topic.stateFrom > .zero {
            let trimmed = chunk.bytes.withUnsafeBytes { bytes in
                var reader = ByteReader(bytes, at: ChunkHeader.size)
                return (try? reader.identifier(LogIndex.self)) ?? .zero
            }
            world.checker.require(
                trimmed <= topic.stateFrom,
                "consumer state",
                "\(view.name) is trimmed to \(trimmed), but its consumers need \(topic.stateFrom)"
            )
        }
        followPositions(of: topic, to: chunk)
        guard chunk.header.kind == .state else { return }
        (lastEntryAt, topic.lastStateIndex) = (world.now, chunk.header.index)
        guard let entry = try? StateEntry.apply(chunk, to: &topic.state) else {
            return world.checker.require(false, "consumer state", "\(chunk.id) is invalid")
        }
        topic.entries.append(chunk)
        let facts = [
            ("topic", view.name), ("entry", "\(chunk.id)"), ("from", "\(entry.stateFrom)"),
        ]
        world.trace.record("consumer state", node: "", facts, world.now)
        if entry.stateFrom != topic.stateFrom { replay(topic, from: entry.stateFrom, view, world) }
        for plan in topic.plans { advance(plan, topic, world) }
        if view.name == RemovalChecker.topic { removalChecker(world).checkState(world) }
    }

    /// Confirms the position of a copy, which counts only once its messages follow
    /// (docs/design/copies.md#logged-positions).
    private func followPositions(of topic: Topic, to chunk: Chunk) {
        let before = topic.state.positions.restated
        topic.state.positions.follow(chunk.id)
        if topic.state.positions.restated != before { topic.lastStateIndex = chunk.header.index }
        if chunk.header.kind != .state, topic.entries.last?.header.kind == .state {
            topic.entries.append(chunk)
        }
    }

    /// Checks that the entries from a new `stateFrom` on yield the entire state.
    private func replay(_ topic: Topic, from start: LogIndex, _ view: GroupView, _ world: World) {
        if topic.stateFrom > .zero, start > .zero { world.statistics.checkpoints += 1 }
        topic.stateFrom = start
        topic.entries.removeAll { $0.header.index < start }
        var state = ConsumerState()
        for chunk in topic.entries {
            state.positions.follow(chunk.id)
            if chunk.header.kind == .state { _ = try? StateEntry.apply(chunk, to: &state) }
        }
        // Two checkpoints are also equal if both omit the retries.
        let retryCounts = [state, topic.state].map { $0.all.map(\.progress.retryingCount) }
        world.checker.require(
            state.checkpoint == topic.state.checkpoint && retryCounts[0] == retryCounts[1],
            "consumer state",
            "a replay of \(view.name) from \(start) to \(topic.lastStateIndex) differs from one from 1"
        )
    }

    private func advance(_ plan: PlannedConsumer, _ topic: Topic, _ world: World) {
        guard let stored = topic.state[plan.configuration.name] else {
            return world.checker.require(
                topic.consumers.removeValue(forKey: plan.name) == nil || plan.mayBeDeleted,
                "consumer state",
                "\(plan.name) of \(plan.topic) is gone, but no client has deleted it"
            )
        }
        let old = topic.consumers[plan.name]?.stored
        let before = old?.definition.id == stored.definition.id ? old?.progress : nil
        deadLetters.advance(plan, from: before, to: stored.progress, topic.messages, world)
        if before == nil {
            topic.consumers[plan.name] = LoggedConsumer(stored, plan, topic.messages)
        }
        topic.consumers[plan.name]?.advance(to: stored, topic.messages, world.checker)
        topic.consumers[plan.name]?.checkTurns(topic.messages, world)
        let isLimited = world.settings.keysPolicy == .limits || plan.topic != RemovalChecker.topic
        topic.consumers[plan.name]?.checkOutcomes(
            isLimited: isLimited,
            topic.messages,
            world.checker
        )
        let label = stored.definition.configuration.description.text
        if labels.committed.insert(label).inserted { checkRefusal(label, world) }
    }

    /// Checks the state of each replica that has applied all state entries.
    func checkReplicas(_ world: World) {
        for (name, topic) in topics.sorted(by: { $0.key < $1.key })
        where !topic.plans.isEmpty || PlannedQueue(rawValue: name) != nil {
            var expected: [[UInt8]]?
            for machine in world.machines {
                // During a turn, a node may have applied entries that the checker has not seen.
                guard
                    topic.compared[machine.index] ?? (0, .zero) != (
                        machine.epoch, topic.lastStateIndex
                    ),
                    let inspector = machine.core?.inspector, let view = inspector.view(of: name),
                    (topic.lastStateIndex...topic.messages.lastEntry.index).contains(view.applied),
                    let state = inspector.loggedConsumers(of: view.id)
                else { continue }
                topic.compared[machine.index] = (machine.epoch, topic.lastStateIndex)
                expected = expected ?? topic.state.checkpoint
                world.checker.require(
                    state.checkpoint == expected,
                    "consumer state",
                    "\(machine.name) has other consumers of \(name) at \(view.applied) than a replay"
                        + " from entry 1: \(state.count) instead of \(topic.state.count), or other progress"
                )
            }
        }
    }

    /// Checks the timers of each leader that has not been replaced.
    func checkDeadlines(_ world: World) {
        for machine in world.machines { deadlines.measure(machine, world) }
        for (name, topic) in topics.sorted(by: { $0.key < $1.key }) where !topic.plans.isEmpty {
            for machine in world.machines {
                guard let inspector = machine.core?.inspector, let view = inspector.view(of: name),
                    view.term == topic.messages.lastEntry.term,
                    inspector.runningConsumerCount(of: view.id) != nil
                else { continue }
                for plan in topic.plans {
                    guard let consumer = topic.consumers[plan.name] else { continue }
                    deadlines.check(consumer.stored, plan, of: view, on: inspector, world)
                }
            }
        }
    }

    // MARK: Clients

    /// Checks a delivered message, and returns the numbers of its ack subject if it passes.
    func received(
        _ message: NATSSession.Message,
        from plan: PlannedConsumer,
        _ world: World
    ) -> Delivery? {
        world.statistics.deliveries += 1
        let delivery = plan.delivery(of: message)
        let text = delivery.flatMap {
            world.history.topics[plan.topic]?.texts[$0.sequence.rawValue]
        }
        let most = plan.configuration.deliveriesMax
        guard let delivery, text == message.payload,
            plan.subjects.possible.contains(SubjectSet(subject: message.subject.utf8)),
            most == 0 || delivery.count <= most
        else {
            world.checker.require(
                false,
                "committed deliveries",
                "\(message.reply ?? plan.name) on \(message.subject) is not a committed message"
                    + " that the consumer may deliver"
            )
            return nil
        }
        return delivery
    }

    /// Records that the request with this description was refused.
    func refused(_ label: String, _ world: World) {
        labels.refused.insert(label)
        checkRefusal(label, world)
    }

    private func checkRefusal(_ label: String, _ world: World) {
        world.checker.require(
            !labels.refused.contains(label) || !labels.committed.contains(label),
            "refused consumer commands",
            "the request \(label) was refused, but its settings are committed"
        )
    }
}
