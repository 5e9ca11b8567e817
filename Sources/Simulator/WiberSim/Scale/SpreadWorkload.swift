import WiberBase
import WiberShardContext

/// The idle topics of the scenario `spread`, and an operator who chooses the leaders of some.
final class SpreadWorkload {
    private static let topicCount = 18
    /// The operator transfers only the first topics, so that the others can even out the load.
    private static let chosenCount = 5

    /// The nodes that each topic's last successful transfer, or a later one, may have recorded.
    private var choices: [String: Set<NodeID?>] = [:]
    /// The choices whose outcome is unknown, which may take effect after any later one.
    private var unknown: [String: Set<NodeID?>] = [:]

    static func topics(replicas: Int) -> [TopicConfiguration] {
        (0..<topicCount).map { TopicConfiguration(name: ByteString("t\($0)"), replicas: replicas) }
    }

    init(in world: World) { world.after(3_000_000_000) { [self] in transfer($0) } }

    private func transfer(_ world: World) {
        guard world.now < FaultPlan.end - 10_000_000_000 else { return }
        let topic = "t\(world.random.index(below: Self.chosenCount))"
        let node = world.machines[world.random.index(below: world.machines.count)]
        let machineIndex = world.random.index(below: world.machines.count)
        // A cluster records no choice before it has reached the level of this release.
        let isRecorded = world.checker.level >= .release05
        world.ask(machineIndex, .transfer(topic: topic, node: node.name)) { [self] world, outcome in
            if outcome.isDone, isRecorded {
                choices[topic] = [node.id]
            } else if outcome.isDone || outcome.isLate {
                unknown[topic, default: []].insert(node.id)
            }
            world.after(world.random.draw(500_000_000...3_000_000_000)) { [self] in transfer($0) }
        }
    }

    func finish(_ world: World) {
        var possible = choices
        for (topic, nodes) in unknown { possible[topic, default: [nil]].formUnion(nodes) }
        world.checker.spread.checkRest(choices: possible, world)
    }
}
