package import WiberAuth
import WiberBackup
package import WiberBase
import WiberCluster
import WiberJetStream
import WiberMeta
import WiberShardContext

/// Answers `STANDBY.USERS` with the stored users of an account, and their hashes
/// (docs/design/backups.md#copied-users).
///
/// Other clients may subscribe to any inbox. So the response is not routed, and the frontend writes
/// it to the connection that has asked.
package struct UserExporter {
    /// The answer to every request that ``response(to:in:with:)`` does not take.
    static let forbidden = APIError(
        403,
        10_003,
        "Reading stored users needs a client connection in their account, and an `allow` rule for"
            + " exactly $JS.API.STANDBY.USERS."
    )

    private let shard: ShardContext
    private let meta: MetaStore
    /// Spares nearly all other requests a second parse of their subject.
    private let lastByte = Endpoint.standbyUsers.row.prefix.utf8.last

    init(_ lower: JetStreamDependencies) {
        shard = lower.shard
        meta = lower.cluster.meta
    }

    /// Returns the response, or `nil` for another subject or a user without the permission.
    package func response(
        to message: NATSPublish,
        in account: AccountName,
        with permissions: @autoclosure () -> Permissions?
    ) -> [UInt8]? {
        guard message.subject.last == lastByte, let subject = JetStreamSubject(message.subject),
            subject.endpoint == .standbyUsers,
            subject.domain.isEmpty
                || subject.domain.elementsEqual(shard.configuration.jetStream.domain.utf8),
            permissions()?.grants(.copyUsers) == true
        else { return nil }
        guard message.payload.count <= 1_024,
            let request = try? UserExportRequest.table.decode(Array(message.payload))
        else { return APIResponse.failure(.standbyUsers, .badRequest) }
        guard request.versionMin <= meta.state.usersRevision else {
            return APIResponse.failure(.standbyUsers, .unavailable)
        }
        var page = changes(for: request, in: account) ?? all(after: request.after, in: account)
        page.nonce = request.nonce
        page.version = meta.state.usersRevision
        let bytes = page.encoded
        shard.work.charge(formatted: bytes.count)
        return bytes
    }

    private func all(after name: ByteString, in account: AccountName) -> UserPage {
        let users = meta.state.users.page(of: account, after: name, limit: UserBlock.usersMax + 1)
        var page = UserPage(UserBlock(users, in: account))
        page.isLast = page.block.count == users.count
        return page
    }

    private func changes(for request: UserExportRequest, in account: AccountName) -> UserPage? {
        guard request.since > 0, request.since <= meta.state.usersRevision,
            let changed = meta.userJournal.names(of: account, since: request.since)
        else { return nil }
        shard.work.charge(steps: 16 * changed.count)
        let table = meta.state.users
        let rest = changed.filter { $0 > request.after }
        var names = Array(rest.prefix(UserBlock.usersMax))
        let users = names.compactMap { table[$0] }.filter { $0.account == account }
        var page = UserPage(UserBlock(users, in: account))
        if let next = users.dropFirst(page.block.count).first {
            names.removeAll { $0 >= next.name }
        }
        page.removed = names.filter { table[$0]?.account != account }
        page.isChanges = true
        page.isLast = names.count == rest.count
        return page
    }
}
