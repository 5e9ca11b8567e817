import WiberBase
import WiberCluster
import WiberDelivery
import WiberMeta
import WiberReplica
import WiberShardContext

/// Runs a ``RoleTask`` for each account that is between two roles, on the meta leader
/// (docs/design/standby.md#roles-and-epochs).
final class RoleTasks {
    private let context: CopyContext
    private let links: OriginLinks

    private var tasks: [AccountName: RoleTask] = [:]
    /// The entry of the meta log for which the tasks were chosen; zero unless this node leads.
    private var chosenAt = LogIndex.zero

    init(_ context: CopyContext, _ links: OriginLinks) {
        self.context = context
        self.links = links
    }

    var isBusy: Bool { !tasks.isEmpty }

    /// Starts and ends tasks after a change of the metadata or of its leader.
    func update() {
        let roles = context.lower.cluster.meta.state.roles
        guard !roles.isEmpty else { return }
        let meta = context.lower.replicas.groups.meta
        let index = meta.isLeader && meta.isTermCommitted ? meta.applied : .zero
        guard index != chosenAt else { return }
        chosenAt = index
        for account in tasks.keys.sorted()
        where index == .zero || tasks[account]?.isCurrent == false {
            tasks.removeValue(forKey: account)?.close()
        }
        guard index > .zero else { return }
        for account in roles.filter(\.value.hasTask).keys.sorted() where tasks[account] == nil {
            let isPromoting = roles[account]?.state == .promoting
            let task: RoleTask =
                isPromoting
                ? Promotion(account, context, links) : RoleMessenger(account, context, links)
            tasks[account] = task
            context.scheduler.wake(task)
        }
    }
}

/// The work that takes an account to its next role, which is repeated until it succeeds.
///
/// A task keeps nothing that its successor on another node would need.
class RoleTask: Routine {
    let context: CopyContext
    let links: OriginLinks
    private(set) lazy var local = LocalClient(owner, context, links) { [unowned self] in
        context.scheduler.wake(self)
    }

    /// The role at the start, and the time of that.
    let initial: AccountRole
    let startedAt: Instant
    /// The time of the next attempt; `nil` during one.
    private var nextAttempt: Instant? = .zero

    init(_ account: AccountName, _ context: CopyContext, _ links: OriginLinks) {
        self.context = context
        self.links = links
        initial = context.lower.cluster.meta.state.role(of: account)
        startedAt = context.shard.now
        super.init()
        owner = account
    }

    var role: AccountRole { context.lower.cluster.meta.state.role(of: owner) }

    /// Whether the account is still in the step for which this task was started.
    var isCurrent: Bool {
        let role = role
        return role.hasTask && role.state == initial.state && role.identity == initial.identity
            && role.ticket == initial.ticket
    }

    /// Makes one attempt, which ends with ``change(_:)`` or ``retry(because:)``.
    func attempt() {}

    override func run() {
        local.run()
        if let due = nextAttempt, due <= context.shard.now, isCurrent {
            nextAttempt = nil
            attempt()
        }
        context.scheduler.wake(self, by: context.shard.now + .milliseconds(100))
    }

    func close() {
        local.close()
        context.scheduler.cancel(self)
    }

    /// Commits a change of the role, and then makes another attempt if the task still exists.
    func change(_ body: (inout AccountRole) -> Void) {
        guard isCurrent else { return }
        let old = role
        var new = old
        body(&new)
        guard new != old else { return pause() }
        local.commit(.setRole(new), after: old) { [unowned self] _ in pause() }
    }

    /// Ends an attempt, and shows the operator why it has failed; `reason` may be empty.
    func retry(because reason: String) {
        change { $0.note = Self.note(reason) }
    }

    static func note(_ text: String) -> ByteString {
        ByteString(String(decoding: text.utf8.prefix(AccountRole.noteLengthMax - 4), as: UTF8.self))
    }

    private func pause() {
        let now = context.shard.now
        nextAttempt = now + (now.since(startedAt) < .seconds(5) ? .milliseconds(100) : .seconds(1))
    }
}
