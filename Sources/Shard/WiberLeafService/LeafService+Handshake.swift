import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberFrontend
import WiberJetStream
import WiberPeerProtocol
import WiberShardContext
import WiberTransport

/// The handshake: INFO from the accepting side, CONNECT, and a second INFO with the permissions.
extension LeafService {
    /// Performs an operation, or closes the connection if its state does not allow that.
    func perform(_ operation: LeafOperation, on link: LeafLink) {
        switch (operation, link.state) {
        case (.ping, _): link.routed.write { $0.appendLiteral("PONG\r\n") }
        case (.pong, _): link.routed.didReceivePong()
        case (.ignored, _), (_, .closed): break
        case (.error(let text), _): noteError(text, on: link)
        case (.connect(let json), .awaitsConnect):
            if let greeting = parse(json, on: link) { accept(greeting, on: link) }
        case (.info(let json), .awaitsAnswer), (.info(let json), .standby),
            (.info(let json), .active):
            if let greeting = parse(json, on: link) { update(greeting, on: link) }
        case (.interest(let subject, let queue, let weight), .standby),
            (.interest(let subject, let queue, let weight), .active):
            receive(interestIn: subject, queue: queue, weight: weight, on: link)
        case (.message(let message), .active): receive(message, on: link)
        case (.message, .standby): counters.dropped += 1
        case (.connect, _), (.info, .awaitsConnect), (.interest, _), (.message, _):
            let text = "The other server sent an operation out of order. Check its version."
            link.fail(.protocolViolation, "Protocol Violation", text)
        }
    }

    private func parse(_ json: UnsafeRawBufferPointer, on link: LeafLink) -> LeafGreeting? {
        shard.work.charge(formatted: json.count)
        if let greeting = LeafGreeting(json) { return greeting }
        link.fail(
            .parseError,
            "Parse Error",
            "The other server sent invalid JSON. Check its version."
        )
        return nil
    }

    private func noteError(_ error: UnsafeRawBufferPointer, on link: LeafLink) {
        let text = error.prefix(300).filter { $0 >= 0x20 }
        let isFirst = link.problem == nil
        link.problem = "The other server reported \(String(decoding: text, as: UTF8.self))."
        shard.work.charge(formatted: text.count)
        let lasting = ["Loop detected", "Permissions Violation", "same cluster name"].filter {
            part in
            text.indices.contains { text[$0...].starts(with: part.utf8) }
        }
        if lasting.first == "Loop detected" { counters.loops += 1 }
        if !lasting.isEmpty {
            link.remote?.waitsLong = true
            link.routed.close(.clientClosed)
        } else if isFirst, link.isEstablished {
            shard.trace(
                .warning,
                "error on a leaf node connection",
                link.facts + [("error", link.problem ?? "")]
            )
        }
    }

    // MARK: This side

    /// The name by which other servers recognize all nodes of this cluster.
    ///
    /// A single node gives its ID, because many have the default name.
    private var clusterName: String {
        shard.configuration.hasPeers || peers.present.count > 1
            ? shard.configuration.cluster : shard.serverID
    }

    /// The facts about this node, and about `account` if it is known.
    func greeting(for account: AccountName?) -> LeafGreeting {
        var own = LeafGreeting()
        (own.serverID, own.serverName) = (shard.serverID, shard.configuration.serverName)
        (own.cluster, own.account) = (clusterName, account?.description ?? "")
        (own.hasHeaders, own.domain) = (true, shard.configuration.jetStream.domain)
        own.payloadMax = shard.limits.clients.payloadBytes
        own.hasJetStream = account.map(hasJetStream) ?? shard.configuration.jetStream.isEnabled
        return own
    }

    func info(_ greeting: LeafGreeting, to session: Session, nonce: String?) -> [UInt8] {
        var own = greeting
        (own.clientID, own.urls, own.announcesAnswer) = (session.connection.rawValue, urls, true)
        own.payloadMax = session.limits.payloadMax(within: shard.limits.clients)
        own.isCutOff = frontend.announcer.isCutOff
        own.lostServers = frontend.announcer.lostServers
        var extra = ServerInfo()
        (extra.version, extra.apiLevel) = (shard.configuration.version, APIResponse.level)
        (extra.host, extra.port) = (ownAddress?.host ?? "", ownAddress?.port ?? 0)
        extra.requiresAuthentication = frontend.sessions.policy(of: session).isEnabled
        extra.nonce = nonce
        extra.isSystemAccount = session.account == shard.accounts.system
        if session.port == .leaf { extra.tls.leaf = shard.configuration.tls.leaf }
        var bytes: [UInt8] = []
        own.writeInfo(with: extra, into: &bytes)
        return bytes
    }

    // MARK: Accepting

    private func accept(_ greeting: LeafGreeting, on link: LeafLink) {
        link.peer = greeting
        link.peer.login = Login()
        guard !greeting.isMisdirected else {
            let text = "A client has connected to the leaf node port. Give it the client port."
            return link.fail(.wrongPort, "attempted to connect to leaf node port", text)
        }
        var own = self.greeting(for: link.account)
        if let permissions = link.routed.permissions {
            (own.imports, own.exports) = (permissions.subscribe, permissions.publish)
            // Only this side knows which replies are permitted.
            if permissions.responses != nil { own.exports.allow = nil }
        }
        var outgoing = own.imports
        outgoing.deny += greeting.denied
        link.rules.restrict(incoming: own.exports, outgoing: outgoing)
        guard join(link, isSpoke: greeting.isHub) else { return }
        link.isIsolated = link.isIsolated || greeting.isIsolated
        replaceStale(by: link)
        own.isAnswer = true
        link.sentURLs = urls
        link.sentCutOff = frontend.announcer.isCutOff
        link.routed.write { $0 += info(own, to: link.routed.session, nonce: nil) }
        establish(link)
    }

    /// Closes an earlier connection of the same server, whose end this node may not have noticed.
    private func replaceStale(by link: LeafLink) {
        guard !link.peer.serverName.isEmpty, !link.peer.account.isEmpty else { return }
        shard.work.charge(steps: links.count)
        for old in links
        where old.isEstablished && old.remote == nil && old.account == link.account
            && old.origin == link.origin && old.peer.serverName == link.peer.serverName
            && old.peer.account == link.peer.account
        {
            let text =
                "The server has connected again. If this repeats, give each server its own name."
            old.fail(.duplicateLeaf, CloseReason.duplicateLeaf.rawValue, text)
        }
    }

    // MARK: Dialing

    /// Answers the first INFO of a hub.
    func greetHub(_ greeting: HubGreeting, on link: LeafLink) {
        guard let remote = link.remote,
            let info = greeting.info.withUnsafeBytes({ parse($0, on: link) })
        else { return }
        link.peer = info
        guard info.clientID != 0, info.announcesAnswer || !info.urls.isEmpty else {
            let text =
                "The address is not a leaf node port. Use the port of the hub's leafnodes block."
            return link.fail(.wrongPort, "attempted to connect to wrong port", text)
        }
        var own = self.greeting(for: link.account)
        (own.login, own.isHub) = (greeting.login, remote.settings.isHub)
        own.denied = Self.rules(remote.settings.deniedImports)
        link.routed.write { own.writeConnect(into: &$0) }
        update(info, on: link, isAnswer: !info.announcesAnswer)
    }

    /// Applies an INFO, which has new addresses or answers CONNECT.
    private func update(_ info: LeafGreeting, on link: LeafLink, isAnswer: Bool = false) {
        guard let remote = link.remote else { return }
        dialer.learn(info.urls, for: remote)
        link.peer.isCutOff = info.isCutOff
        guard isAnswer || info.isAnswer else { return }
        guard link.state == .awaitsAnswer else {
            guard info.imports != link.peer.imports || info.exports != link.peer.exports else {
                return
            }
            link.problem = "The hub has changed the permissions, so this node connects again."
            return link.routed.close(.clientClosed)
        }
        link.peer = info
        var (incoming, outgoing) = (info.imports, info.exports)
        incoming.deny += Self.rules(remote.settings.deniedImports)
        outgoing.deny += Self.rules(remote.settings.deniedExports)
        link.rules.restrict(incoming: incoming, outgoing: outgoing)
        if join(link, isSpoke: !remote.settings.isHub) { establish(link) }
    }

    private static func rules(_ patterns: [ByteString]) -> [SubjectRule] {
        patterns.compactMap { SubjectRule($0.text) }
    }

    // MARK: Both sides

    /// Gives a connection its origin and its JetStream rules, or closes it if the sides conflict.
    private func join(_ link: LeafLink, isSpoke: Bool) -> Bool {
        let (own, peer) = (greeting(for: link.account), link.peer)
        let isSystem = link.account == shard.accounts.system
        link.routed.setName(peer.serverName, version: peer.version)
        if peer.cluster.utf8.contains(0x20) {
            let text = "The other cluster's name has a space. Rename it."
            link.fail(.protocolViolation, "cluster name cannot contain spaces", text)
        } else if peer.cluster == own.cluster {
            link.remote?.waitsLong = true
            let text = "Both clusters are named \(own.cluster). Rename one."
            link.fail(.sameCluster, "remote leafnode has same cluster name", text)
        } else if isSystem, shard.configuration.jetStream.isEnabled, !own.domain.isEmpty,
            peer.domain == own.domain
        {
            refuseExtension(link)
        }
        guard !link.routed.isClosing else { return false }
        let names = [
            peer.cluster, peer.serverName, peer.serverID, "#\(link.routed.connection.rawValue)",
        ]
        let name = names.first { !$0.isEmpty } ?? ""
        // Each account of a hub has other subscribers, and so needs a connection of its own.
        link.origin = LeafOrigin(name: isSpoke ? "\(name) \(peer.account)" : name, isHub: isSpoke)
        link.isIsolated = settings.isolatesLeaves
        link.rules.separate(own, from: peer, isSpoke: isSpoke)
        guard isSystem else { return true }
        link.rules.blockReplication()
        shard.trace(
            .info,
            "the system account is connected, but JetStream stays separate",
            link.facts
        )
        return true
    }

    /// Closes a connection on which a nats-server would wait to join this cluster's Raft groups.
    func refuseExtension(_ link: LeafLink) {
        link.remote?.waitsLong = true
        let text =
            "Wiber cannot share a JetStream domain over a leaf node connection."
            + " Give each side its own domain, or do not connect the system accounts."
        link.fail(.protocolViolation, text, text)
    }
}
