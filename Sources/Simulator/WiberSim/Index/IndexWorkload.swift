import WiberBase
import WiberNode
import WiberShardContext

/// The clients and the operator of the scenario `index`.
final class IndexWorkload {
    private let topics: [IndexChecker]
    private let replicas: IndexReplicaChecker
    private let clients: [IndexClient]
    private var readers: [BacklogReader] = []

    init(in world: World) {
        let topics = IndexedTopic.allCases.map { IndexChecker($0, in: world) }
        self.topics = topics
        world.checker.indexed = topics
        replicas = IndexReplicaChecker(topics)
        clients = (1...3).map { IndexClient(name: "i\($0)", topics, in: world) }
        replicas.watch(world)
        for client in clients { client.live(world) }
        for second in stride(from: UInt64(20), through: 36, by: 4) {
            world.at(second * 1_000_000_000, Self.countShrinks)
        }
        let admin = IndexOperator(topics, in: world)
        admin.live(world)
        for topic in topics {
            guard topic.topic == .versions else {
                addReaders(of: topic, world)
                continue
            }
            // No later publish or change can hide an excess that this change leaves.
            world.at(FaultPlan.end - 300_000_000) { admin.setLimit(1, of: topic, $0) }
        }
    }

    private func addReaders(of topic: IndexChecker, _ world: World) {
        let narrow = [
            KeyPattern(group: 0), KeyPattern(group: 1),
            KeyPattern(number: KeyPattern.crowded.number),
        ]
        for filter in [KeyPattern()] + (topic.topic == .events ? narrow : []) {
            let reader = BacklogReader(name: "b\(readers.count)", topic, filter: filter, in: world)
            readers.append(reader)
            // A consumer that is created late must search its backlog.
            world.after(world.random.draw(0...20_000_000_000)) { reader.live($0) }
        }
    }

    private static func countShrinks(_ world: World) {
        let core = world.leader(of: IndexedTopic.events.rawValue).flatMap {
            world.machines[$0].core
        }
        let metric = core?.metrics().first { $0.name == "wiber_consumer_backlog_shrinks_total" }
        if metric?.value ?? 0 > 0 { world.statistics.index.hasShrunkBacklog = true }
    }

    /// Checks a converged cluster: its limits, its answers, its consumers and its replicas.
    func finish(_ world: World) {
        guard world.checker.violation == nil else { return }
        world.awaitNone("subject limits") {
            topics.first { !isAtRest($0, world) }.map { "\($0.name) exceeds a limit or a rollup" }
        }
        for client in clients { client.finish(world) }
        let starts = readers.map(\.index)
        world.awaitNone("index liveness") {
            zip(readers, starts).first { !$0.hasCounted(since: $1) }
                .map { "\($0.0.name) reports no pending count" }
        }
        for reader in readers { reader.isDraining = true }
        // A consumer can take one message per round trip, so each delivery adds 20 ms to its time.
        let backlog = UInt64(readers.map(\.missing.count).max() ?? 0)
        world.awaitNone("consumer liveness", plus: backlog * 20_000_000) {
            readers.first { !$0.missing.isEmpty }
                .map { "\($0.name) does not deliver \($0.missing.prefix(8))" }
        }
        replicas.finish(world)
    }

    /// Whether a topic has deleted all that its limit per subject and its rollups ask for.
    private func isAtRest(_ topic: IndexChecker, _ world: World) -> Bool {
        guard let leader = world.leader(of: topic.name),
            let id = world.checker.id(named: topic.name),
            let settings = world.machines[leader].core?.inspector.openTopics[id]?.configuration
        else { return false }
        return world.history.isWithin(settings.retention.maxPerSubject, topic.name, hold: nil)
            && world.history.isRolledUp(topic.name)
    }
}

extension World {
    /// Runs until `problem` returns `nil`, and fails the check if that takes too long.
    func awaitNone(_ check: String, plus extra: UInt64 = 0, problem: () -> String?) {
        let isSolved = run(within: Simulation.recoveryTimeout + extra) { problem() == nil }
        checker.require(isSolved, check, problem() ?? "")
    }
}
