package import WiberBase
package import WiberPeerProtocol
import WiberShardContext
import WiberTransport

/// Routing between nodes: each node announces the interest of its clients, and receives only the
/// messages that match it.
extension NATSRouter {
    /// The maximum size of a frame of several messages; a longer message gets its own frame.
    ///
    /// The limit bounds the work that one frame causes on the receiving node.
    private static let routedFrameBytes = 64 << 10

    /// The bytes of one node's waiting messages at which it is asked to pause its publishers.
    private static let pauseBytes = 1 << 20
    /// The bytes of one node's waiting messages beyond which further ones are dropped.
    ///
    /// It is far above what the connection can hold when the request to pause is sent.
    private static let waitingBytesMax = 64 << 20
    /// The size of queue group names from which a message can outgrow any pause of its publisher.
    private static let longNamesBytes = 4 << 10
    /// The bytes that an account may add to congested links before its publishers pause.
    private static let congestedBytesMax = 64 << 10

    /// How well core messages reach a node, which is congested while it has asked for a pause.
    func reach(ofPeer peerIndex: PeerIndex) -> Peer.Reach {
        let reach = peers[peerIndex].reach
        return reach == .good && hub.routes[peerIndex].isBehind ? .congested : reach
    }

    // MARK: Interest

    /// Extends the routing state to `count` peers.
    package func growPeers(to count: Int) { hub.grow(to: count) }

    /// Sends this node's complete interest to a peer whose link has just opened.
    package func sendInterest(to peerIndex: PeerIndex) {
        // The list includes the pending changes. Sending both would count workers twice.
        flushChanges(except: peerIndex)
        sendChanges(hub.localInterest, to: peerIndex)
        hub.routes[peerIndex].hasAskedForPause = false  // The peer forgot it with the old link.
    }

    /// Applies changes of another node's interest.
    package func receiveInterest(_ changes: [InterestChange], from node: NodeID) {
        guard let peerIndex = peers.index(of: node) else { return }
        for change in changes { hub.change(change, ofPeer: peerIndex) }
        sessions.clientMemory.peerSubscriptionBytes = hub.peerBytes
    }

    /// Discards the interest of a node whose link has closed.
    package func forgetInterest(of node: NodeID) {
        guard let peerIndex = peers.index(of: node) else { return }
        hub.forget(peer: peerIndex)
    }

    /// Discards the interest of the peer at an index.
    package func forgetPeer(_ peerIndex: PeerIndex) { hub.forget(peer: peerIndex) }

    func flushChanges(except skipped: PeerIndex? = nil) {
        guard !hub.changes.isEmpty else { return }
        let changes = hub.changes
        hub.changes = []
        for peerIndex in peers.indices where peerIndex != skipped {
            guard let link = peers[peerIndex].openLink else { continue }
            if peers[peerIndex].reach == .frozen {
                let bytes = changes.reduce(0) { $0 + $1.encodedLength }
                // Changes cannot be dropped, but the next connection starts with the full list.
                if !hub.routes[peerIndex].overflow.queueInterest(bytes: bytes) {
                    shard.emit(.close(link, reason: "the node is not reading"))
                    continue
                }
            }
            sendChanges(changes, to: peerIndex)
        }
    }

    private func sendChanges(_ changes: [InterestChange], to peerIndex: PeerIndex) {
        var frame: [InterestChange] = []
        var length = 0
        for change in changes {
            if length + change.encodedLength > InterestChange.frameBytes {
                links.send(.interest(frame), to: peerIndex)
                frame = []
                length = 0
            }
            frame.append(change)
            length += change.encodedLength
        }
        if !frame.isEmpty { links.send(.interest(frame), to: peerIndex) }
    }

    // MARK: Sending

    /// Appends a message to the buffers of the peers that are marked in `hub.routes`.
    ///
    /// - Returns: Whether the link to one of them is congested.
    @discardableResult
    func send(
        _ run: UnsafeBufferPointer<NATSPublish>,
        by target: UnsafeRawBufferPointer?,
        in account: AccountName,
        from sender: NATSClient?,
        _ origin: LeafOrigin?,
        _ trace: MessageTrace?
    ) -> Bool {
        var hitCongestedLink = false
        for peerIndex in hub.routes.indices where hub.routes[peerIndex].isWanted {
            if let hop = trace?.addHop(to: peers[peerIndex]) {
                hop.withUnsafeBytes {
                    send(
                        run[0],
                        by: target,
                        in: account,
                        hop: $0,
                        to: peerIndex,
                        from: sender,
                        origin
                    )
                }
            } else {
                for message in run {
                    send(message, by: target, in: account, to: peerIndex, from: sender, origin)
                }
            }
            hub.routes[peerIndex].isPlain = false
            hub.routes[peerIndex].queues.removeAll()
            if reach(ofPeer: peerIndex) == .congested {
                if let sender {
                    let size = run.reduce(0) {
                        $0 + $1.subject.count + $1.payload.count + ($1.headers?.count ?? 0)
                            + ($1.reply?.count ?? 0) + 32
                    }
                    stall(sender, afterSending: size)
                }
                hitCongestedLink = true
            }
        }
        return hitCongestedLink
    }

    private func send(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer?,
        in account: AccountName,
        hop: UnsafeRawBufferPointer? = nil,
        to peerIndex: PeerIndex,
        from sender: NATSClient?,
        _ origin: LeafOrigin?
    ) {
        let isPlain = hub.routes[peerIndex].isPlain
        var routed = RoutedMessage(message: message, in: account, isPlain: isPlain, queues: [])
        (routed.target, routed.hop, routed.origin) = (target, hop, origin)
        var length = 0
        for queue in hub.routes[peerIndex].queues {
            if length + queue.count > RoutedMessage.queueBytesMax
                || routed.queues.count >= RoutedMessage.queuesMax
            {
                append(routed, to: peerIndex, from: sender, pausesSource: false)
                routed.isPlain = false
                routed.queues = []
                length = 0
            }
            routed.queues.append(queue)
            length += queue.count
        }
        let pausesSource = sender != nil && length < Self.longNamesBytes
        append(routed, to: peerIndex, from: sender, pausesSource: pausesSource)
    }

    /// Sends a client's request to another node itself, and to none of its subscribers.
    func send(
        _ request: NATSPublish,
        in account: AccountName,
        toNode peerIndex: PeerIndex,
        from sender: NATSClient
    ) {
        let routed = RoutedMessage(message: request, in: account, isPlain: false, queues: [])
        append(routed, to: peerIndex, from: sender, pausesSource: true)
        if reach(ofPeer: peerIndex) == .congested { stall(sender) }
    }

    /// Sends this turn's interest changes and routed messages to the other nodes.
    func flushRoutes() {
        flushChanges()
        for peerIndex in hub.routes.indices {
            flushRoute(peerIndex)
            // The peer table shrinks when a joining node learns the cluster's members.
            guard peerIndex < peers.endIndex else { continue }
            if peers[peerIndex].isWritable { hub.routes[peerIndex].overflow.didDrain() }
            reportBacklog(to: peerIndex)
        }
    }

    /// Counts a core message that cannot be sent to a node, and logs the first of a series.
    func dropRouted(
        for peerIndex: PeerIndex,
        _ text: StaticString = "dropping core messages for a node that is not responding"
    ) {
        sessions.counters.natsRoutedDropped += 1
        guard hub.routes[peerIndex].overflow.drop() else { return }
        let metadata = [("node", peers[peerIndex].address.name)]
        shard.trace(.warning, text, metadata)
    }

    /// Logs the number of dropped messages for each node that responds again.
    package func sweepRoutes() {
        for peerIndex in peers.indices where peers[peerIndex].reach >= .congested {
            let dropped = hub.routes[peerIndex].overflow.end()
            guard dropped > 0 else { continue }
            let metadata = [("node", peers[peerIndex].address.name), ("dropped", "\(dropped)")]
            shard.trace(.warning, "routing core messages to the node again", metadata)
        }
    }

    func append(
        _ routed: RoutedMessage,
        to peerIndex: PeerIndex,
        from sender: NATSClient?,
        pausesSource: Bool
    ) {
        let length = routed.encodedLength
        func flow() -> FrameFlow {
            sender.map { .client($0.connection) }
                ?? FrameFlow(to: routed.target ?? routed.message.subject)
        }
        if length > shard.limits.wholeFrameBytes || peers[peerIndex].holds(flow()) {
            sendAlone(routed, to: peerIndex, in: flow())
            if let sender, peers[peerIndex].holds(flow()) { stall(sender) }
            return
        }
        guard peers[peerIndex].reach > .frozen,
            pausesSource || hub.routes[peerIndex].overflow.queueUnpaused(bytes: length)
        else { return dropRouted(for: peerIndex) }
        if hub.routes[peerIndex].out.count + length
            > min(Self.routedFrameBytes, shard.limits.wholeFrameBytes)
        {
            flushRoute(peerIndex)
        }
        shard.work.charge(bytes: 2 * length)
        routed.encode(into: &hub.routes[peerIndex].out)
        sessions.counters.natsRouted += 1
    }

    /// Sends a large message, or one that must follow it, in a frame of its own.
    private func sendAlone(_ routed: RoutedMessage, to peerIndex: PeerIndex, in flow: FrameFlow) {
        let peer = peers[peerIndex]
        // Publishers pause at the limit, but those that are already being read can add as much.
        let limit = shard.limits.largeFrameBytes * (peer.health == .alive ? 3 : 1)
        guard peer.reach > .frozen, peer.largeFrameBytes < limit else {
            return dropRouted(for: peerIndex)
        }
        flushChanges()
        flushRoute(peerIndex)
        shard.work.charge(bytes: 2 * routed.encodedLength)
        var bytes: [UInt8] = []
        routed.encode(into: &bytes)
        links.send(.routed(bytes), to: peerIndex, in: flow)
        sessions.counters.natsRouted += 1
    }

    private func flushRoute(_ peerIndex: PeerIndex) {
        guard !hub.routes[peerIndex].out.isEmpty else { return }
        flushChanges()  // A request must not overtake the interest in its reply.
        let messages = hub.routes[peerIndex].out
        hub.routes[peerIndex].out = []
        guard peers[peerIndex].openLink != nil else { return }
        links.send(.routed(messages), to: peerIndex)
    }

    // MARK: Receiving

    /// Delivers a frame of messages from another node, or queues it if this turn is full.
    package func receiveRouted(_ messages: [UInt8], from node: NodeID) {
        guard let peerIndex = peers.index(of: node) else { return }
        // Large messages that wait must not displace the messages that follow them.
        let largeBytes = min(hub.routes[peerIndex].waitingLargeBytes, shard.limits.largeFrameBytes)
        guard hub.routes[peerIndex].waitingBytes - largeBytes < Self.waitingBytesMax else {
            return dropRouted(for: peerIndex, "dropping core messages from a node: too many wait")
        }
        hub.routes[peerIndex].waiting.append(messages)
        hub.routes[peerIndex].waitingBytes += messages.count
        if messages.count > MessageSize.large {
            hub.routes[peerIndex].waitingLargeBytes += messages.count
        }
        shard.work.perform(.routing) { deliverWaiting(of: peerIndex, until: shard.work.budget) }
    }

    /// Delivers the routed messages that did not fit into the last turn.
    func deliverWaiting() {
        for peerIndex in hub.routes.indices where hub.routes[peerIndex].waitingBytes > 0 {
            // Give each node its own budget, so that one busy node cannot starve the others.
            shard.work.perform(.routing) {
                deliverWaiting(of: peerIndex, until: shard.work.used + shard.work.budget)
            }
        }
    }

    /// Delivers a node's messages until the work meter reads `limit`.
    private func deliverWaiting(of peerIndex: PeerIndex, until limit: Int) {
        while let messages = hub.routes[peerIndex].waiting.first, !hub.hasPostponedOutput {
            let end = deliver(messages, of: peerIndex, until: limit)
            hub.routes[peerIndex].waitingOffset = end
            guard end == messages.count else { return }
            hub.routes[peerIndex].waitingOffset = 0
            hub.routes[peerIndex].waitingBytes -= end
            if end > MessageSize.large { hub.routes[peerIndex].waitingLargeBytes -= end }
            hub.routes[peerIndex].waiting.popFirst()
        }
    }

    /// Delivers the messages of a node's oldest frame, until the work meter reads `limit`.
    ///
    /// - Returns: The offset of the first message that was not delivered.
    private func deliver(_ messages: [UInt8], of peerIndex: PeerIndex, until limit: Int) -> Int {
        messages.withUnsafeBytes { bytes in
            var reader = ByteReader(bytes, at: hub.routes[peerIndex].waitingOffset)
            while reader.remaining > 0, shard.work.used < limit {
                guard let routed = try? RoutedMessage.decode(&reader) else {
                    links.countBadFrame()
                    return bytes.count
                }
                shard.work.charge(steps: 1 + 4 * routed.queues.count)
                deliver(routed, from: peerIndex)
            }
            return bytes.count - reader.remaining
        }
    }

    /// Tells a node to pause its publishers or to resume them.
    ///
    /// This node cannot stop reading the link instead, because Raft uses it too.
    private func reportBacklog(to peerIndex: PeerIndex) {
        let hasAsked = hub.routes[peerIndex].hasAskedForPause
        let isBehind = hub.routes[peerIndex].waitingBytes > Self.pauseBytes / (hasAsked ? 2 : 1)
        guard isBehind != hasAsked, peers[peerIndex].openLink != nil else { return }
        hub.routes[peerIndex].hasAskedForPause = isBehind
        links.send(.routingBacklog(isBehind: isBehind), to: peerIndex)
    }

    /// Pauses or resumes the publishers whose messages go to a node.
    package func receiveBacklog(isBehind: Bool, from node: NodeID) {
        guard let peerIndex = peers.index(of: node) else { return }
        hub.routes[peerIndex].isBehind = isBehind
        resumeStalled()
    }

    // MARK: Backpressure

    /// Pauses reading from a NATS client until ``resumeStalled()`` finds no congested peer link.
    func stall(_ client: NATSClient) {
        guard !client.isStalled, !client.isClosing else { return }
        client.isStalled = true
        sessions.counters.readingPauses += 1
        hub.stalled.append(client)
        if !client.isHeld { shard.emit(.setReading(client.connection, false)) }
    }

    /// Pauses a client that has sent to a congested link, unless its account has added only little.
    ///
    /// Otherwise the account that fills a link would pause the publishers of all others.
    private func stall(_ client: NATSClient, afterSending bytes: Int) {
        guard shard.tenancy.hasTenants, let share = client.session.share else {
            return stall(client)
        }
        let earlier = share.congestion.period == congestionPeriod ? share.congestion.bytes : 0
        share.congestion = (congestionPeriod, earlier + bytes)
        if earlier + bytes > Self.congestedBytesMax { stall(client) }
    }

    /// Pauses reading from a text-protocol client in the same way.
    func stall(_ connection: ConnectionID) {
        guard sessions[connection]?.isStalled == false else { return }
        sessions[connection]?.isStalled = true
        hub.stalledSessions.append(connection)
    }

    /// Pauses a client if any peer link is congested, because interest changes go to every node.
    func stallIfLinksAreFull(_ client: NATSClient) {
        if !areLinksWritable { stall(client, afterSending: 1 << 10) }
    }

    /// Resumes the stalled clients, unless a peer link or `client_memory` still requires the pause.
    package func resumeStalled() {
        guard !hub.stalled.isEmpty || !hub.stalledSessions.isEmpty, areLinksWritable,
            !hub.hasPostponedOutput
        else { return }
        congestionPeriod += 1
        let memory = sessions.clientMemory
        guard shard.tenancy.hasTenants || !memory.pausesPublishers(at: shard.now) else { return }
        for connection in hub.stalledSessions {
            sessions[connection]?.isStalled = false
            clients.touch(connection)
        }
        hub.stalledSessions = []
        let stalled = hub.stalled
        hub.stalled = []
        for client in stalled {
            let flow = FrameFlow.client(client.connection)
            if peers.contains(where: { $0.health == .alive && $0.holds(flow) }) {
                hub.stalled.append(client)  // Its next message would wait behind its large one.
                continue
            }
            if memory.pausesPublishers(in: client.session.share, at: shard.now) {
                hub.stalled.append(client)
                continue
            }
            client.isStalled = false
            guard !client.isClosing, !client.isHeld else { continue }
            shard.emit(.setReading(client.connection, true))
        }
    }

    private var areLinksWritable: Bool {
        peers.indices.allSatisfy { reach(ofPeer: $0) != .congested }
    }
}
