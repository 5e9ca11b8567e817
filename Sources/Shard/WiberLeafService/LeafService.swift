package import WiberAuth
import WiberBase
import WiberClientProtocols
package import WiberFrontend
import WiberJetStream
package import WiberShardContext
import WiberSubject
import WiberTransport

/// The leaf node connections of this node, both to its leaves and to its hubs
/// (docs/design/protocols.md#leaf-nodes).
package final class LeafService {
    /// The numbers of events since the start.
    struct Counters {
        var opened: UInt64 = 0
        var loops: UInt64 = 0
        var received: UInt64 = 0
        var sent: UInt64 = 0
        var dropped: UInt64 = 0
        var oversized: UInt64 = 0
        var lastOversizedAt: Instant?
    }

    package let routing: SubjectRouting
    let shard: ShardContext
    let peers: PeerTable
    let frontend: Frontend
    let settings: LeafSettings
    let accounts: LeafAccounts
    let dialer: LeafDialer
    let election: HubElection
    var counters = Counters()
    /// All connections, oldest first.
    private(set) var links: [LeafLink] = []

    /// The connections that still exchange their initial interest.
    private var starting: [LeafLink] = []
    private var unflushed: [LeafLink] = []
    /// The subscription that tells the other nodes of this node's port.
    private var portNotice: SubscriptionID?
    private var periodEnd: Instant

    /// Creates the service, and adds it to the frontend; `nil` unless the node accepts leaves or is one.
    package init?(_ lower: FrontendDependencies, _ frontend: Frontend) {
        guard let settings = lower.shard.configuration.leaves else { return nil }
        (self.settings, self.frontend, routing) = (settings, frontend, frontend.routing)
        (shard, peers) = (lower.shard, lower.transport.peers)
        accounts = LeafAccounts(shard.work, imports: shard.accounts.links)
        dialer = LeafDialer(shard, settings)
        election = HubElection(shard: shard, peers: peers, routing: routing)
        periodEnd = shard.now + ConsumerReplies.period
        routing.observe(accounts)
        frontend.install(leaf: self)
    }

    // MARK: Connections

    /// Takes over a connection that the host has opened to a hub, and sends CONNECT.
    package func dialed(_ connection: ConnectionID, _ greeting: HubGreeting) {
        guard let remote = dialer.take(connection) ?? move(to: connection, greeting) else {
            return shard.emit(.close(connection, reason: "not needed"))
        }
        var account = remote.settings.account
        if Mutant.leafAccountLost.isOn, !account.isGlobal {
            account = settings.remotes.last?.account ?? account
        }
        let session = frontend.openDialed(connection, greeting.address, in: account, for: self)
        attach(session, remote: remote)
        if let link = links.last { greetHub(greeting, on: link) }
    }

    /// Handles a failed attempt to connect, and returns whether it was to a hub.
    package func dialFailed(_ connection: ConnectionID, _ reason: String) -> Bool {
        guard let remote = dialer.take(connection) else {
            return dialer.takeSearch(connection) != nil
        }
        dialer.retry(remote, reason)
        return true
    }

    /// Looks for a better node of a Wiber cluster, while a connection's node is cut off or silent.
    private func watch(_ link: LeafLink) {
        guard let remote = link.remote, link.isEstablished, link.peer.isWiber,
            link.peer.cluster != link.peer.serverID  // A single node gives its ID as its cluster.
        else { return }
        let isCutOff = link.peer.isCutOff
        let silence = link.routed.silence
        switch link.watch.step(isCutOff: isCutOff, silence: silence, at: shard.now) {
        case .ping: link.routed.write { $0.appendLiteral("PING\r\n") }
        case .search: dialer.search(remote)
        case nil: break
        }
    }

    /// Closes the connection to a hub and returns that hub, if a search has found a better node.
    ///
    /// That node must have lost the old one too, because silence may only mean a slow link.
    private func move(to connection: ConnectionID, _ greeting: HubGreeting) -> LeafDialer.Remote? {
        shard.work.charge(formatted: greeting.info.count)
        guard let (remote, url) = dialer.takeSearch(connection),
            let old = links.first(where: { $0.remote === remote }), old.isEstablished,
            old.watch.isSuspect,
            let info = greeting.info.withUnsafeBytes({ LeafGreeting($0) }), !info.isCutOff,
            info.lostServers.contains(old.peer.serverID)
        else { return nil }
        old.problem = "The hub's node is cut off from its cluster, so this node moves to another."
        old.routed.close(.clientClosed)
        release(old)
        dialer.adopt(url, for: remote)
        return remote
    }

    private func attach(_ session: Session, remote: LeafDialer.Remote?) {
        routing.attach(session) { routed in
            let link = LeafLink(routed, remote: remote, self)
            links.append(link)
            return link
        }
    }

    /// Begins to use a connection whose handshake is complete, or lets it stand by.
    func establish(_ link: LeafLink) {
        link.state = .standby
        counters.opened += 1
        if let remote = link.remote { dialer.didConnect(remote) }
        let role: [(String, any UTF8Text)] = [
            ("role_of_server", link.isSpoke ? "hub" : "leaf"), ("domain", link.peer.domain),
        ]
        shard.trace(.info, "leaf node connection established", link.facts + role)
        if link.isSpoke { elect(link) } else { activate(link) }
    }

    private func elect(_ link: LeafLink) {
        switch election.review(link) {
        case .won: if link.state == .standby { activate(link) }
        case .undecided: break
        case .lost:
            // The hub forgets this cluster's interest in one step, and the next connection stands by.
            guard link.state == .active else { return }
            link.problem = "Another node of this cluster now carries the traffic to the hub."
            link.routed.close(.clientClosed)
        }
    }

    private func activate(_ link: LeafLink) {
        let account = accounts[link.account]
        if !account.detectsLoops {
            account.detectsLoops = true
            let name = (0..<2).map { _ in String(shard.random.next(), radix: 36) }.joined()
            _ = routing.announce(LeafRules.loopPrefix + name.utf8, in: link.account)
            updateServed(in: link.account)
        }
        (link.state, link.walk) = (.active, LeafInterest.Walk())
        account.interest.links.append(link)
        starting.append(link)
        if link.isSpoke, peers.present.count > 1 {
            shard.trace(.info, "this node carries the cluster's traffic to the hub", link.facts)
        }
    }

    /// Releases the state of a connection that is closing.
    private func release(_ link: LeafLink) {
        guard link.state != .closed else { return }
        let wasEstablished = link.state == .standby || link.state == .active
        (link.state, link.walk, link.waiting) = (.closed, nil, WaitingInterest())
        links.removeAll { $0 === link }
        accounts[link.account].interest.links.removeAll { $0 === link }
        election.withdraw(link)
        let problem = link.problem ?? "The connection has ended."
        if let remote = link.remote { dialer.retry(remote, wasEstablished ? nil : problem) }
        if wasEstablished {
            shard.trace(.warning, "leaf node connection closed", link.facts + [("reason", problem)])
        } else if link.remote == nil, link.problem != nil {
            shard.trace(
                .warning,
                "leaf node connection refused",
                link.facts + [("reason", problem)]
            )
        }
    }

    // MARK: Turns

    /// Whether ``resume()`` or ``endTurn()`` has work.
    package var hasLeftovers: Bool {
        !unflushed.isEmpty
            || starting.contains { !$0.waiting.isEmpty || $0.walk != nil && !$0.isCongested }
    }

    /// Continues to exchange the initial interest of new connections, within one budget.
    package func resume() {
        guard !starting.isEmpty else { return }
        shard.work.perform(.routing) {
            let limit = shard.work.used + shard.work.budget
            for link in starting {
                // The hub must not send requests before their replies can reach it.
                while shard.work.used < limit, let (interest, weight) = link.waiting.take() {
                    subscribe(link, to: interest, weight: weight)
                }
                accounts[link.account].interest.continueWalk(of: link, until: limit)
            }
        }
        starting.removeAll { $0.walk == nil && $0.waiting.isEmpty }
        // Rotate the list so that one large account cannot delay the others.
        if starting.count > 1 { starting.append(starting.removeFirst()) }
    }

    /// Notes that a connection has output of which the router does not know.
    func flushLater(_ link: LeafLink) {
        link.hasUnflushedInterest = true
        unflushed.append(link)
    }

    /// Lets the router send the interest that this turn has written.
    package func endTurn() {
        while let link = unflushed.popLast() {
            link.hasUnflushedInterest = false
            link.routed.memoryChanged()
        }
    }

    /// Dials the hubs and chooses among their connections, about ten times a second.
    package func advance() {
        for link in links where link.routed.isClosing { release(link) }
        for link in links where link.isSpoke && link.isEstablished { elect(link) }
        guard !shard.isLameDuck, !shard.isStopping else {
            if let id = portNotice.take() { routing.withdraw(id) }
            return
        }
        if portNotice == nil, let address = ownAddress {
            portNotice = routing.announce(
                LeafAccounts.addressPrefix + address.description.utf8,
                in: .global
            )
        }
        for link in links { watch(link) }
        // A node that has just started knows neither the topics nor the other nodes' claims.
        if !routing.holdsRequests { dialer.dial() }
    }

    // MARK: Settings

    /// Applies reloaded accounts and mappings.
    package func reload() {
        for link in links where shard.accounts[link.account] == nil {
            link.fail(.authentication, "Authorization Violation", "The account was removed.")
        }
        for name in accounts.linked { updateServed(in: name) }
        accounts.reload(imports: shard.accounts.links, routing)
    }

    /// Announces the subjects that every node answers or maps, although nothing subscribes to them.
    private func updateServed(in name: AccountName) {
        var patterns = routing.mappedPatterns(in: name)
        if hasJetStream(name) {
            let domain = shard.configuration.jetStream.domain
            patterns.append(Array("\(Endpoint.apiRoot)>".utf8))
            if !domain.isEmpty {
                patterns.append(Array("\(Endpoint.apiRoot(ofDomain: domain))>".utf8))
            }
        }
        if name == shard.accounts.system { patterns.append(Array("$SYS.REQ.>".utf8)) }
        let (account, old) = (accounts[name], accounts[name].served)
        account.served = patterns.map { Interest(subject: $0, queue: nil, account: name) }
            .filter { !$0.isPrivate }
        guard account.served != old else { return }
        for interest in account.served { account.interest.record(interest, from: nil, change: 1) }
        for interest in old { account.interest.record(interest, from: nil, change: -1) }
    }

    func hasJetStream(_ account: AccountName) -> Bool {
        shard.configuration.jetStream.isEnabled && shard.accounts[account]?.jetStream != nil
    }

    /// The address at which leaves reach this node; `nil` if it has no leaf node port.
    var ownAddress: HostPort? {
        guard let port = settings.port else { return nil }
        let bound = settings.host.flatMap { ["0.0.0.0", "::"].contains($0) ? nil : $0 }
        let own = peers.first { $0.id == shard.selfID }?.address ?? shard.ownAddress
        return settings.advertised
            ?? HostPort(host: bound ?? own?.forClients.host ?? "", port: port)
    }

    /// The addresses for `leafnode_urls`.
    var urls: [String] {
        let own = ownAddress.map { [$0.description] } ?? []
        let others = settings.advertisesNodes ? accounts.peerAddresses.sorted() : []
        return own + others.filter { !own.contains($0) }
    }
}

extension LeafService: RoutedAdapter {
    package func welcome(_ session: Session, nonce: String?) -> [UInt8] {
        info(greeting(for: nil), to: session, nonce: nonce)
    }

    package func greeting(in bytes: UnsafeRawBufferPointer, _ policy: AccessPolicy) -> Greeting? {
        switch LeafScanner.next(in: bytes, payloadMax: 0) {
        case .needMore: return nil
        case .operation(.connect(let json), _):
            let greeting = LeafGreeting(json)
            return Greeting(login: greeting?.login, name: greeting?.serverName ?? "")
        case .operation, .failed: return Greeting(login: nil)
        }
    }

    package func refusal(_ notice: CloseNotice, after input: [UInt8]) -> [UInt8] {
        routing.natsAdapter.refusal(notice, after: input)
    }

    package func open(_ session: Session) {
        if session.identity?.user == nil, let account = settings.account {
            session.account = account
        }
        attach(session, remote: nil)
    }

    package func closed(_ session: Session) {
        routing.detach(session)
        if let link = link(of: session) { release(link) }
    }

    package func permissionsChanged(_ session: Session) {
        guard let link = link(of: session) else { return }
        link.problem = "The user's permissions have changed, so the leaf must connect again."
        link.routed.close(.clientClosed)
    }

    private func link(of session: Session) -> LeafLink? {
        links.first { $0.routed.connection == session.connection }
    }

    package func sweep() {
        let urls = urls
        let isCutOff = frontend.announcer.isCutOff
        for link in links {
            if link.isEstablished, link.remote == nil,
                link.sentURLs != urls || link.sentCutOff != isCutOff
            {
                link.sentURLs = urls
                link.sentCutOff = isCutOff
                link.routed.write {
                    $0 += info(greeting(for: nil), to: link.routed.session, nonce: nil)
                }
            }
            guard !link.isEstablished,
                shard.now.since(link.routed.session.since) > handshakeTimeout(of: link)
            else { continue }
            let text = "The handshake took too long. Check that the address is a leaf node port."
            link.fail(.authenticationTimeout, "Authentication Timeout", text)
        }
        guard periodEnd <= shard.now else { return }
        periodEnd = shard.now + ConsumerReplies.period
        for name in accounts.linked { accounts[name].replies.endPeriod(routing) }
    }

    /// The time for TLS and CONNECT, or for the hub's check of the credentials.
    private func handshakeTimeout(of link: LeafLink) -> Instant.Span {
        let given = frontend.sessions.policy(of: link.routed.session).timeout
        return Instant.Span(
            nanoseconds: given.nanoseconds + shard.configuration.tls.timeout.nanoseconds
                + Instant.Span.seconds(10).nanoseconds
        )
    }
}
