package import WiberBase
package import WiberShard
package import WiberWire

/// Opens and closes the connections between nodes, and sends and receives their frames.
///
/// The lanes between nodes: dialled by the sender, greeted with HELLO, ended with or without
/// goodbye (docs/invariants.md, "Fast failover", "Incarnations").
package final class PeerTransport {
    private let shard: ShardContext
    private let peers: PeerTable
    unowned var delegate: (any TransportDelegate)?

    private var peerOfLink: [ConnectionID: NodeID] = [:]
    /// Connections to the RPC port: the node, once its HELLO was accepted.
    private(set) var incoming: [ConnectionID: IncomingLink] = [:]
    /// Frames on lanes that this node dialled: only answers to HELLO come there.
    private var outgoingReaders: [ConnectionID: FrameReader] = [:]
    /// Not later than the time at which the next node is to be dialled.
    package private(set) var nextDial = Instant.zero
    private var counters = Counters()

    private struct Counters {
        var framesSent: UInt64 = 0
        var peerBytesSent: UInt64 = 0
        var linksOpened: UInt64 = 0
        var badFrames: UInt64 = 0
    }

    init(_ lower: TransportDependencies, _ peers: PeerTable) {
        shard = lower.shard
        self.peers = peers
    }

    /// The connection to the peer port that has been open longest without a valid HELLO.
    package var oldestUnidentifiedPeer: ConnectionID? {
        incoming.filter { $0.value.node == nil }.keys.min { $0.rawValue < $1.rawValue }
    }

    /// Closes connections whose handshake is overdue, allowing more time after a slow dial.
    package func expireHandshakes() {
        let limit = Instant.Span.seconds(5)
        for place in peers.indices {
            if case .handshake(let connection, let since) = peers[place].link,
                shard.now.since(since)
                    > max(limit, since.since(peers[place].nextDial).scaled(by: 2))
            {
                shard.emit(.close(connection, reason: "no reply to HELLO"))
            }
        }
        for connection in incoming.keys.sorted(by: { $0.rawValue < $1.rawValue }) {
            guard let link = incoming[connection], link.node == nil,
                shard.now.since(link.since) > limit
            else { continue }
            drop(connection, "no HELLO within 5 s")
        }
    }

    /// Dials every node whose time has come.
    package func dialPeers() {
        nextDial = .distantFuture
        for place in peers.indices where peers[place].id != shard.selfID && peers[place].isPresent {
            let address = peers[place].dialedAddress
            guard peers[place].link == .idle, let port = address.rpcPort, !shard.isStopping else {
                continue
            }
            guard peers[place].nextDial <= shard.now else {
                nextDial = min(nextDial, peers[place].nextDial)
                continue
            }
            let connection = shard.newDialedConnection()
            peers[place].link = .dialing(connection)
            peers[place].nextDial = shard.now
            peerOfLink[connection] = peers[place].id
            outgoingReaders[connection] = FrameReader()
            shard.emit(.dial(connection, host: address.host, port: port))
        }
    }

    /// Dials a node again after a time, if no lane to it is there.
    private func planDial(_ place: Int, after span: Instant.Span) {
        peers[place].nextDial = shard.now + span
        nextDial = min(nextDial, peers[place].nextDial)
    }

    package func connected(_ connection: ConnectionID) {
        guard let place = peerIndexOfLink(connection) else {
            return shard.emit(.close(connection, reason: "the connection is no longer needed"))
        }
        peers[place].link = .handshake(connection, since: shard.now)
        peers[place].out.removeAll(keepingCapacity: true)
        if let hello = delegate?.hello(to: place) { send(.hello(hello), to: place) }
    }

    package func dialFailed(_ connection: ConnectionID, _ reason: String) {
        guard let place = peerIndexOfLink(connection) else { return }
        resetLink(connection, place)
        peers[place].failedDials += 1
        let backoff = min(UInt64(1_000), UInt64(25) << min(peers[place].failedDials, 6))
        planDial(
            place,
            after: .milliseconds(UInt64.random(in: backoff / 2...backoff, using: &shard.random))
        )
        if peers[place].isRefusalNews {
            peers[place].isRefusalNews = false
            delegate?.peerRefusedConnection(peers[place].id)
        }
        if peers[place].failedDials == 1 {
            shard.trace(
                .info,
                "node unreachable",
                [("node", peers[place].address.name), ("reason", reason)]
            )
        }
    }

    private func peerIndexOfLink(_ connection: ConnectionID) -> Int? {
        guard let node = peerOfLink[connection], let place = peers.index(of: node),
            peers[place].linkConnection == connection
        else { return nil }
        return place
    }

    private func resetLink(_ connection: ConnectionID, _ place: Int) {
        peers[place].link = .idle
        peers[place].out.removeAll()
        peers[place].isWritable = true

        peers[place].shortestTrip = nil
        peerOfLink[connection] = nil
        outgoingReaders[connection] = nil
        delegate?.outgoingLinkReset(place)
    }

    package func closed(_ connection: ConnectionID, wasReset: Bool) {
        if let link = incoming.removeValue(forKey: connection) {
            if let node = link.node, let place = peers.index(of: node),
                peers[place].incoming == connection
            {
                peers[place].incoming = nil
                delegate?.incomingLinkEnded(node)
            }
            return
        }
        guard let place = peerIndexOfLink(connection) else { return }
        let wasOpen = peers[place].openLink != nil
        resetLink(connection, place)
        planDial(place, after: .milliseconds(UInt64.random(in: 10...50, using: &shard.random)))
        delegate?.outgoingLinkEnded(peers[place].id)
        guard wasOpen else {
            peers[place].failedDials += 1
            planDial(place, after: .milliseconds(500))
            return
        }
        shard.trace(
            .info,
            "peer connection closed",
            [
                ("node", peers[place].address.name), ("reset", "\(wasReset)"),
                ("goodbye", "\(peers[place].saidGoodbye)"),
            ]
        )
        guard !peers[place].saidGoodbye else {
            delegate?.peerLeft(peers[place].id)
            return
        }
        peers[place].isRefusalNews = true
        peers[place].incomingKept = peers[place].incoming
        peers.setHealth(.suspect, place)
        delegate?.peerLost(peers[place].id)
    }

    private func receiveOnIncomingLink(_ connection: ConnectionID, _ bytes: UnsafeRawBufferPointer)
    {
        guard let link = incoming[connection], !link.isRefused else { return }
        var frames: [Frame] = []
        _ = link.reader.read(bytes, into: &frames)
        let damage = link.reader.damage
        defer { link.isRefused = damage != nil || link.node == nil && !frames.isEmpty }
        for frame in frames {
            if case .heartbeat = frame {} else { shard.markPendingWork() }
            if case .hello(let hello) = frame {
                delegate?.received(hello, on: connection)
            } else if let node = link.node, incoming[connection] === link {
                peers.heardFrom(node)
                shard.clock.merge(received: link.reader.stamp)
                delegate?.received(frame, from: node)
            } else {
                return drop(connection, "the first frame is not HELLO")
            }
        }
        // A long frame on a slow line: its sender is there.
        if frames.isEmpty, let node = link.node, incoming[connection] === link {
            peers.heardFrom(node)
        }
        if let damage { drop(connection, "corrupt frame: \(damage)") }
    }

    private func receiveOnOutgoingLink(
        _ connection: ConnectionID,
        _ node: NodeID,
        _ bytes: UnsafeRawBufferPointer
    ) {
        guard var reader = outgoingReaders.removeValue(forKey: connection) else { return }
        var frames: [Frame] = []
        _ = reader.read(bytes, into: &frames)
        outgoingReaders[connection] = reader
        for frame in frames {
            if case .helloReply(let reply) = frame { delegate?.received(reply, on: connection) }
        }
        if let damage = reader.damage { drop(connection, "corrupt frame: \(damage)") }
    }

    package func drop(_ connection: ConnectionID, _ reason: String) {
        countBadFrame()
        shard.trace(
            .warning,
            "connection dropped",
            [("connection", "\(connection)"), ("why", reason)]
        )
        shard.emit(.close(connection, reason: reason))
    }

    /// Queues a frame for the end of the turn.
    package func send(_ frame: Frame, to place: Int) {
        guard peers[place].linkConnection != nil else { return }

        peers[place].frameSequence &+= 1
        FrameWriter.write(
            frame,
            sequence: peers[place].frameSequence,
            version: peers[place].wireVersion,
            stamp: shard.clock.tick(),
            into: &peers[place].out
        )
        counters.framesSent += 1
    }

    /// Queues a Raft message with the chunks that belong to it.
    package func sendRaft(_ group: GroupID, _ message: [UInt8], _ chunks: [Chunk], to place: Int) {
        peers[place].frameSequence &+= 1
        FrameWriter.writeRaft(
            group: group,
            message: message,
            chunks: chunks,
            sequence: peers[place].frameSequence,
            version: peers[place].wireVersion,
            stamp: shard.clock.tick(),
            into: &peers[place].out
        )
        counters.framesSent += 1
    }

    package func flush() {
        for place in peers.indices where !peers[place].out.isEmpty {
            guard let connection = peers[place].linkConnection else { continue }
            counters.peerBytesSent += UInt64(peers[place].out.count)
            shard.emit(.write(connection, peers[place].out))
            peers[place].out = []
        }
    }

    /// Ends what there is between this node and another one.
    package func closeLinks(_ place: Int) {
        let reason = "cluster membership changed"
        if let connection = peers[place].linkConnection {
            shard.emit(.close(connection, reason: reason))
            resetLink(connection, place)
        }
        if let connection = peers[place].incoming {
            shard.emit(.close(connection, reason: reason))
            incoming[connection] = nil
            peers[place].incoming = nil
        }
        planDial(place, after: .milliseconds(0))
        delegate?.linksDropped(place)
    }

    /// Takes bytes from a connection to or from another node.
    ///
    /// - Returns: `false` if the connection is not a peer link.
    package func receive(_ bytes: UnsafeRawBufferPointer, on connection: ConnectionID) -> Bool {
        if incoming[connection] != nil {
            receiveOnIncomingLink(connection, bytes)
            return true
        }
        guard let peer = peerOfLink[connection] else { return false }
        shard.markPendingWork()
        receiveOnOutgoingLink(connection, peer, bytes)
        return true
    }

    /// Registers a connection to the peer port, whose first frame must be HELLO.
    package func accept(_ connection: ConnectionID, from address: String) {
        incoming[connection] = IncomingLink(address: address, since: shard.now)
    }

    /// Attributes all further frames on an incoming connection to a peer.
    package func identify(_ connection: ConnectionID, as place: Int) {
        incoming[connection]?.reader.version = peers[place].wireVersion
        incoming[connection]?.node = peers[place].id
    }

    /// Closes the connection on which a peer sends, if there is one.
    package func closeIncoming(from place: Int, reason: String) {
        guard let old = peers[place].incoming else { return }
        incoming[old] = nil
        peers[place].incoming = nil
        delegate?.incomingLinkEnded(peers[place].id)
        shard.emit(.close(old, reason: reason))
    }

    /// Dials a peer that has just connected to this node, and abandons a retry that still hangs.
    package func dialBack(_ place: Int) {
        if case .dialing(let old) = peers[place].link, peers[place].failedDials > 0 {
            shard.emit(.close(old, reason: "the node connected first"))
            resetLink(old, place)
        }
        if peers[place].link == .idle { planDial(place, after: .milliseconds(0)) }
    }

    /// Marks the link to a peer as open, after the peer has accepted the handshake.
    package func open(_ place: Int, _ connection: ConnectionID, isSameIncarnation: Bool) {
        peers[place].link = .open(connection)
        peers[place].failedDials = 0
        peers[place].isRefusalNews = false
        peers[place].saidGoodbye = false
        counters.linksOpened += 1
        shard.trace(
            .info,
            "peer connection opened",
            [("node", peers[place].address.name), ("same_incarnation", "\(isSameIncarnation)")]
        )
        peers.heardFrom(peers[place].id)
    }

    /// The index of the peer that this node has dialed on a connection.
    package func peerIndex(of connection: ConnectionID) -> Int? {
        peerOfLink[connection].flatMap { peers.index(of: $0) }
    }

    /// Sends a frame on every open link.
    package func broadcast(_ frame: Frame) {
        for place in peers.indices where peers[place].openLink != nil {
            send(frame, to: place)
        }
    }

    /// Counts a frame that was dropped because its contents are invalid.
    package func countBadFrame() { counters.badFrames += 1 }

    var metrics: [Metric] {
        [
            .counter("wiber_peer_frames_sent_total", "Frames sent to peers.", counters.framesSent),
            .counter(
                "wiber_peer_bytes_sent_total",
                "Bytes sent to other nodes.",
                counters.peerBytesSent
            ),
            .counter(
                "wiber_peer_bad_frames_total",
                "Invalid peer frames dropped.",
                counters.badFrames
            ),
            .counter(
                "wiber_peer_lanes_opened_total",
                "Peer connections opened.",
                counters.linksOpened
            ),
        ]
    }
}
