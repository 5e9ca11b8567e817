import WiberBase
import WiberLog
import WiberWire

/// What INFO says to clients, and when it says it again.
extension ShardCore {
    /// What INFO says to a client.
    func info(_ connection: ConnectionID, _ address: String) -> ServerInfo {
        var info = ServerInfo()
        info.serverID = "\(store.superblock.storeID)"
        info.serverName = configuration.nodeName
        info.version = configuration.version
        info.cluster = configuration.cluster
        info.clientID = connection.rawValue
        info.clientAddress = address
        if let own = peers.first(where: { $0.id == selfID })?.address {
            (info.host, info.port) = (own.forClients.host, own.forClients.port)
            (info.listenPort, info.httpPort) = (own.port, own.httpPort)
            info.httpAdvertise = own.advertised.http
        }
        info.urls = clientURLs
        info.payloadMax = limits.clients.payloadBytes
        info.isLameDuck = lameDuck != nil
        info.autoCreatesTopics = configuration.autoCreateTopics
        return info
    }

    /// The bytes for a client that exceeds the connection limit, as nats-server sends them.
    public func refusalOfClient() -> [UInt8] {
        var bytes: [UInt8] = []
        info(ConnectionID(rawValue: 0), "").write(into: &bytes)
        return bytes + Array("-ERR 'maximum connections exceeded'\r\n".utf8)
    }

    /// Where clients may go: the nodes that this one reaches, itself included.
    ///
    /// A node that reaches no majority names all of the configuration: who is cut off does not know
    /// which of the others are there. A node that announced its shutdown is always left out.
    var clientURLs: [String] {
        let peers = presentPeers
        guard peers.count > 1, configuration.advertisesNodes else { return [] }
        let reached = peers.filter { $0.id == selfID || $0.openLane != nil }
        let known = reached.count * 2 > peers.count ? reached : peers
        let staying = known.filter { $0.id == selfID ? lameDuck == nil : !$0.saidGoodbye }
        return staying.map { $0.address.forClients.description }
    }

    /// A lane opened or ended: clients may have to hear of it.
    func lanesChanged() {
        let urls = clientURLs
        guard urls != nats.announcedURLs else { return }
        nats.announcedURLs = urls
        nats.infoVersion &+= 1
    }

    /// Tells the clients that take INFO at any time what has changed, once a second at most, and not all at
    /// once: it is news when a node has died, and others wait for this one's vote.
    func announceInfo() {
        guard nats.toldInfoVersion != nats.infoVersion, nats.nextInfo <= time.now else { return }
        var left = 1_024
        for connection in nats.clients.keys.sorted(by: { $0.rawValue < $1.rawValue }) {
            guard let client = nats.clients[connection], client.hasPonged, mayTakeInfo(client)
            else { continue }
            guard left > 0 else {
                nats.nextInfo = time.now + .milliseconds(20)
                return
            }
            left -= 1
            renewInfo(client)
        }
        nats.toldInfoVersion = nats.infoVersion
        nats.nextInfo = time.now + .seconds(1)
    }

    private func mayTakeInfo(_ client: NATSClient) -> Bool {
        client.infoVersion != nats.infoVersion && client.options.protocolVersion >= 1
            && !client.isClosing
    }

    /// Sends INFO to a client that has not seen the present one, and takes it now.
    func renewInfo(_ client: NATSClient) {
        guard mayTakeInfo(client) else { return }
        client.infoVersion = nats.infoVersion
        info(client.connection, client.address).write(into: &client.output.tail)
        nats.touch(client)
    }
}
