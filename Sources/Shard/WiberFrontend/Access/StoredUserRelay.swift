import WiberAuth
package import WiberBase
import WiberCluster
import WiberMeta
import WiberShardContext

/// Passes the stored users from the metadata to the open connections and to the host.
///
/// A restarted node may have missed a removal, so it admits no stored user until it has caught up.
/// The same applies to a node whose lease has ended.
package final class StoredUserRelay {
    private let shard: ShardContext
    private let meta: MetaStore
    private let topicSync: TopicSync
    private let lease: UserLease
    private let sessions: SessionTable
    private let review: AccessReview
    /// Whether the metadata has changes that are passed on at the end of the turn.
    private var isBehind = false

    init(_ lower: FrontendDependencies, _ sessions: SessionTable, _ review: AccessReview) {
        shard = lower.shard
        meta = lower.cluster.meta
        topicSync = lower.cluster.topicSync
        lease = lower.cluster.userLease
        self.sessions = sessions
        self.review = review
        topicSync.onCaughtUp = { [unowned self] in flush() }
    }

    private var isCatchingUp: Bool {
        if Mutant.usersAdmittedBeforeCatchUp.isOn { return false }
        return !topicSync.areTopicsKnown || lease.isExpired
    }

    /// Applies a change of these users, or of any for `nil`, before the node confirms it.
    package func usersChanged(_ names: [ByteString]?) {
        guard !meta.state.users.isEmpty || !sessions.policy.stored.isEmpty else { return }
        // No stored user is connected yet, and a replay must not keep a table for each entry.
        if isCatchingUp, sessions.policy.isCatchingUp {
            isBehind = true
        } else {
            pass(names)
        }
    }

    /// Passes on the changes of a replay, and the end of the wait for the metadata.
    func flush() {
        if isBehind || sessions.policy.isCatchingUp && !isCatchingUp { pass(nil) }
    }

    /// Renews the lease, and disconnects the stored users when it ends.
    func sweep() {
        let wasExpired = lease.isExpired
        lease.sweep()
        guard lease.isExpired != wasExpired else { return }
        pass([])
        guard lease.isExpired else { return shard.trace(.info, "stored users admitted again") }
        shard.trace(.warning, "stored users refused until this node reaches the meta leader")
        review.disconnectStoredUsers()
    }

    private func pass(_ names: [ByteString]?) {
        let old = sessions.policy
        isBehind = false
        sessions.policy.stored = meta.state.users
        sessions.policy.isCatchingUp = isCatchingUp
        shard.emit(.storedUsers(meta.state.users, isCatchingUp: isCatchingUp))
        for name in names ?? sessions.storedUsers.names + sessions.tokenUsers.names {
            review.storedUserChanged(name, since: old)
        }
    }
}
