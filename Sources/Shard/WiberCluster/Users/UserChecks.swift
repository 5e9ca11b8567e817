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
        return meta.state.refusal(of: command, limits: limits)
            ?? meta.cursor.removals.refusal(of: command)
    }

    private var modeProblem: String? {
        let policy = shard.filePolicy
        guard policy.tokens.operatorMode == nil else {
            return "In operator mode, every user has a JWT, so the cluster stores no users."
                + " Create the user with `nsc`."
        }
        guard !shard.configuration.isMesh else {
            return "A cluster without JetStream stores no users. Enable JetStream, or add the user"
                + " to the configuration file."
        }
        guard policy.isEnabled, policy.protectsData else {
            return "Stored users need `authorization`, which is off on node"
                + " \(shard.configuration.nodeName). Add an admin to the configuration file of"
                + " every node first."
        }
        return nil
    }

    /// Refuses a new name or NKey that the file has on any port, where the file would win.
    private func conflictWithFile(_ change: UserChange) -> CommandRefusal? {
        guard let user = change.user else { return nil }
        let old = meta.state.users[user.name]
        let newKey = user.nkey == old?.nkey ? nil : user.nkey
        guard shard.filePolicy.fileHas(name: old == nil ? user.name : nil, nkey: newKey) else {
            return nil
        }
        return CommandRefusal(
            .exists,
            "A user in the configuration file has the name or the NKey of user \(user.name)."
                + " Choose another one."
        )
    }
}
