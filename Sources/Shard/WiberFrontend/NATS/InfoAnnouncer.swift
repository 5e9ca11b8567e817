package import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberCluster
import WiberJetStream
import WiberPeerProtocol
import WiberShardContext
import WiberTransport

/// Builds the INFO message, and sends it again when it changes.
package final class InfoAnnouncer {
    private let shard: ShardContext
    private let peers: PeerTable
    private let router: NATSRouter
    private let contact: ClusterContact

    /// The URLs of each port in the current version of the INFO message.
    private var announcedURLs: [[String]] = [[], []]
    /// Increases with every change of the INFO message.
    private(set) var infoVersion: UInt64 = 0
    /// The version that all connected clients have been sent.
    private var announcedVersion: UInt64 = 0
    private var nextAnnouncement = Instant.zero

    init(_ lower: FrontendDependencies, _ router: NATSRouter) {
        shard = lower.shard
        peers = lower.transport.peers
        contact = lower.cluster.contact
        self.router = router
    }

    /// Whether this node has lost contact with the majority of its cluster.
    package var isCutOff: Bool { contact.isCutOff }

    /// The server IDs of the nodes that this node no longer hears.
    package var lostServers: [String] { contact.lostServers }

    /// Builds the INFO message for one client.
    func info(
        _ connection: ConnectionID,
        _ address: String,
        on port: ClientPort,
        nonce: String? = nil
    ) -> ServerInfo {
        var info = ServerInfo()
        info.serverID = shard.serverID
        info.serverName = shard.configuration.serverName
        info.version = shard.configuration.version
        info.cluster = shard.configuration.cluster
        info.clientID = connection.rawValue
        info.clientAddress = address
        if let own = peers.first(where: { $0.id == shard.selfID })?.address {
            let reached = own.forClients(of: port) ?? own.forClients
            (info.host, info.port) = (reached.host, reached.port)
            // Like nats-server, report a wildcard address as it is.
            info.host = shard.configuration.routes?.hostInInfo ?? info.host
            (info.listenPort, info.httpPort) = (own.port, own.httpPort)
            info.httpAdvertise = own.advertised.http
        }
        info.urls = urls(of: port)
        info.payloadMax = shard.limits.clients.payloadBytes
        info.isLameDuck = shard.isLameDuck
        info.isCutOff = isCutOff
        info.autoCreatesTopics = shard.configuration.autoCreateTopics
        info.hasJetStream = shard.configuration.jetStream.isEnabled
        info.apiLevel = APIResponse.level
        info.domain = shard.configuration.jetStream.domain
        info.requiresAuthentication = router.sessions.policy.on(port).isEnabled
        (info.nonce, info.tls) = (nonce, shard.configuration.tls)
        if port == .webSocket {
            (info.tls.clients, info.tls.allowsPlainClients) = (info.tls.webSocket, false)
        }
        return info
    }

    /// The bytes for a client that exceeds the connection limit, as nats-server sends them.
    package func refusalOfClient(on port: ClientPort) -> [UInt8] {
        // The form of a refusal depends on the version of MQTT, which is not known yet.
        guard !port.isMQTT else { return [] }
        if port == .application {
            return router.sessions.adapters.app?.refusal(CloseNotice(.connections), after: []) ?? []
        }
        var bytes: [UInt8] = []
        let own = info(ConnectionID(rawValue: 0), "", on: port)
        if port == .leaf {
            // Without an ID and URLs, a leaf would report that it has dialed the wrong port.
            var greeting = LeafGreeting()
            (greeting.serverID, greeting.serverName) = (own.serverID, own.serverName)
            (greeting.clientID, greeting.announcesAnswer) = (1, true)
            greeting.writeInfo(with: own, into: &bytes)
        } else {
            own.write(into: &bytes)
        }
        return bytes + Array("-ERR 'maximum connections exceeded'\r\n".utf8)
    }

    /// The addresses of a port on the nodes that this node can reach, including itself.
    ///
    /// A node that cannot reach a majority lists all nodes, because it cannot tell which of them
    /// are up. A mesh needs no majority. A node that has announced its shutdown is never listed.
    package func urls(of port: ClientPort) -> [String] {
        let peers = self.peers.present
        guard peers.count > 1, shard.configuration.advertisesNodes else { return [] }
        let reached = peers.filter { $0.id == shard.selfID || $0.openLink != nil }
        let isMesh = shard.configuration.isMesh
        // Announcing only this node would delay the announcement of its first link.
        guard !isMesh || reached.count > 1 || announcedURLs.contains(where: { !$0.isEmpty }) else {
            return []
        }
        let known = isMesh || reached.count * 2 > peers.count ? reached : peers
        let staying = known.filter { $0.id == shard.selfID ? !shard.isLameDuck : !$0.saidGoodbye }
        return staying.compactMap { $0.address.forClients(of: port)?.description }
    }

    /// Schedules a new INFO message if the client URLs changed, as when a peer link opens or
    /// closes.
    package func nodesChanged() {
        let urls = [.standard, .webSocket].map(urls)
        guard urls != announcedURLs else { return }
        announcedURLs = urls
        infoVersion &+= 1
    }

    /// Sends the new INFO to clients within a second.
    func infoChanged() { infoVersion &+= 1 }

    /// Sends the new INFO to clients at the end of this turn.
    package func announceNow() {
        infoChanged()
        nextAnnouncement = shard.now
    }

    /// Sends a changed INFO message to the clients that accept updates, at most once a second.
    ///
    /// Clients are updated in batches. INFO changes when a node fails, and updating all clients at
    /// once would delay this node's votes in the elections that follow.
    func announce() {
        guard announcedVersion != infoVersion, nextAnnouncement <= shard.now else { return }
        var remaining = 1_024
        for connection in router.hub.clients.keys.sorted(by: { $0.rawValue < $1.rawValue }) {
            guard let client = router.hub.clients[connection], client.ping.hasSentPong,
                needsUpdate(client)
            else { continue }
            guard remaining > 0 else {
                nextAnnouncement = shard.now + .milliseconds(20)
                return
            }
            remaining -= 1
            update(client)
        }
        announcedVersion = infoVersion
        nextAnnouncement = shard.now + .seconds(1)
    }

    /// Sends the current INFO message to a client that accepts updates and has an older one.
    func update(_ client: NATSClient) {
        guard needsUpdate(client) else { return }
        client.infoVersion = infoVersion
        info(for: client).write(into: &client.output.tail)
        router.hub.touch(client)
    }

    /// Builds the INFO message for a client that has logged in.
    func info(for client: NATSClient) -> ServerInfo {
        var own = info(client.connection, client.address, on: client.session.port)
        own.payloadMax = client.session.limits.payloadMax(within: shard.limits.clients)
        own.isSystemAccount = client.session.account == shard.accounts.system
        return own
    }

    private func needsUpdate(_ client: NATSClient) -> Bool {
        client.infoVersion != infoVersion && client.options.protocolVersion >= 1
            && !client.isClosing
    }
}
