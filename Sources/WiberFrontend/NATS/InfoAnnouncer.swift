import WiberBase
import WiberLog
import WiberShard
import WiberStorage
import WiberTransport
import WiberWire

/// Builds the INFO message, and sends it again when it changes.
///
/// What INFO says to clients, and when it says it again.
package final class InfoAnnouncer {
    private let shard: ShardContext
    private let log: LogScheduler
    private let peers: PeerTable
    private let router: NATSRouter

    /// The addresses that clients have been given.
    private var announcedURLs: [String] = []
    /// Increases with every change of the INFO message.
    private(set) var infoVersion: UInt64 = 0
    /// The version that all connected clients have been sent.
    private var toldInfoVersion: UInt64 = 0
    private var nextInfo = Instant.zero

    init(_ lower: FrontendDependencies, _ router: NATSRouter) {
        shard = lower.shard
        log = lower.storage.log
        peers = lower.transport.peers
        self.router = router
    }

    /// What INFO says to a client.
    func info(_ connection: ConnectionID, _ address: String) -> ServerInfo {
        var info = ServerInfo()
        info.serverID = "\(log.store.superblock.storeID)"
        info.serverName = shard.configuration.nodeName
        info.version = shard.configuration.version
        info.cluster = shard.configuration.cluster
        info.clientID = connection.rawValue
        info.clientAddress = address
        if let own = peers.first(where: { $0.id == shard.selfID })?.address {
            (info.host, info.port) = (own.forClients.host, own.forClients.port)
            (info.listenPort, info.httpPort) = (own.port, own.httpPort)
            info.httpAdvertise = own.advertised.http
        }
        info.urls = clientURLs
        info.payloadMax = shard.limits.clients.payloadBytes
        info.isLameDuck = shard.isLameDuck
        info.autoCreatesTopics = shard.configuration.autoCreateTopics
        return info
    }

    /// The bytes for a client that exceeds the connection limit, as nats-server sends them.
    package func refusalOfClient() -> [UInt8] {
        var bytes: [UInt8] = []
        info(ConnectionID(rawValue: 0), "").write(into: &bytes)
        return bytes + Array("-ERR 'maximum connections exceeded'\r\n".utf8)
    }

    /// Where clients may go: the nodes that this one reaches, itself included.
    ///
    /// A node that reaches no majority names all of the configuration: who is cut off does not know
    /// which of the others are there. A node that announced its shutdown is always left out.
    var clientURLs: [String] {
        let peers = self.peers.present
        guard peers.count > 1, shard.configuration.advertisesNodes else { return [] }
        let reached = peers.filter { $0.id == shard.selfID || $0.openLink != nil }
        let known = reached.count * 2 > peers.count ? reached : peers
        let staying = known.filter { $0.id == shard.selfID ? !shard.isLameDuck : !$0.saidGoodbye }
        return staying.map { $0.address.forClients.description }
    }

    /// A lane opened or ended: clients may have to hear of it.
    package func nodesChanged() {
        let urls = clientURLs
        guard urls != announcedURLs else { return }
        announcedURLs = urls
        infoVersion &+= 1
    }

    /// Tells the clients that take INFO at any time what has changed, once a second at most, and not all at
    /// once: it is news when a node has died, and others wait for this one's vote.
    func announceInfo() {
        guard toldInfoVersion != infoVersion, nextInfo <= shard.now else { return }
        var left = 1_024
        for connection in router.nats.clients.keys.sorted(by: { $0.rawValue < $1.rawValue }) {
            guard let client = router.nats.clients[connection], client.hasPonged,
                mayTakeInfo(client)
            else { continue }
            guard left > 0 else {
                nextInfo = shard.now + .milliseconds(20)
                return
            }
            left -= 1
            renewInfo(client)
        }
        toldInfoVersion = infoVersion
        nextInfo = shard.now + .seconds(1)
    }

    private func mayTakeInfo(_ client: NATSClient) -> Bool {
        client.infoVersion != infoVersion && client.options.protocolVersion >= 1
            && !client.isClosing
    }

    /// Sends INFO to a client that has not seen the present one, and takes it now.
    func renewInfo(_ client: NATSClient) {
        guard mayTakeInfo(client) else { return }
        client.infoVersion = infoVersion
        info(client.connection, client.address).write(into: &client.output.tail)
        router.nats.touch(client)
    }

    /// Sends the new INFO to clients within a second.
    func infoChanged() { infoVersion &+= 1 }

    /// Sends the new INFO to clients at the end of this turn.
    package func announceNow() {
        infoChanged()
        nextInfo = shard.now
    }
}
