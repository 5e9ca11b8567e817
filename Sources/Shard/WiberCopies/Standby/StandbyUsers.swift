import WiberAuth
import WiberBackup
import WiberBase
import WiberCluster
import WiberDelivery
import WiberJetStream
import WiberMeta
import WiberPeerProtocol
import WiberShardContext

/// Makes the stored users of a standby follow those of its primary
/// (docs/design/backups.md#copied-users).
///
/// It runs in each round before the topics, so the lag and a switchover cover the users too.
final class StandbyUsers {
    /// Gets the failure that must end the round.
    ///
    /// A lasting obstacle is a ``problem`` instead.
    typealias Completion = (PrimaryFailure?) -> Void

    /// One walk through the primary's users, which goes on in the next round after a failure.
    private struct Pass {
        /// The version that the standby has at the end.
        let goal: UInt64
        let start: Instant
        var request = UserExportRequest()
        var problem: String?
    }

    private struct Source: Equatable {
        var identity: UInt64 = 0
        var setting = RemoteRoute.Users.undecided
    }

    /// The shortest pause before the refused users are tried again.
    private static let retryPause = Instant.Span.seconds(10)

    private let shard: ShardContext
    private let meta: MetaStore
    private let target: CopyTarget
    private let client: PrimaryClient
    private let local: LocalClient

    private var source = Source()
    private var listed = UserSummary()
    /// The primary's version that the standby has; `nil` until all users have been compared.
    private var version: UInt64?
    private var pass: Pass?
    /// Whether a new version of the role has voided all commands whose outcome is unknown.
    private var isFenced = false
    private var retryAt = Instant.zero
    /// The reason why some or all users are not copied.
    private(set) var problem: String?

    init(
        _ target: CopyTarget,
        _ context: CopyContext,
        _ client: PrimaryClient,
        _ local: LocalClient
    ) {
        shard = context.shard
        meta = context.lower.cluster.meta
        self.target = target
        self.client = client
        self.local = local
    }

    private var account: AccountName { target.account }
    private var role: AccountRole { meta.state.role(of: account) }
    private var hasUsers: Bool { meta.state.users.usage(of: account).count > 0 }

    /// Returns the line for the standby's status, unless the users are complete.
    func laggard(isInContact: Bool) -> (name: ByteString, problem: String?)? {
        let state = meta.state.roles[account]?.users
        guard problem != nil || state == .missing || state == .partial else { return nil }
        let old: String? =
            isInContact ? nil : "The stored users were incomplete at the last contact."
        return (TopicConfiguration.supervisorName, problem ?? old)
    }

    /// Copies the changes up to the primary's last list of topics, which has had `summary`.
    func follow(_ summary: UserSummary, of primary: AccountRole, _ done: @escaping Completion) {
        let route = shard.remotes.route(to: target.origin, in: account)
        let new = Source(identity: primary.identity, setting: route?.storedUsers ?? .undecided)
        if new != source { restart() }
        source = new
        listed = summary
        // An old primary that did not follow its successor's users would keep the removed ones.
        let sharesUsers =
            role.isDemoted && hasUsers && primary.users.areCopies && !summary.areSeparated
        guard source.setting != .ignored || sharesUsers else {
            restart()
            return store(.own, done)
        }
        guard let reason = obstacle else {
            // Without a pass, the problem was an obstacle that has gone.
            if version == nil, pass == nil { restart() }
            return advance(done)
        }
        restart()
        let state = meta.state.roles[account]?.users ?? .own
        let mayBeStale =
            sharesUsers || hasUsers && (state.areCopies || listed.isReadable && isCopying)
        guard listed.count > 0 || mayBeStale else { return store(.own, done) }
        problem = reason
        store(state.areCopies ? .partial : .missing, done)
    }

    private var isCopying: Bool { source.setting.copies }

    private func restart() {
        version = nil
        pass = nil
        problem = nil
        isFenced = false
    }

    /// The reason why no user can be copied.
    private var obstacle: String? {
        let start = "The primary's stored users are not copied. "
        guard source.setting != .ignored else {
            return start
                + "The primary has taken over this cluster's users, so those that it removes would stay"
                + " here. Replace the remote's `stored_users: ignore` with the highest role to copy,"
                + " or set `ignore` on both clusters."
        }
        guard isCopying else {
            return start
                + "Give the remote `stored_users`, with the highest role to copy or `ignore`."
        }
        guard listed.isReadable else {
            return start
                + "The remote's user needs an `allow` rule for exactly $JS.API.STANDBY.USERS."
        }
        if let text = shard.filePolicy.storedUsersRefusal { return start + text }
        let role = role
        let mayReplace = role.users.areCopies || !hasUsers || role.replacer == role.followed
        return mayReplace ? nil : StandbyStatus.Topic.ownUsers
    }

    // MARK: Passes

    private func advance(_ done: @escaping Completion) {
        guard isFenced else {
            return commitRole(role.users.areCopies ? role.users : .partial) {
                [unowned self] failure in
                isFenced = failure == nil
                if isFenced { advance(done) } else { done(failure) }
            }
        }
        if pass == nil {
            let isRetry = problem != nil && retryAt <= shard.now
            guard isRetry || version != listed.version else {
                return store(problem == nil ? .complete : .partial, done)
            }
            var new = Pass(goal: listed.version, start: shard.now)
            // A primary whose version went back cannot list the changes that it has lost.
            if !isRetry, let version, version < listed.version { new.request.since = version }
            new.request.versionMin = listed.version
            if new.request.since > 0 { new.problem = problem }
            pass = new
        }
        guard var request = pass?.request else { return done(nil) }
        request.nonce = shard.random.next() >> 2
        client.ask(Endpoint.standbyUsers.path(), UserExportRequest.table.encode(request)) {
            [unowned self, request] response in
            switch response {
            case .success(let payload): take(payload.bytes, for: request, done)
            case .failure(let failure):
                // A primary that was started from old disks would never reach the old version.
                pass?.request.versionMin = listed.version
                done(failure)
            }
        }
    }

    private func take(
        _ bytes: [UInt8],
        for request: UserExportRequest,
        _ done: @escaping Completion
    ) {
        shard.work.charge(formatted: bytes.count)
        guard case .copied(let highestRole) = source.setting,
            let page = try? UserPage(encoded: bytes), page.nonce == request.nonce,
            page.version >= request.versionMin, request.since > 0 || !page.isChanges,
            page.isLast || page.lastName ?? "" > request.after
        else {
            return done(PrimaryFailure(.denied, "The primary has sent an invalid page of users."))
        }
        var plan = UserCopyPlan(
            for: account,
            upTo: highestRole,
            in: meta.state.users,
            shard.filePolicy
        )
        plan.compare(with: page, after: request.after)
        note(plan.problem)
        pass?.request.versionMin = page.version
        commit(plan.batches[...]) { [unowned self, end = plan.end] failure in
            if let failure { return done(failure) }
            if let end { pass?.request.after = end } else { finishPass() }
            advance(done)
        }
    }

    private func note(_ reason: String?) { if pass?.problem == nil { pass?.problem = reason } }

    private func finishPass() {
        guard let ended = pass.take() else { return }
        if ended.request.since == 0 || problem == nil {
            // Comparing all users again may take a tenth of the time.
            var pause = shard.now.since(ended.start)
            pause.nanoseconds *= 10
            retryAt = shard.now + max(Self.retryPause, pause)
        }
        version = ended.goal
        problem = ended.problem
    }

    // MARK: Commands

    /// The role, unless a promotion has begun since the start of the round.
    private var followingRole: AccountRole? {
        let role = role
        return role.isFollowing && role.followed == source.identity ? role : nil
    }

    private func commit(_ batches: ArraySlice<[UserChange]>, _ done: @escaping Completion) {
        guard let changes = batches.first else { return done(nil) }
        guard let role = followingRole else { return done(PrimaryFailure(.resources)) }
        var command = UserCommand(changes, in: account, basis: meta.cursor.index)
        command.roleVersion = role.version
        local.commit(.changeUsers(command)) { [unowned self] failure in
            if let failure {
                guard failure.problem == .denied, self.role.version == role.version else {
                    isFenced = false
                    return done(PrimaryFailure(.resources, failure.text))
                }
                note("Some stored users are not copied. \(failure.text)")
            } else {
                log(changes)
            }
            commit(batches.dropFirst(), done)
        }
    }

    private func log(_ changes: [UserChange]) {
        let names = changes.map(\.name.text).joined(separator: " ")
        if changes.first?.user == nil {
            shard.trace(.info, "standby removed users", [("account", account), ("users", names)])
        } else {
            shard.trace(.info, "standby copied users", [("account", account), ("users", names)])
        }
    }

    /// Records the state for the next supervisor, and for the old primary after a promotion.
    private func store(_ state: AccountRole.Users, _ done: @escaping Completion) {
        guard let old = meta.state.roles[account], old.users != state else { return done(nil) }
        commitRole(state, done)
    }

    private func commitRole(_ state: AccountRole.Users, _ done: @escaping Completion) {
        guard let old = followingRole else { return done(PrimaryFailure(.resources)) }
        var new = old
        new.users = state
        local.commit(.setRole(new), after: old) { failure in
            done(failure.map { PrimaryFailure(.resources, $0.text) })
        }
    }
}
