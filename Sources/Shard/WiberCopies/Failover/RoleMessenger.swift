import WiberBase
import WiberCluster
import WiberDelivery
import WiberJetStream
import WiberMeta
import WiberPeerProtocol
import WiberShardContext

/// Tells the other cluster of an account's role until it has reacted
/// (docs/design/standby.md#roles-and-epochs).
///
/// A standby thereby closes or opens its primary, and a promoted account closes the old primary. An
/// old primary instead looks for the remote through which it can follow.
final class RoleMessenger: RoleTask {
    private static let noPermission =
        "The other cluster cannot be closed. The remote's user needs an `allow` rule for exactly"
        + " $JS.API.STANDBY.CLOSE."

    private var clients: [ByteString: PrimaryClient] = [:]

    override func run() {
        for name in clients.keys.sorted() { clients[name]?.run() }
        super.run()
    }

    override func close() {
        for name in clients.keys.sorted() { clients[name]?.close() }
        super.close()
    }

    override func attempt() {
        let known = role.remote
        let all = context.shard.remotes.filter { $0.account == owner }.map(\.name)
        find(among: known.isEmpty ? all[...] : [known])
    }

    /// Asks the remotes for their roles, until one is the other cluster.
    private func find(among remotes: ArraySlice<ByteString>) {
        guard let remote = remotes.first else {
            return retry(
                because: role.remote.isEmpty
                    ? "No remote leads to the other cluster. Add one to `remotes` on every node, and send them SIGHUP."
                    : "Remote \(role.remote) does not answer, or refuses the remote's user."
            )
        }
        var query = StreamListRequest()
        query.listsHidden = true
        query.offset = Int64(Int32.max)
        client(remote).ask(Endpoint.streamNames.path(), StreamListRequest.table.encode(query)) {
            [unowned self] response in
            guard isCurrent else { return }
            guard let page = try? StreamNames.table.decode(response.get().bytes),
                let other = page.primary,
                !role.remote.isEmpty || role.isPartner(other)
            else { return find(among: remotes.dropFirst()) }
            if role.state == .closed { return follow(remote) }
            tell(other, on: remote, mayClose: page.mayClose)
        }
    }

    private func follow(_ remote: ByteString) {
        let settings = RoleRequest.supervisorSettings(following: remote)
        local.ask(Endpoint.streamCreate.path(TopicConfiguration.supervisorName), settings) {
            [unowned self] response in
            guard case .failure(let failure) = response else { return retry(because: "") }
            retry(because: "The standby cannot be started: \(failure.text)")
        }
    }

    private func tell(_ other: AccountRole, on remote: ByteString, mayClose: Bool) {
        var message = role
        message.usersOwner = ByteString(context.shard.configuration.cluster)
        var expected = other
        expected.learn(of: message)
        guard expected != other else { return conclude(from: other, on: remote) }
        guard mayClose else { return giveUp(on: other, because: Self.noPermission) }
        client(remote).ask(Endpoint.standbyClose.path(), AccountRole.table.encode(message)) {
            [unowned self] response in
            guard case .failure(let failure) = response else {
                return retry(because: role.note.text)
            }
            guard failure.problem == .denied else {
                return retry(because: "Remote \(remote) does not answer.")
            }
            giveUp(on: other, because: failure.text)
        }
    }

    /// Undoes a switchover that the primary refuses, and otherwise keeps trying.
    private func giveUp(on other: AccountRole, because reason: String) {
        change { role in
            if role.state == .cancelling, other.state == .primary { role.abandonSwitchover() }
            if role.state == .switching { try? role.undoSwitchover() }
            role.note = Self.note(reason)
        }
    }

    /// Takes the next step, once a message would change nothing in the other cluster.
    private func conclude(from other: AccountRole, on remote: ByteString) {
        change { role in
            switch role.state {
            case .switching where other.isClosed(for: role): role.note = ""
            case .switching:
                try? role.undoSwitchover()
                role.note = "Another command has changed the role of the primary."
            case .cancelling:
                let reason = initial.note
                role.abandonSwitchover()
                role.note = reason
            case .primary where other.outranks(role):
                var winner = other
                winner.usersOwner = remote
                role.learn(of: winner)
            case .primary:
                // The old primary may still be about to follow, or to take writes again.
                guard other.state != .promoting,
                    other.state != .closed || !other.hasTask || !other.note.isEmpty
                else { return }
                role.owesNotice = false
                role.isFollowed = other.isFollowing && other.followed == role.identity
                role.note = ""
            case .closed, .standby, .promoting: break
            }
        }
    }

    private func client(_ remote: ByteString) -> PrimaryClient {
        let client =
            clients[remote]
            ?? PrimaryClient(remote, in: owner, context.shard, links) { [unowned self] in
                context.scheduler.wake(self)
            }
        clients[remote] = client
        return client
    }
}

extension StreamNames {
    /// The role of the account that has answered, or `nil` if its server cannot be a primary.
    var primary: AccountRole? {
        guard protocolVersion == Self.currentProtocol, let role, role.identity != 0,
            role.epoch < AccountRole.epochEnd
        else { return nil }
        return role
    }
}
