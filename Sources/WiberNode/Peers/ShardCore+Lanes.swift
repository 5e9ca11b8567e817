import WiberBase
import WiberLog
import WiberMeta
import WiberRaft
import WiberWire

/// A connection that another node opened to send us its frames.
final class IncomingLane {
    let address: String
    let since: Instant
    /// The node, once its HELLO was accepted.
    var node: NodeID?
    var reader = FrameReader(firstFrameMax: IncomingLane.helloMax)
    /// Whether the connection is closing, so that its remaining bytes are ignored.
    var isRefused = false

    /// The longest first frame, in bytes, which bounds the memory of an unidentified connection.
    private static let helloMax = 8 << 10

    init(address: String, since: Instant) {
        self.address = address
        self.since = since
    }
}

/// The lanes between nodes: dialled by the sender, greeted with HELLO, ended with or without
/// goodbye (docs/invariants.md, "Fast failover", "Incarnations").
extension ShardCore {
    // MARK: Dialling

    /// Dials every node whose time has come.
    func dialPeers() {
        nextDial = .distantFuture
        for place in peers.indices where peers[place].id != selfID && peers[place].isPresent {
            let address = peers[place].dialedAddress
            guard peers[place].lane == .idle, let port = address.rpcPort, shutdown == nil else {
                continue
            }
            guard peers[place].nextDial <= time.now else {
                nextDial = min(nextDial, peers[place].nextDial)
                continue
            }
            let connection = newDialedConnection()
            peers[place].lane = .dialing(connection)
            peers[place].nextDial = time.now
            peerOfLane[connection] = peers[place].id
            outgoingReaders[connection] = FrameReader()
            emit(.dial(connection, host: address.host, port: port))
        }
    }

    /// Dials a node again after a time, if no lane to it is there.
    func planDial(_ place: Int, after span: Instant.Span) {
        peers[place].nextDial = time.now + span
        nextDial = min(nextDial, peers[place].nextDial)
    }

    func newDialedConnection() -> ConnectionID {
        defer { nextDialedConnection += 2 }
        return ConnectionID(rawValue: nextDialedConnection)
    }

    func laneConnected(_ connection: ConnectionID) {
        guard let place = lanePlace(connection) else {
            return emit(.close(connection, reason: "the connection is no longer needed"))
        }
        peers[place].lane = .greeting(connection, since: time.now)
        peers[place].out.removeAll(keepingCapacity: true)
        sendFrame(.hello(hello(to: place)), to: place)
    }

    func dialFailed(_ connection: ConnectionID, _ reason: String) {
        if relays[connection] != nil { return relayEnded(connection) }
        guard let place = lanePlace(connection) else { return }
        forgetLane(connection, place)
        peers[place].failedDials += 1
        let backoff = min(UInt64(1_000), UInt64(25) << min(peers[place].failedDials, 6))
        planDial(
            place,
            after: .milliseconds(UInt64.random(in: backoff / 2...backoff, using: &random))
        )
        if peers[place].isRefusalNews {
            peers[place].isRefusalNews = false
            // This starts elections at once, which an outlier leaves to the other nodes.
            if !clock.shuns(selfID) { stepAll(.laneRefused(peers[place].id)) }
        }
        if peers[place].failedDials == 1 {
            trace(
                .info,
                "node unreachable",
                [("node", peers[place].address.name), ("reason", reason)]
            )
        }
    }

    private func hello(to place: Int) -> Hello {
        let known = knownNodes
        var hello = Hello(
            cluster: store.superblock.clusterID,
            listHash: configuration.listHash,
            node: configuration.nodeName,
            store: store.superblock.storeID,
            incarnation: store.superblock.incarnation,
            shardCount: 1,
            wantsNodes: isBehind || known.isEmpty
        )
        if store.superblock.clusterID != .zero { hello.number = selfID }
        hello.wire = configuration.wire
        hello.levels = configuration.levels
        hello.level = level
        hello.software = configuration.version
        hello.advertised = ownAddress?.advertised ?? AdvertisedAddresses()
        if known.contains(where: { $0.id == peers[place].id }) { hello.receiver = peers[place].id }
        if let record = ownAddress.map({ NodeRecord($0) }) {
            hello.host = record.host
            hello.port = record.port
            hello.rpcPort = record.rpcPort
            hello.httpPort = record.httpPort
        }
        return hello
    }

    private func lanePlace(_ connection: ConnectionID) -> Int? {
        guard let node = peerOfLane[connection], let place = place(of: node),
            peers[place].laneConnection == connection
        else { return nil }
        return place
    }

    func forgetLane(_ connection: ConnectionID, _ place: Int) {
        peers[place].lane = .idle
        peers[place].out.removeAll()
        peers[place].isWritable = true
        peers[place].heldReplications = [:]  // The groups hear that the lane ended.
        peers[place].offers = [:]
        peers[place].shortestTrip = nil
        peerOfLane[connection] = nil
        outgoingReaders[connection] = nil
        lanesChanged()
    }

    // MARK: The end of a connection

    func closed(_ connection: ConnectionID, wasReset: Bool) {
        if sessions[connection] != nil { return closeSession(connection) }
        if relays[connection] != nil { return relayEnded(connection) }
        if let lane = incoming.removeValue(forKey: connection) {
            if let node = lane.node, let place = place(of: node),
                peers[place].incoming == connection
            {
                peers[place].incoming = nil
                failForwards(to: node)
                forgetInterest(of: node)
            }
            return
        }
        guard let place = lanePlace(connection) else { return }
        let wasOpen = peers[place].openLane != nil
        forgetLane(connection, place)
        planDial(place, after: .milliseconds(UInt64.random(in: 10...50, using: &random)))
        failForwards(to: peers[place].id)
        guard wasOpen else {
            peers[place].failedDials += 1
            planDial(place, after: .milliseconds(500))
            return
        }
        trace(
            .info,
            "peer connection closed",
            [
                ("node", peers[place].address.name), ("reset", "\(wasReset)"),
                ("goodbye", "\(peers[place].saidGoodbye)"),
            ]
        )
        guard !peers[place].saidGoodbye else {
            // Nobody is to be elected for it; who leads need not send to it.
            for slot in groups.indices where groups[slot].isLeader {
                step(slot, .laneEnded(peers[place].id))
            }
            return
        }
        peers[place].isRefusalNews = true
        peers[place].incomingKept = peers[place].incoming
        setHealth(.suspect, place)
        stepAll(.laneEnded(peers[place].id))
    }

    // MARK: Frames

    func receiveOnIncomingLane(_ connection: ConnectionID, _ bytes: UnsafeRawBufferPointer) {
        guard let lane = incoming[connection], !lane.isRefused else { return }
        var frames: [Frame] = []
        _ = lane.reader.read(bytes, into: &frames)
        let damage = lane.reader.damage
        defer { lane.isRefused = damage != nil || lane.node == nil && !frames.isEmpty }
        for frame in frames {
            if case .beat = frame {} else { hasNews = true }
            if case .hello(let hello) = frame {
                receiveHello(hello, connection)
            } else if let node = lane.node, incoming[connection] === lane {
                heard(node)
                clock.merge(received: lane.reader.stamp)
                receive(frame, from: node)
            } else {
                return drop(connection, "the first frame is not HELLO")
            }
        }
        // A long frame on a slow line: its sender is there.
        if frames.isEmpty, let node = lane.node, incoming[connection] === lane { heard(node) }
        if let damage { drop(connection, "corrupt frame: \(damage)") }
    }

    func receiveOnOutgoingLane(
        _ connection: ConnectionID,
        _ node: NodeID,
        _ bytes: UnsafeRawBufferPointer
    ) {
        guard var reader = outgoingReaders.removeValue(forKey: connection) else { return }
        var frames: [Frame] = []
        _ = reader.read(bytes, into: &frames)
        outgoingReaders[connection] = reader
        for frame in frames {
            if case .helloReply(let reply) = frame { receiveHelloReply(reply, connection) }
        }
        if let damage = reader.damage { drop(connection, "corrupt frame: \(damage)") }
    }

    func drop(_ connection: ConnectionID, _ reason: String) {
        counters.badFrames += 1
        trace(.warning, "connection dropped", [("connection", "\(connection)"), ("why", reason)])
        emit(.close(connection, reason: reason))
    }

    private func receive(_ frame: Frame, from node: NodeID) {
        switch frame {
        case .hello, .helloReply: break
        case .goodbye:
            if let place = place(of: node) { peers[place].saidGoodbye = true }
            lanesChanged()
        case .beat(let beat): receiveBeat(beat, from: node)
        case .raft(let group, let body):
            body.withUnsafeBytes { receiveRaft(group, $0, from: node) }
        case .forwardPublish(let forward): receiveForward(forward, from: node)
        case .forwardReply(let reply): receiveForwardReply(reply, from: node)
        case .readIndexRequest(let request): receiveReadIndex(request, from: node)
        case .readIndexReply(let reply): receiveReadIndexReply(reply, from: node)
        case .createTopic(let topic): receiveCreateTopic(topic)
        case .topicReport(let report): receiveReport(report, from: node)
        case .repairRequest(let request): receiveRepairRequest(request, from: node)
        case .lostEntriesRequest(let request): receiveLostEntriesRequest(request, from: node)
        case .repairReply(let reply): receiveRepairReply(reply, from: node)
        case .installSnapshot(let snapshot): receiveSnapshot(snapshot, from: node)
        case .transferLeadership(let request): receiveTransfer(request)
        case .commandRequest(let request): receiveCommand(request, from: node)
        case .commandReply(let reply): receiveCommandReply(reply, from: node)
        case .topicUse(let group): noteUse(of: group)
        case .catchUpOffer(let offer): receiveOffer(offer, from: node)
        case .interest(let changes): receiveInterest(changes, from: node)
        case .routed(let messages): receiveRouted(messages, from: node)
        }
    }

    /// Queues a frame for the end of the turn.
    func sendFrame(_ frame: Frame, to place: Int) {
        guard peers[place].laneConnection != nil else { return }
        repairPace.sent(frame, at: time.now)
        peers[place].frameSequence &+= 1
        FrameWriter.write(
            frame,
            sequence: peers[place].frameSequence,
            version: peers[place].wireVersion,
            stamp: clock.tick(),
            into: &peers[place].out
        )
        counters.framesSent += 1
    }

    /// Queues a Raft message with the chunks that belong to it.
    func sendRaft(_ group: GroupID, _ message: [UInt8], _ chunks: [Chunk], to place: Int) {
        peers[place].frameSequence &+= 1
        FrameWriter.writeRaft(
            group: group,
            message: message,
            chunks: chunks,
            sequence: peers[place].frameSequence,
            version: peers[place].wireVersion,
            stamp: clock.tick(),
            into: &peers[place].out
        )
        counters.framesSent += 1
    }

    func flushPeers() {
        for place in peers.indices where !peers[place].out.isEmpty {
            guard let connection = peers[place].laneConnection else { continue }
            counters.peerBytesSent += UInt64(peers[place].out.count)
            emit(.write(connection, peers[place].out))
            peers[place].out = []
        }
    }
}
