import WiberBase
import WiberCluster
import WiberMeta
import WiberReplica
import WiberShardContext
import WiberTopic

/// Carries the commands of restores to their leaders, one at a time for each restore.
///
/// Every such command is idempotent, so it is repeated after a timeout or a change of leader.
struct RestoreCommands {
    typealias Completion = (_ failure: String?) -> Void

    private static let timeout = Instant.Span.seconds(30)

    private let shard: ShardContext
    private let groups: GroupTable
    private let commands: CommandRouter

    init(_ lower: JetStreamDependencies) {
        shard = lower.shard
        groups = lower.replicas.groups
        commands = lower.cluster.commands
    }

    /// Replaces a restore's command; `completion` gets the reason for a failure, or `nil`.
    func run(_ command: MetaCommand, for session: RestoreSession, completion: @escaping Completion)
    {
        run(in: .meta, session, completion) { [commands] in commands.begin($0, command) }
    }

    /// Replaces a restore's command with the import of a block.
    func run(
        block: [UInt8],
        in group: GroupID,
        for session: RestoreSession,
        completion: @escaping Completion
    ) {
        let command = TopicCommand.importBlock(block).encoded
        shard.work.charge(bytes: 4 * command.count)
        run(in: group, session, completion) { [commands] in commands.begin($0, command, group) }
    }

    /// Repeats a command whose leader has changed, because its timeout would outlast the client's.
    func sweep(_ session: RestoreSession) {
        guard let command = session.command, let leader = leader(of: command.group),
            leader != command.leader
        else { return }
        session.command?.leader = leader
        if command.leader != nil { attempt(session) }
    }

    private func run(
        in group: GroupID,
        _ session: RestoreSession,
        _ completion: @escaping Completion,
        start: @escaping (UInt64) -> Void
    ) {
        session.command = RestoreSession.Command(
            group: group,
            start: start,
            deadline: shard.now + Self.timeout,
            completion: completion
        )
        attempt(session)
    }

    private func attempt(_ session: RestoreSession) {
        guard let command = session.command else { return }
        let attempt = shard.token()
        session.command?.token = attempt
        session.command?.leader = leader(of: command.group)
        let token = shard.commandToken { outcome in
            guard session.command?.token == attempt else { return }
            finish(session, outcome)
        }
        command.start(token)
    }

    private func finish(_ session: RestoreSession, _ outcome: AdminOutcome) {
        guard let command = session.command else { return }
        if outcome.isLate, shard.now < command.deadline { return attempt(session) }
        let timeout =
            "No leader has answered in time. Check `wiber cluster status`, then try again."
        session.command = nil
        command.completion(outcome == .done ? nil : outcome.refusal ?? timeout)
    }

    private func leader(of group: GroupID) -> NodeID? {
        groups.slotOfGroup[group].flatMap { groups[$0].leader }
    }
}
