public import WiberAuth
public import WiberBase
import WiberCluster
package import WiberMeta
import WiberShardContext

/// The stored users that a node has applied, as a copy that other threads can read.
public struct AppliedUsers: Sendable {
    /// The users.
    public let table: StoredUsers
    /// The index of the last meta entry that changed them.
    public let revision: UInt64
    /// Whether the cluster has a meta log, without which it stores no users.
    public let isReplicated: Bool

    /// Takes the copy, in O(1) time.
    public init(_ core: ShardCore) {
        table = core.cluster.meta.state.users
        revision = core.cluster.meta.state.usersRevision
        isReplicated = !core.shard.configuration.isMesh
    }

    /// The reason why the cluster would refuse some changes of an account's users.
    package static func refusal(
        of changes: [UserChange],
        in account: AccountName,
        _ core: ShardCore
    ) -> CommandRefusal? {
        core.cluster.users.refusal(of: changes, in: account)
    }

    /// Whether the account is a standby that has the users of its primary.
    public static func areCopies(in account: AccountName, _ core: ShardCore) -> Bool {
        let role = core.cluster.meta.state.role(of: account)
        return role.isFollowing && role.users.areCopies
    }
}
