import WiberBase
import WiberMeta
import WiberNode
import WiberShardContext

/// Topics that are deleted when idle, and a client that uses them around their deadline.
extension World {
    /// Creates a topic with an idle timeout, and publishes to it a few times at intervals near that
    /// timeout.
    func useIdleTopic(_ fault: Fault, _ machineIndex: Int, _ random: inout RandomSource) {
        let idle = random.draw(500_000_000...2_000_000_000)
        let replicas = random.chance(perMille: 500) ? 1 : min(3, machines.count)
        var topic = TopicConfiguration(name: "visited-\(fault.number)", replicas: replicas)
        topic.deleteAfterIdle = idle
        handle(machineIndex, .admin(UInt64(fault.number) + 6 << 32, .createTopic(topic)))
        let client = SimClient(name: "v\(fault.number)", seed: random.next())
        client.isIdle = true
        clients.append(client)
        var time: UInt64 = 0
        for _ in 0..<random.draw(1...4) {
            time += random.draw(idle / 2...idle * 2)
            let node = random.index(below: machines.count)
            after(time) { world in
                guard !world.areFaultsOver else { return }
                if client.link == nil { client.connect(world, to: node) }
                guard client.link != nil else { return }
                let publish = client.newPublish(topic.name.text, world)
                publish.sentAt = world.now
                client.publish(publish, world)
            }
        }
    }
}

extension SafetyChecker {
    /// Checks that a topic that was deleted as idle had not acknowledged a message recently.
    func expired(_ record: TopicRecord, _ world: World) {
        ended.insert(record.group)
        // Leave a margin of 10 %, because clocks run up to 2 % fast.
        let idle = (record.configuration.deleteAfterIdle ?? 0) / 10 * 9
        let use = world.now - min(world.now, idle)
        let problem = world.history.ended(record.configuration.name.text, unusedSince: use)
        require(problem == nil, "use", problem ?? "")
    }
}
