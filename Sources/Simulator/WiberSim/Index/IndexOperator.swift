import WiberBase
import WiberMeta
import WiberSettings
import WiberShardContext

/// The operator of the scenario `index`, who deletes, erases and purges, and changes a limit.
final class IndexOperator {
    private let topics: [IndexChecker]
    private var random: RandomSource

    init(_ topics: [IndexChecker], in world: World) {
        self.topics = topics
        random = RandomSource(seed: world.random.next())
    }

    /// Schedules the next random command.
    func live(_ world: World) {
        world.after(random.draw(1_000_000...600_000_000)) { [self] world in
            guard !world.areFaultsOver, let topic = random.pick(topics) else { return }
            live(world)
            switch random.draw(0...99) {
            case 0...49: for _ in 0..<3 { remove(from: topic, world) }
            case 50...64: erase(from: topic, world)
            case 65...84 where topic.topic == .versions:
                setLimit(random.pick([2, 3, 5, 200, 200]) ?? 2, of: topic, world)
            default: purge(topic, world)
            }
        }
    }

    /// Changes the limit per subject, and often kills the leader while it enforces the new one.
    func setLimit(_ limit: UInt64, of topic: IndexChecker, _ world: World) {
        topic.lowestLimit = min(limit, topic.lowestLimit ?? limit)
        var changes = TopicChanges()
        changes["retention.max_per_subject"] = TopicValue(limit)
        let delay = random.chance(perMille: 500) ? random.draw(0...150_000_000) : nil
        let command = AdminCommand.updateTopic(name: topic.name, changes)
        world.ask(random.index(below: world.machines.count), command) { world, outcome in
            guard outcome == .done, let delay else { return }
            world.after(delay) { world in
                guard !world.areFaultsOver, let leader = world.leader(of: topic.name) else {
                    return
                }
                world.kill(leader)
            }
        }
    }

    private func remove(from topic: IndexChecker, _ world: World) {
        guard let sequence = random.pick(topic.ledger.live(KeyPattern())) else { return }
        send(.remove(topic: topic.name, Sequence(sequence)), deleting: [sequence], topic, world)
    }

    /// Erases the message of a secret key, which may already be deleted.
    private func erase(from topic: IndexChecker, _ world: World) {
        let secrets = topic.record.bodies.keys.filter { !topic.record.erased.contains($0) }
        guard let sequence = random.pick(secrets.sorted()) else { return }
        send(.erase(topic: topic.name, Sequence(sequence)), deleting: [sequence], topic, world)
    }

    private func purge(_ topic: IndexChecker, _ world: World) {
        // The first group has the crowded key, and the largest backlog.
        var pattern = KeyPattern(
            group: 1 + random.index(below: KeyPattern.groups - 1),
            number: random.index(below: topic.topic.keysPerGroup)
        )
        switch random.draw(0...9) {
        case 0: pattern.number = nil
        case 1...5: pattern.group = nil
        default: break
        }
        let keep = random.draw(0...1)
        let live = topic.ledger.live(pattern)
        let older = live.filter { sequence in
            keep == 0 || sequence != topic.ledger.live(topic.ledger.key(of: sequence)).last
        }
        topic.record.deletionRequests.formUnion(older)
        let command = AdminCommand.purgeSubject(
            topic: topic.name,
            subject: pattern.subject(in: topic.topic),
            before: Sequence(topic.ledger.messages.end),
            keep: keep
        )
        // An older message stays if another command deletes the newest one first.
        send(command, deleting: keep == 0 ? older : [], topic, world)
    }

    private func send(
        _ command: AdminCommand,
        deleting sequences: [UInt64],
        _ topic: IndexChecker,
        _ world: World
    ) {
        topic.record.deletionRequests.formUnion(sequences)
        world.ask(random.index(below: world.machines.count), command) { world, outcome in
            guard outcome.isDone else { return }
            world.checker.told(.deleted(topic.name, sequences.map { $0..<$0 + 1 }), world)
        }
    }
}
