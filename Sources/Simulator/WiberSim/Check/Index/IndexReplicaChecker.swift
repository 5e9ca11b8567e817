import WiberBase
import WiberLog
import WiberNode
import WiberShardContext

/// Checks the deleted messages, the erasures, the memory and the starts of each node in the
/// scenario `index` (docs/design/write-ahead-log.md#local-checkpoints,
/// docs/design/subject-index.md#index-memory).
final class IndexReplicaChecker {
    /// A replica since its last start or snapshot.
    private struct Replica: Hashable {
        let topic: IndexedTopic
        let machine: Int
        let epoch: Int
        let installs: Int
    }

    /// The number of the event store's segments that a start may read to recover that topic.
    private static let startSegmentsMax = 10

    private let topics: [IndexChecker]
    /// The replicas whose deleted messages have been compared with the log.
    private var compared: Set<Replica> = []
    /// The number of erasures for which each replica's disk has been searched.
    private var searched: [Replica: Int] = [:]

    init(_ topics: [IndexChecker]) { self.topics = topics }

    /// Checks each replica soon after a start or an erasure, because merges and relocations would
    /// later hide most errors.
    func watch(_ world: World) {
        world.checker.now = world.now
        for topic in topics {
            for machine in world.machines { check(topic, on: machine, world) }
        }
        world.after(200_000_000) { [self] in watch($0) }
    }

    private func check(_ topic: IndexChecker, on machine: Machine, _ world: World) {
        guard let inspector = machine.core?.inspector,
            inspector.view(of: topic.name)?.applied == topic.ledger.index
        else { return }
        let replica = Replica(
            topic: topic.topic,
            machine: machine.index,
            epoch: machine.epoch,
            installs: machine.installs
        )
        if inspector.erasures == 0, searched[replica] ?? 0 < topic.record.erased.count {
            searched[replica] = topic.record.erased.count
            world.statistics.index.erasureSearches += 1
            world.checkErasures(of: topic.name, on: [machine])
        }
        guard compared.insert(replica).inserted else { return }
        let messages = topic.ledger.messages
        let wrong = (1..<messages.end).first {
            inspector.isRemoved(topic.name, Sequence($0)) == messages[$0].isLive
        }
        world.checker.require(
            wrong == nil,
            "removed",
            "\(machine.name) and a replay of \(topic.name) disagree on whether message"
                + " \(wrong ?? 0) is deleted"
        )
    }

    /// Checks the memory of a cluster at rest, and then the start of one node.
    func finish(_ world: World) {
        world.awaitNone("index memory") {
            world.machines.lazy.compactMap { self.excess(on: $0, world) }.first
        }
        let name = IndexedTopic.events.rawValue
        guard world.checker.violation == nil, let leader = world.leader(of: name) else { return }
        let disk = world.machines[leader].disk
        var bytes = 0
        // The first start finds and replaces a checkpoint that a fault has damaged.
        for _ in 0..<2 {
            world.kill(leader)
            disk.bytesRead = [:]
            world.start(leader)
            bytes = (disk.bytesRead.take() ?? [:])
                .filter { $0.key.contains("-\(name)/") && $0.key.hasSuffix(".seg") }
                .values.reduce(0, +)
            world.run(until: world.now + 2_000_000_000)
        }
        world.statistics.index.startBytes = bytes
        world.checker.require(
            bytes <= Self.startSegmentsMax * world.settings.log.segmentSize,
            "start",
            "\(world.machines[leader].name) reads \(bytes) bytes of segments to recover \(name)"
        )
    }

    private func excess(on machine: Machine, _ world: World) -> String? {
        guard let inspector = machine.core?.inspector else { return nil }
        if inspector.subjectBytes > world.settings.memory.subjects {
            return "\(machine.name) uses \(inspector.subjectBytes) bytes of subject_memory"
        }
        // Beside a topic that fills the budget, the other one may use half as much
        // (docs/design/consumers.md#shrinking-backlogs).
        let limit = world.settings.memory.consumers
        guard inspector.consumerBytes > limit + limit / 2 else { return nil }
        return "\(machine.name) uses \(inspector.consumerBytes) bytes of consumer_memory"
    }
}
