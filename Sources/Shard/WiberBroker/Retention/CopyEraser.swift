import WiberBase
import WiberCluster
import WiberConsumer
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTopic

/// Extends an erasure to the copies of the message in a delay queue (decision 145).
///
/// The queue logs its erasures before the topic logs its own. A command that is interrupted
/// therefore leaves the message in place, and can be repeated.
final class CopyEraser {
    private let lower: BrokerDependencies
    private let groups: GroupTable
    private let commands: CommandRouter
    private let consumerLog: ConsumerLog
    private let recent: RecentMessages
    private let messages: MessageReader
    private let finishedJobs: FinishedJobs
    private let purger: Purger

    init(
        _ lower: BrokerDependencies,
        _ consumerLog: ConsumerLog,
        _ recent: RecentMessages,
        _ messages: MessageReader,
        _ finishedJobs: FinishedJobs,
        _ purger: Purger
    ) {
        groups = lower.replicas.groups
        commands = lower.cluster.commands
        self.lower = lower
        self.consumerLog = consumerLog
        self.recent = recent
        self.messages = messages
        self.finishedJobs = finishedJobs
        self.purger = purger
    }

    // MARK: - The leader of the message's topic

    /// Erases a message and its copies, and replies to `origin`.
    func erase(_ sequence: Sequence, _ slot: GroupSlot, _ origin: CommandOrigin) {
        guard purger.admits(.erase(sequence), slot, origin) else { return }
        consumerLog.load(slot)
        guard let consumers = consumerLog.consumers(slot), let trail = trail(of: sequence, slot)
        else { return commands.answer(origin, .notNow) }
        let topic = groups[slot].configuration.intended
        var options = PurgeTask.Options()
        if topic.stream.isDelayQueue {
            options.warning = trail.warning(inQueue: topic, sequence)
            if trail.mayHaveEarlierForms { options.deleted = deletedMessages(slot) }
            return purger.start(.erase(sequence), slot, origin, options)
        }
        options.warning = trail.warning(in: topic, consumers, mqttTopics(in: groups[slot].account))
        guard trail.mayHaveEarlierForms, let queue = delayQueue(of: slot) else {
            return purger.start(.erase(sequence), slot, origin, options)
        }
        eraseInQueue(queue, of: slot, origin) { [unowned self] slot in
            finishedJobs.willPerform(.erase(sequence), slot)
            guard purger.admits(.erase(sequence), slot, origin) else { return }
            purger.start(.erase(sequence), slot, origin, options)
        }
    }

    /// Returns what a message tells about its copies, or `nil` until it is loaded.
    private func trail(of sequence: Sequence, _ slot: GroupSlot) -> CopyTrail? {
        let stream = groups[slot].configuration.intended.stream
        // A dead-letter topic inherits the subjects of the topics that send it letters.
        guard
            stream.isDelayQueue || !stream.inheritedSubjects.isEmpty || delayQueue(of: slot) != nil
        else { return CopyTrail() }
        guard groups[slot].topic.isLive(sequence) else { return .ofDeletedMessage }
        return recent.message(sequence, slot)?.body.withBody {
            CopyTrail($0, isInDelayQueue: stream.isDelayQueue)
        }
    }

    private func delayQueue(of slot: GroupSlot) -> GroupSlot? {
        let name = DelayQueue.name(for: groups[slot].configuration.name)
        return groups.slot(named: name.utf8, in: groups[slot].account).flatMap {
            groups[$0].configuration.intended.stream.isDelayQueue ? $0 : nil
        }
    }

    private func mqttTopics(in account: AccountName) -> [ByteString] {
        ["msgs", "rmsgs"].map { TopicKind.mqtt.topic($0) }.filter {
            groups.slot(named: $0.utf8, in: account) != nil
        }
    }

    /// Calls `next` once the queue has committed its erasures, or tells `origin` why it has not.
    private func eraseInQueue(
        _ queue: GroupSlot,
        of slot: GroupSlot,
        _ origin: CommandOrigin,
        then next: @escaping (GroupSlot) -> Void
    ) {
        guard commands.taskCount <= CommandRouter.tasksMax else {
            return commands.answer(origin, .notNow)
        }
        let group = groups[slot].id
        let name = groups[queue].configuration.name
        let key = DelayQueue.origin(for: groups[slot].configuration.name).key
        let end = consumerLog.appendedPositions(slot)[key]?.next ?? .zero
        let token = lower.shard.commandToken { [unowned self] outcome in
            if case .failed(let code, let reason) = outcome, code != .noTopic {
                let text =
                    "The message was not erased, because its copies in topic \(name) could not be"
                    + " erased first. Check `wiber topic info \(name)`, and run the command again."
                    + " Reason: \(reason)"
                return commands.refuse(origin, code, text)
            }
            if let slot = leadingSlot(of: group, origin) { next(slot) }
        }
        commands.beginDeletion(
            token,
            TopicCommand.eraseCopied(before: end).encoded,
            groups[queue].id
        )
    }

    // MARK: - The leader of the delay queue

    /// Erases all deleted messages, once these include the due ones before `end`.
    ///
    /// The queue deletes a due message shortly after its topic has committed the copy. Until then,
    /// the sender repeats the command.
    func eraseCopied(before end: Sequence, _ slot: GroupSlot, _ origin: CommandOrigin) {
        guard purger.admits(.eraseCopied(before: end), slot, origin) else { return }
        // The search sees only applied entries, and a new leader may lack some.
        let isApplied = groups.withTopic(slot) {
            $0.appliedNextSequence >= min(end, $0.tail.nextSequence)
        }
        guard isApplied else { return commands.answer(origin, .notNow) }
        let group = groups[slot].id
        let due = MessageQuery.next(subject: "\(DelayQueue.duePrefix)>", from: Sequence(1))
        messages.find(due, slot) { [unowned self] result in
            switch result {
            case .found(_, let sequence) where sequence >= end: eraseDeleted(in: group, origin)
            case .missing: eraseDeleted(in: group, origin)
            case .found, .failed: commands.answer(origin, .notNow)
            }
        }
    }

    private func eraseDeleted(in group: GroupID, _ origin: CommandOrigin) {
        guard let slot = leadingSlot(of: group, origin),
            purger.admits(.eraseCopied(before: .zero), slot, origin)
        else { return }
        let deleted = deletedMessages(slot)
        // An empty purge only confirms that this node still leads.
        let command = deleted.last.map(TopicCommand.erase) ?? .purge(before: .zero)
        purger.start(command, slot, origin, PurgeTask.Options(deleted: deleted))
    }

    private func deletedMessages(_ slot: GroupSlot) -> DeletedMessages {
        finishedJobs.willPerform(.eraseCopied(before: .zero), slot)
        return DeletedMessages(in: slot, lower)
    }

    /// Returns the slot of a group that this node still leads, or makes `origin` send again.
    private func leadingSlot(of group: GroupID, _ origin: CommandOrigin) -> GroupSlot? {
        if let slot = groups.slotOfGroup[group], groups[slot].isLeader { return slot }
        commands.answer(origin, .notNow)
        return nil
    }
}
