package import WiberBase
package import WiberPeerProtocol
package import WiberShardContext

/// Carries byte streams between nodes as frames on their links
/// (docs/design/security.md#peers-and-tunnels).
///
/// A tunnel has a connection ID, and components write to it, pause it and close it with the same
/// effects as a socket. This class performs those effects in place of the host.
///
/// A tunnel ends with either link to its peer, so its bytes arrive in order and without gaps.
/// Closing it discards the bytes that cannot be sent at once.
package final class PeerTunnels {
    private let shard: ShardContext
    private let peers: PeerTable
    private let links: PeerTransport
    unowned var delegate: (any TunnelDelegate)?

    /// The unacknowledged bytes at which all tunnels to a peer stop sending.
    ///
    /// This bounds the delay of Raft's frames, and the input of a tunnel after it has paused.
    static let window = 1 << 20
    /// A tunnel becomes unwritable above the high backlog, and writable again at the low one.
    private static let waterMark = (low: 256 << 10, high: 1 << 20)

    private var tunnels: [ConnectionID: Tunnel] = [:]
    private var tunnelOfKey: [Tunnel.Key: Tunnel] = [:]
    private(set) var bytesInFlight: [NodeID: Int] = [:]
    /// The tunnels that have changed or wait to send, in the order in which they are served.
    private var touched: [Tunnel] = []

    init(_ shard: ShardContext, _ peers: PeerTable, _ links: PeerTransport) {
        self.shard = shard
        self.peers = peers
        self.links = links
    }

    // MARK: Opening and ending

    /// Whether both links to another node are open, as a tunnel requires.
    package func canReach(_ node: NodeID) -> Bool {
        guard let index = peers.index(of: node) else { return false }
        return peers[index].openLink != nil && peers[index].incoming != nil
    }

    /// Opens a tunnel to a reachable node, which learns of it with the first write.
    package func open(to node: NodeID) -> ConnectionID {
        add(Tunnel.Key(node: node.node, id: shard.token(), isOwn: true)).connection
    }

    /// Whether the other end of a tunnel has responded.
    package func isConfirmed(_ connection: ConnectionID) -> Bool {
        tunnels[connection]?.isConfirmed == true
    }

    /// Ends all tunnels with a node, because some of their frames may be lost.
    package func linkEnded(_ node: NodeID) {
        let ended = tunnels.values.filter { $0.key.node == node }
        for tunnel in ended.sorted(by: { $0.connection.rawValue < $1.connection.rawValue }) {
            tunnel.abort()
            touch(tunnel)
        }
    }

    private func add(_ key: Tunnel.Key) -> Tunnel {
        let tunnel = Tunnel(key, connection: shard.newDialedConnection())
        tunnels[tunnel.connection] = tunnel
        tunnelOfKey[key] = tunnel
        return tunnel
    }

    private func remove(_ tunnel: Tunnel) {
        if tunnel.state == .closing { sendClose(tunnel.key) }
        tunnels[tunnel.connection] = nil
        tunnelOfKey[tunnel.key] = nil
        bytesInFlight[tunnel.key.node]? -= tunnel.bytesInFlight
        delegate?.tunnelClosed(tunnel.connection)
    }

    private func touch(_ tunnel: Tunnel) {
        guard !tunnel.isTouched else { return }
        tunnel.isTouched = true
        touched.append(tunnel)
    }

    // MARK: Receiving

    /// Handles a frame, which can only concern a tunnel with its sender.
    package func receive(_ frame: TunnelFrame, from node: NodeID) {
        let key = Tunnel.Key(node: node, id: frame.tunnel, isOwn: !frame.isFromOpener)
        if frame.opens, !key.isOwn, tunnelOfKey[key] == nil { accept(key) }
        // Frames that were in flight when this end closed are ignored.
        guard let tunnel = tunnelOfKey[key], tunnel.state == .open else { return }
        let acknowledged = tunnel.receive(frame)
        bytesInFlight[node]? -= acknowledged
        touch(tunnel)
        guard !frame.bytes.isEmpty else { return }
        frame.bytes.withUnsafeBytes { delegate?.tunnel(tunnel.connection, received: $0) }
    }

    private func accept(_ key: Tunnel.Key) {
        guard let index = peers.index(of: key.node) else { return }
        let tunnel = add(key)
        let peer = peers[index].address
        let address = HostPort(host: peer.host, port: peer.rpcPort ?? 0)
        if delegate?.acceptTunnel(tunnel.connection, from: "\(address)") != true { tunnel.abort() }
        touch(tunnel)
    }

    // MARK: Sending

    /// Performs the turn's effects on tunnels, and queues their frames on the links.
    package func flush() {
        guard !tunnels.isEmpty else { return }
        shard.removeEffects(where: perform)
        var round = touched
        var finished: [Tunnel] = []
        touched = []
        // Each tunnel sends one frame per round, and those that sent least come first next time.
        while !round.isEmpty {
            var next: [Tunnel] = []
            for tunnel in round {
                if sendFrame(of: tunnel) { next.append(tunnel) } else { finished.append(tunnel) }
            }
            round = next
        }
        for tunnel in finished {
            tunnel.isTouched = false
            if tunnel.state == .open { report(tunnel) } else { remove(tunnel) }
        }
    }

    /// Performs an effect if it concerns a tunnel, and returns whether it did.
    private func perform(_ effect: ShardEffect) -> Bool {
        func change(_ connection: ConnectionID, _ body: (Tunnel) -> Void) -> Bool {
            guard let tunnel = tunnels[connection] else { return false }
            body(tunnel)
            touch(tunnel)
            return true
        }
        if case .write(let id, let bytes) = effect { return change(id) { $0.write(bytes) } }
        if case .setReading(let id, let isOn) = effect { return change(id) { $0.setReading(isOn) } }
        if case .close(let id, _) = effect { return change(id) { $0.close() } }
        if case .abort(let id) = effect { return change(id) { $0.abort() } }
        return false
    }

    /// Sends a tunnel's next frame, and returns whether it carried bytes.
    private func sendFrame(of tunnel: Tunnel) -> Bool {
        let node = tunnel.key.node
        guard let index = peers.index(of: node), peers[index].openLink != nil else { return false }
        let hasSpace = peers[index].isWritable && bytesInFlight[node, default: 0] < Self.window
        guard let frame = tunnel.takeFrame(mayCarryBytes: hasSpace) else { return false }
        bytesInFlight[node, default: 0] += frame.bytes.count
        links.send(.tunnel(frame), to: index)
        return !frame.bytes.isEmpty
    }

    private func sendClose(_ key: Tunnel.Key) {
        guard let index = peers.index(of: key.node), peers[index].openLink != nil else { return }
        var frame = TunnelFrame(tunnel: key.id, isFromOpener: key.isOwn)
        frame.closes = true
        links.send(.tunnel(frame), to: index)
    }

    /// Tells the delegate about a tunnel's backlog, and keeps a waiting tunnel for the next turn.
    private func report(_ tunnel: Tunnel) {
        if tunnel.hasOutput { touch(tunnel) }
        delegate?.tunnel(tunnel.connection, hasBacklog: tunnel.backlog)
        let limit = tunnel.isWritable ? Self.waterMark.high : Self.waterMark.low
        guard tunnel.isWritable != (tunnel.backlog <= limit) else { return }
        tunnel.isWritable.toggle()
        delegate?.tunnel(tunnel.connection, isWritable: tunnel.isWritable)
    }

    // MARK: Metrics

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_relays_served",
                "Requests and subscriptions that this node serves for other nodes.",
                tunnels.values.count { !$0.key.isOwn }
            )
        ]
    }
}
