import WiberAuth
package import WiberBase
import WiberClientProtocols
package import WiberPeerProtocol
import WiberShardContext
import WiberTransport

/// Applies the limits of each account to its connections
/// (docs/design/accounts.md#limits-and-fairness).
///
/// The limit on connections is for the whole cluster, so nodes tell each other their counts. If
/// they admit too many at the same time, the nodes with the higher numbers close their newest ones.
package final class ClientQuotas {
    /// Releases the state of a connection that is being closed.
    var expel: (ConnectionID, CloseReason) -> Void = { _, _ in }

    private let shard: ShardContext
    private let peers: PeerTable
    private let links: PeerTransport
    private let sessions: SessionTable
    private let router: NATSRouter
    private let announcer: InfoAnnouncer

    /// The maximum number of accounts for which another node's counts are kept.
    private static let remoteAccountsMax = 1 << 20

    private var shares: [AccountName: AccountShare] = [:]
    /// The accounts whose count of connections may have changed in this turn.
    private var changed: [AccountShare] = []
    private var remoteCounts: [AccountName: [NodeID: Int]] = [:]

    init(
        _ lower: FrontendDependencies,
        _ router: NATSRouter,
        _ announcer: InfoAnnouncer
    ) {
        shard = lower.shard
        peers = lower.transport.peers
        links = lower.transport.links
        sessions = router.sessions
        self.router = router
        self.announcer = announcer
    }

    // MARK: Connections

    /// Gives a connection that has authenticated the limits of its account.
    ///
    /// - Returns: `false` if the account has too many connections. The caller closes this one.
    func admit(_ session: Session) -> Bool {
        let share = share(of: session)
        if let share, Self.isCounted(session), let limit = share.limits.connections,
            share.connections.count + remoteCount(of: share, where: { _ in true }) >= limit
        {
            shard.tenancy.noteRefusal(by: .connections, in: share.name)
            return false
        }
        join(session, share)
        // The first INFO had the node's max_payload, so another must follow the first PONG.
        if session.limits.payloadBytes != nil { session.infoVersion = .max }
        return true
    }

    /// The notice for a connection beyond its account's limit.
    static var connectionsNotice: CloseNotice {
        let title = "maximum account active connections exceeded"
        let advice = ". Close another connection, or raise the account's max_connections."
        return CloseNotice(.accountConnections, title: title, .limit, title + advice)
    }

    /// Removes a connection from its account.
    func leave(_ session: Session) {
        guard let share = session.share else { return }
        count(session, -1, in: share)
        sessions.clientMemory.assign(session.ledger, to: nil)
    }

    private func join(_ session: Session, _ share: AccountShare?) {
        // An auth callout can give a user limits, even in a cluster without accounts.
        session.limits = SessionLimits(
            share?.limits ?? AccountLimits(),
            session.identity?.user?.token?.rights
        )
        guard let share else { return }
        count(session, 1, in: share)
        sessions.clientMemory.assign(session.ledger, to: share)
    }

    private func count(_ session: Session, _ change: Int, in share: AccountShare) {
        guard Self.isCounted(session) else { return }
        share.connections.count += change
        if share.limits.connections != nil { changed.append(share) }
    }

    /// The HTTP API must work in an account that has used up its connections.
    ///
    /// A leaf node is not a client.
    private static func isCounted(_ session: Session) -> Bool {
        session.identity?.origin != .inProcess && !session.port.isLeaf
    }

    /// `nil` before authentication, and in a cluster without tenants or limits.
    private func share(of session: Session) -> AccountShare? {
        guard shard.tenancy.isEnabled, session.identity?.user != nil else { return nil }
        let account = session.account
        if let share = shares[account] { return share }
        let share = AccountShare(account)
        share.reload(shard.accounts[account]?.limits ?? AccountLimits())
        shares[account] = share
        return share
    }

    private var sortedShares: [AccountShare] { shares.values.sorted { $0.name < $1.name } }

    // MARK: Reloading

    /// Applies changed accounts and users, and closes the connections that exceed a new limit.
    func reload() {
        guard shard.tenancy.isEnabled || !shares.isEmpty else { return }
        changed = sortedShares
        for share in changed { share.reload(shard.accounts[share.name]?.limits ?? AccountLimits()) }
        sessions.input.ratesChanged()
        for connection in sessions.connections {
            if let session = sessions[connection] { review(session) }
        }
        for share in sortedShares { closeExcess(of: share) }
    }

    private func review(_ session: Session) {
        let before = session.limits
        leave(session)
        join(session, share(of: session))
        let client = router.hub.clients[session.connection]
        if session.limits.payloadBytes != before.payloadBytes {
            session.infoVersion = .max
            client?.infoVersion = .max
            if let client, client.ping.hasSentPong { announcer.update(client) }
        }
        guard let limit = session.limits.subscriptions,
            sessions.adapters[session]?.subscriptionCount(of: session) ?? 0 > limit
        else { return }
        shard.tenancy.noteRefusal(by: .subscriptions, in: session.account)
        let advice = ". Connect again, and subscribe to at most \(limit) topics."
        let title = "maximum subscriptions exceeded"
        close(session, CloseNotice(.subscriptions, title: title, .limit, title + advice))
    }

    /// Closes the newest connections that the counts of the nodes before this one leave no space for.
    private func closeExcess(of share: AccountShare) {
        guard let limit = share.limits.connections else { return }
        let earlier = remoteCount(of: share) { $0.rawValue < shard.selfID.rawValue }
        let space = max(0, limit - earlier)
        guard share.connections.count > space else { return }
        let own = sessions.values.filter {
            $0.share === share && Self.isCounted($0)
                && router.hub.clients[$0.connection]?.isClosing != true
        }
        for session in own.sorted(by: { $0.connection.rawValue < $1.connection.rawValue })
            .dropFirst(space)
        {
            shard.tenancy.noteRefusal(by: .connections, in: share.name)
            close(session, Self.connectionsNotice)
        }
    }

    private func close(_ session: Session, _ notice: CloseNotice) {
        sessions.adapters[session]?.close(session, notice)
        expel(session.connection, notice.reason)
    }

    // MARK: Other nodes

    /// Sends the counts that have changed in this turn.
    func flush() {
        guard !changed.isEmpty else { return }
        var counts: [ConnectionCount] = []
        for share in changed {
            let count = share.limits.connections == nil ? 0 : share.connections.count
            guard count != share.connections.announced else { continue }
            share.connections.announced = count
            counts.append(ConnectionCount(UInt32(clamping: count), in: share.name))
        }
        changed = []
        for frame in Self.frames(counts) { links.broadcast(frame) }
    }

    /// Sends all counts to a peer whose link has just opened.
    package func sendCounts(to peerIndex: PeerIndex) {
        let counts = sortedShares.filter { $0.connections.announced > 0 }
            .map { ConnectionCount(UInt32(clamping: $0.connections.announced), in: $0.name) }
        for frame in Self.frames(counts) { links.send(frame, to: peerIndex) }
    }

    private static func frames(_ counts: [ConnectionCount]) -> [Frame] {
        stride(from: 0, to: counts.count, by: ConnectionCount.perFrameMax).map {
            .connectionCounts(Array(counts[$0...].prefix(ConnectionCount.perFrameMax)))
        }
    }

    /// Stores another node's counts, also for accounts that this node does not know yet.
    package func receive(_ counts: [ConnectionCount], from node: NodeID) {
        for entry in counts
        where remoteCounts.count < Self.remoteAccountsMax || remoteCounts[entry.account] != nil {
            remoteCounts[entry.account, default: [:]][node] =
                entry.count == 0 ? nil : Int(entry.count)
            if remoteCounts[entry.account]?.isEmpty == true { remoteCounts[entry.account] = nil }
            if let share = shares[entry.account] { closeExcess(of: share) }
        }
    }

    /// Discards the counts of a node whose link has closed.
    package func forgetCounts(of node: NodeID) {
        remoteCounts = remoteCounts.compactMapValues { counts in
            let others = counts.filter { $0.key != node }
            return others.isEmpty ? nil : others
        }
    }

    /// The connections on other nodes, without those of silent nodes, whose clients need to move.
    private func remoteCount(of share: AccountShare, where includes: (NodeID) -> Bool) -> Int {
        remoteCounts[share.name]?.reduce(0) {
            $0 + (peers.isUp($1.key) && includes($1.key) ? $1.value : 0)
        } ?? 0
    }

    var metrics: [Metric] {
        sortedShares.filter { $0.throttleCount > 0 }.map { share in
            var metric = Metric.counter(
                "wiber_account_throttled_total",
                "Times that a client was paused by the rate limit of its account, or after a slow operation.",
                share.throttleCount
            )
            metric.labels = [("account", share.name.description)]
            return metric
        }
    }
}
