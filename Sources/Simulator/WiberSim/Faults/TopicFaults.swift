import WiberBase
import WiberMeta
import WiberNode
import WiberSettings
import WiberShardContext

/// Admin commands that operators send at random times.
struct TopicFaults {
    unowned let world: World

    /// Moves a topic to a random set of nodes, and sometimes to a second set right away.
    func move(_ fault: Fault, _ machineIndex: Int, _ random: inout RandomSource) {
        let topic = TopicName(qualified: random.pick(world.settings.faultTopics) ?? "news")
        for number in 0..<(random.chance(perMille: 200) ? 2 : 1) {
            let nodes = someNodes(&random)
            let token = UInt64(fault.number * 4 + number) + 1 << 32
            let command = AdminCommand.moveTopic(name: topic.name.text, nodes: nodes)
            world.handle(machineIndex, .admin(token, command, in: topic.account))
        }
    }

    /// Chooses at least two nodes, so that no acknowledged message has only one copy.
    ///
    /// It chooses three if the scenario corrupts disks.
    private func someNodes(_ random: inout RandomSource) -> [String] {
        var nodes = world.machines.map(\.name)
        nodes.shuffle(using: &random)
        let count = world.settings.scenario.damagesWhatMoves || random.chance(perMille: 700) ? 3 : 2
        return Array(nodes.prefix(min(count, world.machines.count)))
    }

    /// Creates or deletes a topic that no client uses.
    ///
    /// A few names are reused. The scenario `metadata` repeats this for a few seconds.
    func scratch(_ fault: Fault, _ machineIndex: Int, _ random: inout RandomSource) {
        let name = "scratch-\(random.draw(0...2))"
        let token = UInt64(fault.number) + 2 << 32
        if world.settings.scenario == .metadata { TopicChurn.start(fault, in: world, &random) }
        guard random.chance(perMille: 500) else {
            return world.handle(machineIndex, .admin(token, .deleteTopic(name: name)))
        }
        var topic = TopicConfiguration(name: name, replicas: min(3, world.machines.count))
        topic.localRetention = world.settings.localRetention
        world.handle(machineIndex, .admin(token, .createTopic(topic)))
    }

    /// Drains a node for the duration of the fault.
    func drain(_ fault: Fault, _ machineIndex: Int, _ random: inout RandomSource) {
        guard world.settings.mayDrain else { return }
        let node = world.machines[random.index(below: world.machines.count)].name
        let token = UInt64(fault.number) + 3 << 32
        world.handle(machineIndex, .admin(token, .drain(node: node, true)))
        world.after(fault.length) { world in
            world.handle(machineIndex, .admin(token + 1 << 31, .drain(node: node, false)))
        }
    }

    /// Deletes one message from the middle of `keys`, purges subjects, or changes the topic's
    /// retention.
    func remove(_ fault: Fault, _ machineIndex: Int, _ random: inout RandomSource) {
        guard let keys = world.history.topics["keys"], keys.last > 0 else { return }
        let token = UInt64(fault.number) + 5 << 32
        if world.settings.scenario == .relocations {
            // Most recent messages are already replaced, so choose among those that exist.
            let sequence = random.pick(keys.live.keys.sorted()) ?? keys.last
            return delete(sequence, token: token, machineIndex, &random)
        }
        if random.chance(perMille: 300), world.settings.keysPolicy == .limits {
            return world.handle(
                machineIndex,
                .admin(token, .updateTopic(name: "keys", changes(&random)))
            )
        }
        if random.chance(perMille: 600) {
            let reach = world.settings.tiersKeys && fault.number.isMultiple(of: 2) ? keys.last : 30
            let sequence = keys.last - random.draw(0...min(keys.last - 1, reach))
            return delete(sequence, token: token, machineIndex, &random)
        }
        let number = random.draw(0...Settings.subjects)
        let subject = "keys." + (number == Settings.subjects ? "*" : "\(number)")
        let kept = random.draw(0...1)
        var asked: [Range<UInt64>] = []
        for (sequence, message) in keys.live
        where number == Settings.subjects || message.subject == subject {
            world.history.topics["keys"]?.deletionRequests.insert(sequence)
            asked.append(sequence..<sequence + 1)
        }
        if kept == 0, world.settings.keysHold == nil {
            world.promises[token] = .deleted("keys", asked)
        }
        world.handle(
            machineIndex,
            .admin(
                token,
                .purgeSubject(
                    topic: "keys",
                    subject: subject,
                    before: Sequence(keys.last + 1),
                    keep: kept
                )
            )
        )
    }

    /// Deletes or erases one message of `keys`.
    private func delete(
        _ sequence: UInt64,
        token: UInt64,
        _ machineIndex: Int,
        _ random: inout RandomSource
    ) {
        world.history.topics["keys"]?.deletionRequests.insert(sequence)
        let one = Sequence(sequence)
        world.promises[token] = .deleted("keys", [sequence..<sequence + 1])
        let isErasing = random.chance(perMille: 500)
        if isErasing { world.history.topics["keys"]?.erasureRequests.insert(sequence) }
        world.handle(
            machineIndex,
            .admin(token, isErasing ? .erase(topic: "keys", one) : .remove(topic: "keys", one))
        )
    }

    /// Chooses a new default TTL or a higher retention hold, or turns tiering on or off.
    private func changes(_ random: inout RandomSource) -> TopicChanges {
        var changes = TopicChanges()
        if world.settings.keysHold != nil, random.chance(perMille: 500) {
            let hold = (world.history.topics["keys"]?.last ?? 0) + random.draw(0...40)
            world.history.raiseHold("keys", to: hold)
            changes["keep_from"] = TopicValue(world.history.topics["keys"]?.hold)
        } else if world.settings.tiersKeys {
            let limits = random.chance(perMille: 700) ? world.settings.localRetention : .init()
            changes["retention.local_max_age"] = TopicValue(limits.maxAge)
            changes["retention.local_max_bytes"] = TopicValue(limits.maxBytes)
        } else {
            let timesToLive = [nil, 1_000_000_000, 2_000_000_000, 6_000_000_000] as [UInt64?]
            changes["default_ttl"] = TopicValue(random.pick(timesToLive) ?? nil)
        }
        return changes
    }

    /// Purges some or all messages of the topic `short`.
    func purge(_ fault: Fault, _ machineIndex: Int, _ random: inout RandomSource) {
        guard
            let view = world.leader(of: "short").flatMap({
                world.machines[$0].core?.inspector.view(of: "short")
            })
        else {
            return
        }
        let next = view.nextSequence.rawValue
        let before = Sequence(next - random.draw(0...min(next - 1, 20)))
        world.purged = max(world.purged, before)
        let token = UInt64(fault.number) + 4 << 32
        world.promises[token] = .deleted("short", [1..<before.rawValue])
        world.handle(machineIndex, .admin(token, .purge(topic: "short", before: before)))
    }

    /// Creates a topic with an idle timeout, and publishes to it a few times at intervals near that
    /// timeout.
    func useIdleTopic(_ fault: Fault, _ machineIndex: Int, _ random: inout RandomSource) {
        let idle = random.draw(500_000_000...2_000_000_000)
        let replicas = random.chance(perMille: 500) ? 1 : min(3, world.machines.count)
        var topic = TopicConfiguration(name: "visited-\(fault.number)", replicas: replicas)
        topic.deleteAfterIdle = idle
        world.handle(machineIndex, .admin(UInt64(fault.number) + 6 << 32, .createTopic(topic)))
        let client = SimClient(name: "v\(fault.number)", seed: random.next())
        client.isIdle = true
        world.clients.append(client)
        var time: UInt64 = 0
        for _ in 0..<random.draw(1...4) {
            time += random.draw(idle / 2...idle * 2)
            let node = random.index(below: world.machines.count)
            world.after(time) { world in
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
