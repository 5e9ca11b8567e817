import WiberBackup
import WiberBase
import WiberMeta
import WiberReplica

/// Restores the delay queue in a snapshot, which is complete before its topic is
/// (docs/design/standby.md#following-a-primary).
///
/// The queue is deleted with its topic if the restore fails.
struct QueueRestorer {
    private let groups: GroupTable
    private let commands: RestoreCommands

    init(_ lower: JetStreamDependencies, _ commands: RestoreCommands) {
        (groups, self.commands) = (lower.replicas.groups, commands)
    }

    /// Performs one block of the queue's backup.
    func send(
        _ bytes: [UInt8],
        for session: RestoreSession,
        completion: @escaping RestoreCommands.Completion
    ) {
        guard let block = try? Block.decode(bytes[...]),
            (block.kind == .topic) != session.isQueueOpen
        else { return completion("The snapshot's delayed messages are corrupt.") }
        if block.kind == .topic { return create(for: session, completion) }
        guard let group = queue(of: session)?.id else {
            return completion("The stream was deleted.")
        }
        if block.kind == .messages {
            return commands.run(block: bytes, in: group, for: session, completion: completion)
        }
        // The topic creates the consumer with which it copies the due messages.
        guard var end = try? EndBlock(block) else { return completion(nil) }
        var writer = BlockWriter()
        end.consumers = 0
        commands.run(block: writer.block(.end, end.payload), in: group, for: session) { failure in
            guard failure == nil else { return completion(failure) }
            commands.run(.restored(group), for: session) { failure in
                session.isQueueOpen = queue(of: session)?.configuration.isRestoring != false
                completion(session.isQueueOpen ? failure : nil)
            }
        }
    }

    private func create(
        for session: RestoreSession,
        _ completion: @escaping RestoreCommands.Completion
    ) {
        guard let topic = groups.slotOfName[session.topic].map({ groups[$0].configuration }) else {
            return completion("The stream was deleted.")
        }
        var settings = DelayQueue.configuration(for: topic)
        settings.restoredFrom = session.id
        settings.phase = topic.isRestoring ? topic.phase : .restoring(receiver: nil)
        commands.run(.createTopic(settings, replicas: []), for: session) { failure in
            session.isQueueOpen = queue(of: session) != nil
            completion(session.isQueueOpen ? nil : failure ?? "The stream was deleted.")
        }
    }

    private func queue(of session: RestoreSession) -> Group? {
        let name = TopicName(DelayQueue.name(for: session.stream), in: session.account)
        let group = groups.slotOfName[name].map { groups[$0] }
        return group?.configuration.restoredFrom == session.id ? group : nil
    }
}
