import WiberBackup
import WiberBase
import WiberNode
import WiberShardContext
import WiberTopic

/// Backs topics up, checks the backups, and restores them.
struct BackupFaults {
    unowned let world: World

    func backUp(_ fault: Fault, _ machineIndex: Int, _ random: inout RandomSource) {
        let topic = random.pick(world.settings.topics) ?? "news"
        let isRestored = random.chance(perMille: 500)
        begin(
            SimBackup(topic, copy: isRestored ? "copy-\(fault.number)" : nil, world.history),
            machineIndex
        )
    }

    private func begin(_ backup: SimBackup, _ machineIndex: Int) {
        world.ask(machineIndex, .beginBackup(topic: backup.topic)) { world, outcome in
            guard case .block(let session, let block, _) = outcome else { return }
            backup.laterFirst = world.history.topics[backup.topic]?.first ?? 1
            backup.laterApplied = world.history.applied
            BackupFaults(world: world).take(block, backup)
            BackupFaults(world: world).readNextBlock(backup, session, machineIndex)
        }
    }

    private func readNextBlock(_ backup: SimBackup, _ session: UInt64, _ machineIndex: Int) {
        world.ask(machineIndex, .readBackup(session)) { world, outcome in
            guard case .block(_, let block, let isLast) = outcome else { return }
            BackupFaults(world: world).take(block, backup)
            isLast
                ? BackupFaults(world: world).finish(backup)
                : BackupFaults(world: world).readNextBlock(backup, session, machineIndex)
        }
    }

    private func take(_ bytes: [UInt8], _ backup: SimBackup) {
        backup.blocks.append(bytes)
        do throws(BackupError) {
            switch try backup.check.take(try Block.decode(bytes[...])) {
            case .topic(let topic): backup.contents = topic
            case .messages(let block):
                for message in block.messages {
                    backup.messages[message.sequence.rawValue] = BackedUp(
                        time: message.time.rawValue,
                        body: Array(message.body)
                    )
                }
            case .consumers, .end, .users, .contents: break
            }
        } catch {
            world.checker.require(false, "backup", "\(backup.topic): \(error)")
        }
    }

    private func finish(_ backup: SimBackup) {
        world.statistics.backups += 1
        let problem = problem(with: backup)
        world.checker.require(problem == nil, "backup", "\(backup.topic): \(problem ?? "")")
        guard let name = backup.copy, !world.areFaultsOver, world.checker.violation == nil,
            var topic = backup.contents?.restored(as: name)
        else { return }
        topic.subjects = []
        world.restoresInProgress[name] = "none"
        world.history.restores[name] = backup.messages
        world.history.unfinishedRestores.insert(name)
        var commands: [AdminCommand] = [.createTopic(topic)]
        let isForged = backup.messages.count.isMultiple(of: 2)
        commands += backup.blocks.dropFirst().map {
            .importBlock(topic: name, isForged ? Self.pushingLamportValues(of: $0) : $0)
        }
        commands.append(.finishRestore(topic: name))
        restore(commands, as: name)
    }

    /// Gives the messages of a block the Lamport values with which a tenant would exhaust the clock.
    private static func pushingLamportValues(of bytes: [UInt8]) -> [UInt8] {
        guard let block = try? MessageBlock(Block.decode(bytes[...])) else { return bytes }
        var payload: [UInt8] = []
        payload.appendInteger(block.after.rawValue)
        payload.appendInteger(UInt32(block.messages.count))
        for message in block.messages {
            payload.appendInteger(message.sequence.rawValue)
            payload.appendInteger(message.time.rawValue)
            payload.appendInteger(CausalityChecker.lamportMax + message.lamport)
            payload.appendBlob(Array(message.body))
        }
        var writer = BlockWriter()
        return writer.block(.messages, payload)
    }

    /// Checks that the backup has every message that existed when it was requested, and none that
    /// was already deleted.
    ///
    /// A remnant does not count as its message, so it may only stand for a deleted one.
    private func problem(with backup: SimBackup) -> String? {
        guard let next = backup.contents?.nextSequence.rawValue else {
            return "the backup has no header"
        }
        guard next > backup.acknowledged else {
            return
                "the backup ends before \(next), but \(backup.acknowledged) had been acknowledged"
        }
        let topic = world.history.topic(backup.topic)
        for sequence in 1..<next {
            let removal = topic.deleted[sequence]
            if let message = backup.messages[sequence], !message.isRemnant {
                guard message.text == topic.texts[sequence] else {
                    return "the backup has a different message \(sequence)"
                }
                if sequence < backup.first || removal ?? .max <= backup.applied {
                    return "the backup contains \(sequence), which had already been deleted"
                }
            } else if sequence >= backup.laterFirst, removal ?? .max > backup.laterApplied {
                return "the backup is missing message \(sequence)"
            }
        }
        return nil
    }

    /// Runs the commands in order.
    ///
    /// Each is retried on random nodes until it succeeds.
    private func restore(_ commands: [AdminCommand], as name: String) {
        guard let command = commands.first else { return restored(name) }
        if commands.count == 1 { world.history.unfinishedRestores.remove(name) }
        world.ask(world.random.index(below: world.settings.nodes), command) { world, outcome in
            world.restoresInProgress[name] = "\(outcome)"
            switch outcome {
            case .done:
                return BackupFaults(world: world).restore(Array(commands.dropFirst()), as: name)
            case .failed(let code, let text) where outcome.refusal != nil:
                if text.contains("not being restored"), commands.count == 1 {
                    // An earlier attempt succeeded.
                    return BackupFaults(world: world).restored(name)
                }
                // Too few nodes may be up for a new topic.
                if case .createTopic = command, code == .badState { break }
                world.checker.require(false, "restore", "\(name): \(text)")
            default: break
            }
            world.after(200_000_000) { world in
                BackupFaults(world: world).restore(commands, as: name)
            }
        }
    }

    private func restored(_ name: String) {
        world.restoresInProgress[name] = nil
        world.statistics.restores += 1
        let missing = world.history.missing(in: name)
        world.checker.require(missing == nil, "restore", "\(name) lacks \(missing ?? 0)")
    }
}
