import WiberBase
import WiberMeta
import WiberNode

/// Topics that are deleted when idle, and a client that uses them around their deadline.
extension World {
    /// Creates a topic with an idle timeout, and publishes to it a few times at intervals near that
    /// timeout.
    func visit(_ fault: Fault, _ place: Int, _ random: inout RandomSource) {
        let idle = random.draw(500_000_000...2_000_000_000)
        let replicas = random.chance(perMille: 500) ? 1 : min(3, machines.count)
        var topic = TopicConfiguration(name: "visited-\(fault.number)", replicas: replicas)
        topic.deleteAfterIdle = idle
        handle(place, .admin(UInt64(fault.number) + 6 << 32, .createTopic(topic)))
        let visitor = SimClient(name: "v\(fault.number)", seed: random.next())
        visitor.isIdle = true
        clients.append(visitor)
        var time: UInt64 = 0
        for _ in 0..<random.draw(1...4) {
            time += random.draw(idle / 2...idle * 2)
            let node = random.place(machines.count)
            after(time) { world in
                guard !world.isQuiet else { return }
                if visitor.link == nil { visitor.connect(world, to: node) }
                guard visitor.link != nil else { return }
                let publish = visitor.newPublish(topic.name, world)
                publish.sentAt = world.now
                visitor.publish(publish, world)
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
        let problem = world.ledger.ended(record.configuration.name, unusedSince: use)
        require(problem == nil, "use", problem ?? "")
    }
}
