import WiberBackup
import WiberBase
import WiberNode
import WiberShardContext
import WiberTopic

/// A backup in progress, with the state of the topic when it was requested.
final class SimBackup {
    let topic: String
    /// The name of the topic to restore it to, or `nil` if it is not restored.
    let copy: String?
    /// The highest acknowledged sequence, the first retained sequence and the number of committed
    /// entries, at the time of the request.
    let acknowledged: UInt64
    let first: UInt64
    let applied: Int
    /// `first` and `applied` again, at the time of the first reply.
    var laterFirst: UInt64 = 0
    var laterApplied = 0
    var check = BackupCheck()
    var contents: TopicBlock?
    var blocks: [[UInt8]] = []
    var messages: [UInt64: BackedUp] = [:]

    init(_ topic: String, copy: String?, _ history: ClientHistory) {
        self.topic = topic
        self.copy = copy
        acknowledged = history.acknowledged(topic)
        first = history.topics[topic]?.first ?? 1
        applied = history.applied
    }
}

/// Backups of topics under load, their restores, and disk quotas.
extension World {
    /// The timeout of an admin request, in nanoseconds.
    private static let requestTimeout: UInt64 = 15_000_000_000

    /// Sends an admin request to a node.
    ///
    /// The callback gets `.late` if the node stops or does not answer in time.
    func ask(
        _ machineIndex: Int,
        _ command: AdminCommand,
        then answered: @escaping (World, AdminOutcome) -> Void
    ) {
        requestCount += 1
        let token = requestCount + 7 << 32
        let epoch = machines[machineIndex].epoch
        pendingRequests[token] = answered
        handle(machineIndex, .admin(token, command))
        wait(for: token, machineIndex, epoch, until: now + Self.requestTimeout)
    }

    private func wait(for token: UInt64, _ machineIndex: Int, _ epoch: Int, until end: UInt64) {
        guard pendingRequests[token] != nil else { return }
        guard machines[machineIndex].core != nil, machines[machineIndex].epoch == epoch, now < end
        else {
            pendingRequests.removeValue(forKey: token)?(self, .late("no answer"))
            return
        }
        after(50_000_000) { world in world.wait(for: token, machineIndex, epoch, until: end) }
    }

    // MARK: Backups

    func backUp(_ fault: Fault, _ machineIndex: Int, _ random: inout RandomSource) {
        let topic = random.pick(settings.topics) ?? "news"
        let isRestored = random.chance(perMille: 500)
        begin(
            SimBackup(topic, copy: isRestored ? "copy-\(fault.number)" : nil, history),
            machineIndex
        )
    }

    private func begin(_ backup: SimBackup, _ machineIndex: Int) {
        ask(machineIndex, .beginBackup(topic: backup.topic)) { world, outcome in
            guard case .block(let session, let block, _) = outcome else { return }
            backup.laterFirst = world.history.topics[backup.topic]?.first ?? 1
            backup.laterApplied = world.history.applied
            world.take(block, backup)
            world.readNextBlock(backup, session, machineIndex)
        }
    }

    private func readNextBlock(_ backup: SimBackup, _ session: UInt64, _ machineIndex: Int) {
        ask(machineIndex, .readBackup(session)) { world, outcome in
            guard case .block(_, let block, let isLast) = outcome else { return }
            world.take(block, backup)
            isLast ? world.finish(backup) : world.readNextBlock(backup, session, machineIndex)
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
            case .consumers, .end, .contents: break
            }
        } catch {
            checker.require(false, "backup", "\(backup.topic): \(error)")
        }
    }

    private func finish(_ backup: SimBackup) {
        statistics.backups += 1
        let problem = problem(with: backup)
        checker.require(problem == nil, "backup", "\(backup.topic): \(problem ?? "")")
        guard let name = backup.copy, !areFaultsOver, checker.violation == nil,
            var topic = backup.contents?.restored(as: name)
        else { return }
        topic.subjects = []
        restoresInProgress += 1
        history.restores[name] = backup.messages
        history.unfinishedRestores.insert(name)
        var commands: [AdminCommand] = [.createTopic(topic)]
        commands += backup.blocks.dropFirst().map { .importBlock(topic: name, $0) }
        commands.append(.finishRestore(topic: name))
        restore(commands, as: name)
    }

    /// Checks that the backup has every message that existed when it was requested, and none that
    /// was already deleted.
    private func problem(with backup: SimBackup) -> String? {
        guard let next = backup.contents?.nextSequence.rawValue else {
            return "the backup has no header"
        }
        guard next > backup.acknowledged else {
            return
                "the backup ends before \(next), but \(backup.acknowledged) had been acknowledged"
        }
        let topic = history.topic(backup.topic)
        for sequence in 1..<next {
            let removal = topic.deleted[sequence]
            if let message = backup.messages[sequence] {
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

    // MARK: Restores

    /// Runs the commands in order.
    ///
    /// Each is retried on random nodes until it succeeds.
    private func restore(_ commands: [AdminCommand], as name: String) {
        guard let command = commands.first else { return restored(name) }
        if commands.count == 1 { history.unfinishedRestores.remove(name) }
        ask(random.index(below: settings.nodes), command) { world, outcome in
            switch outcome {
            case .done: return world.restore(Array(commands.dropFirst()), as: name)
            case .refused(let text):
                if text.contains("not being restored"), commands.count == 1 {
                    return world.restored(name)  // An earlier attempt succeeded.
                }
                if case .createTopic = command { break }  // Too few nodes are up.
                world.checker.require(false, "restore", "\(name): \(text)")
            default: break
            }
            world.after(200_000_000) { world in world.restore(commands, as: name) }
        }
    }

    private func restored(_ name: String) {
        restoresInProgress -= 1
        statistics.restores += 1
        let missing = history.missing(in: name)
        checker.require(missing == nil, "restore", "\(name) lacks \(missing ?? 0)")
    }

    // MARK: Quotas

    /// Restarts a node with a tight disk quota, and lifts the quota later.
    func limitDisk(_ fault: Fault, _ machineIndex: Int, _ random: inout RandomSource) {
        machines[machineIndex].diskQuota = random.draw(100_000...600_000)
        endProcess(machineIndex, fault) { $0.kill(machineIndex) }
        after(fault.length * 4) { world in world.liftQuota(machineIndex) }
    }

    func liftQuota(_ machineIndex: Int) {
        guard machines[machineIndex].diskQuota != nil else { return }
        machines[machineIndex].diskQuota = nil
        kill(machineIndex)
    }
}
