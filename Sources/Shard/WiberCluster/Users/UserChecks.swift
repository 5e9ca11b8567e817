import WiberAuth
import WiberBase
import WiberMeta
import WiberShardContext

/// Checks changes of stored users against this node's configuration and metadata.
struct UserChecks {
    let shard: ShardContext
    let meta: MetaStore

    /// The reason why this node's configuration does not allow a command.
    ///
    /// Users can be removed under any configuration, because a later one could admit them again.
    func refusal(byConfiguration command: UserCommand) -> CommandRefusal? {
        if command.onlyRemoves, meta.state.usersRevision > 0 { return nil }
        if let modeProblem { return CommandRefusal(.badState, modeProblem) }
        guard shard.accounts[command.account] != nil else {
            return CommandRefusal(
                .noAccount,
                "Account \(command.account) does not exist on node \(shard.configuration.nodeName)."
                    + " Add it to the configuration file of every node first."
            )
        }
        for change in command.changes {
            if let cause = conflictWithFile(change) { return cause }
        }
        return nil
    }

    /// The reason why the meta leader refuses a well-formed command.
    func refusal(byLeader command: UserCommand) -> CommandRefusal? {
        if let cause = refusal(byConfiguration: command) { return cause }
        let limits = shard.accounts[command.account]?.limits ?? AccountLimits()
        return meta.state.refusal(of: command, limits: limits, fitsMemory: fitsMemory)
            ?? meta.cursor.removals.refusal(of: command)
    }

    /// All accounts share a fifth of the node's memory, because every node holds every user.
    private func fitsMemory(own: Int, all: Int) -> Bool {
        guard let total = shard.configuration.memory.total else { return true }
        let free = total / 5 - all
        return free >= 0 && shard.tenancy.isFair(own: own, free: free)
    }

    private var modeProblem: String? {
        guard shard.configuration.isMesh else { return shard.filePolicy.storedUsersRefusal }
        return "A cluster without JetStream stores no users. Enable JetStream, or add the user to"
            + " the configuration file."
    }

    /// Refuses a user who could not log in, because the file wins every conflict.
    private func conflictWithFile(_ change: UserChange) -> CommandRefusal? {
        let policy = shard.filePolicy
        guard let user = change.user, let text = policy.conflict(with: user) else { return nil }
        let isKeyTaken = user.nkey.map { policy.reserves(ByteString($0)) } ?? false
        return CommandRefusal(isKeyTaken || policy.reserves(user.name) ? .exists : .badState, text)
    }
}
