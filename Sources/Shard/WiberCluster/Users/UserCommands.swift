package import WiberAuth
package import WiberBase
package import WiberMeta
import WiberShardContext

/// Changes stored users, and reports the nodes that have not confirmed the change (decision 129).
///
/// The caller has checked that its user may make the change.
package final class UserCommands {
    private let shard: ShardContext
    private let meta: MetaStore
    private let lookups: TopicLookups
    private let barrier: ApplyBarrier
    private let commands: CommandRouter
    private let checks: UserChecks

    /// The commands that one of several accounts may have in progress, and the same for removals.
    private static let share = (changes: 24, removals: 40)

    private var pendingCounts: [AccountName: Int] = [:]
    private var unconfirmedCount: UInt64 = 0

    init(
        _ shard: ShardContext,
        _ meta: MetaStore,
        _ lookups: TopicLookups,
        _ barrier: ApplyBarrier,
        _ commands: CommandRouter
    ) {
        self.shard = shard
        self.meta = meta
        self.lookups = lookups
        self.barrier = barrier
        self.commands = commands
        checks = UserChecks(shard: shard, meta: meta)
    }

    /// Starts a command, which ends with one outcome for `token`.
    ///
    /// Without changes, the nodes only confirm all that has been committed so far.
    package func change(_ token: UInt64, _ changes: [UserChange], in account: AccountName) {
        let command = UserCommand(changes, in: account, basis: .zero)
        // A mesh has no meta leader to ask.
        if shard.configuration.isMesh, let cause = checks.refusal(byConfiguration: command) {
            return shard.finishCommand(token, AdminOutcome(cause))
        }
        let busy = "Too many changes of users are in progress. Try again in a moment."
        guard hasPlace(for: command) else { return shard.refuse(token, .overloaded, busy) }
        pendingCounts[account, default: 0] += 1
        let inner = shard.commandToken { [unowned self] outcome in
            let count = pendingCounts[account, default: 1] - 1
            pendingCounts[account] = count == 0 ? nil : count
            if case .unconfirmed = outcome { unconfirmedCount += 1 }
            shard.finishCommand(token, outcome)
        }
        // A follower that lags would otherwise ask the nodes to confirm an old entry.
        lookups.lookUp(isCommand: true) { [unowned self] result in
            switch result {
            case .current: begin(inner, command)
            case .busy: shard.refuse(inner, .overloaded, busy)
            case .late: shard.refuse(inner, .noLeader, commands.metaTimeoutText)
            }
        }
    }

    /// The reason why this node would refuse to add a user now.
    package func refusal(ofAdding user: StoredUser) -> CommandRefusal? {
        let command = UserCommand([.add(user)], in: user.account, basis: meta.cursor.index)
        return command.problem ?? checks.refusal(byLeader: command)
    }

    private func hasPlace(for command: UserCommand) -> Bool {
        let isRemoval = command.onlyRemoves && !command.changes.isEmpty
        let share = isRemoval ? Self.share.removals : Self.share.changes
        let limit = shard.accounts.hasTenants ? share : CommandRouter.tasksMax
        return pendingCounts[command.account, default: 0] < limit
            && commands.taskCount + lookups.commandLookupCount < CommandRouter.tasksMax
    }

    private func begin(_ token: UInt64, _ requested: UserCommand) {
        var command = requested
        command.basis = meta.cursor.index
        guard command.changes.isEmpty else { return commands.begin(token, .changeUsers(command)) }
        if let cause = checks.refusal(byConfiguration: command) {
            return shard.finishCommand(token, AdminOutcome(cause))
        }
        barrier.confirm(command.basis) { [unowned self] in shard.finishCommand(token, $0) }
    }

    var metrics: [Metric] {
        let total = meta.state.users.total
        return [
            .gauge("wiber_stored_users", "Users that the cluster stores.", total.count),
            .gauge("wiber_stored_user_bytes", "Size of the stored users, in bytes.", total.bytes),
            .counter(
                "wiber_user_changes_unconfirmed_total",
                "Commands for users that this node received, and that some node did not confirm.",
                unconfirmedCount
            ),
        ]
    }
}
