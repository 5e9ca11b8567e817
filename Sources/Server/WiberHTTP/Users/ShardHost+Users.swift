import WiberAuth
import WiberBase
import WiberCredentials
import WiberManagementAPI
import WiberNIO
import WiberNode
import WiberShardContext

extension ShardHost {
    /// Waits until this node has applied every change of users that is committed.
    func confirmUsers() async throws {
        guard try await inspect({ AppliedUsers($0).isReplicated }) else { return }
        try await administer(.confirmState, in: Caller.current.account).reply()
    }

    /// The policy with the stored users that the shard has applied, and their revision.
    func appliedUsers() async throws -> (policy: AccessPolicy, revision: UInt64) {
        let applied = try await inspect { AppliedUsers($0) }
        var policy = authenticator.policy
        policy.stored = applied.table
        return (policy, applied.revision)
    }
}

extension APIFailure {
    /// The failure for a user that does not exist, or is in another account.
    static func noUser(_ name: ByteString) -> APIFailure {
        APIFailure(.notFound, "This account has no user \(name). `wiber user ls` lists the users.")
    }
}
