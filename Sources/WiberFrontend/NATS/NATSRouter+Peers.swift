package import WiberBase
import WiberShard
import WiberTransport
package import WiberWire

/// Routing between nodes: each node announces the interest of its clients, and receives only the
/// messages that match it.
extension NATSRouter {
    /// Sends this node's complete interest to a peer whose link has just opened.
    package func sendInterest(to place: Int) {
        // The list includes the pending changes. Sending both would count workers twice.
        flushChanges(except: place)
        sendChanges(nats.wanted, to: place)
    }

    private func sendChanges(_ changes: [InterestChange], to place: Int) {
        var frame: [InterestChange] = []
        var length = 0
        for change in changes {
            if length + change.encodedLength > InterestChange.frameBytes {
                links.send(.interest(frame), to: place)
                frame = []
                length = 0
            }
            frame.append(change)
            length += change.encodedLength
        }
        if !frame.isEmpty { links.send(.interest(frame), to: place) }
    }

    package func receiveInterest(_ changes: [InterestChange], from node: NodeID) {
        guard let place = peers.index(of: node) else { return }
        for change in changes { nats.change(change, ofPeer: place) }
    }

    /// Discards the interest of a node whose link has closed.
    package func forgetInterest(of node: NodeID) {
        guard let place = peers.index(of: node) else { return }
        nats.forget(peer: place)
    }

    /// Appends a message to the buffers of the peers that are marked in `hub.routes`.
    ///
    /// - Returns: Whether the link to one of them is congested.
    @discardableResult
    func send(_ message: NATSPublish, from sender: NATSClient?) -> Bool {
        var hasMetFullLink = false
        for place in nats.routes.indices where nats.routes[place].isWanted {
            var routed = RoutedMessage(
                message: message,
                isPlain: nats.routes[place].isPlain,
                queues: []
            )
            var length = 0
            for queue in nats.routes[place].queues {
                if length + queue.count > RoutedMessage.queueBytesMax
                    || routed.queues.count >= RoutedMessage.queuesMax
                {
                    append(routed, to: place)
                    routed.isPlain = false
                    routed.queues = []
                    length = 0
                }
                routed.queues.append(queue)
                length += queue.count
            }
            append(routed, to: place)
            nats.routes[place].isPlain = false
            nats.routes[place].queues.removeAll()
            if peers[place].reach == .congested {
                if let sender { stall(sender) }
                hasMetFullLink = true
            }
        }
        return hasMetFullLink
    }

    private func append(_ routed: RoutedMessage, to place: Int) {
        guard peers[place].reach > .frozen else { return dropRouted(for: place) }
        if nats.routes[place].out.count + routed.encodedLength > Self.routedFrameBytes {
            flushRoute(place)
        }
        routed.encode(into: &nats.routes[place].out)
        sessions.counters.natsRouted += 1
    }

    /// Counts a core message that cannot be sent to a node, and logs the first of a series.
    func dropRouted(for place: Int) {
        sessions.counters.natsRoutedLost += 1
        guard nats.routes[place].overflow.drop() else { return }
        let facts = [("node", peers[place].address.name)]
        shard.trace(.warning, "dropping core messages for a node that is not responding", facts)
    }

    /// Logs the number of dropped messages for each node that responds again.
    package func sweepRoutes() {
        for place in peers.indices where peers[place].reach >= .congested {
            let dropped = nats.routes[place].overflow.end()
            guard dropped > 0 else { continue }
            let facts = [("node", peers[place].address.name), ("dropped", "\(dropped)")]
            shard.trace(.warning, "routing core messages to the node again", facts)
        }
    }

    /// The maximum size of a frame of several messages; a longer message gets its own frame.
    ///
    /// The limit bounds the work that one frame causes on the receiving node.
    private static let routedFrameBytes = 64 << 10

    private func flushRoute(_ place: Int) {
        guard !nats.routes[place].out.isEmpty else { return }
        flushChanges()  // A request must not overtake the interest in its reply.
        let messages = nats.routes[place].out
        nats.routes[place].out = []
        guard peers[place].openLink != nil else { return }
        links.send(.routed(messages), to: place)
    }

    private func flushChanges(except skipped: Int? = nil) {
        guard !nats.changes.isEmpty else { return }
        let changes = nats.changes
        nats.changes = []
        for place in peers.indices where place != skipped {
            guard let link = peers[place].openLink else { continue }
            if peers[place].reach == .frozen {
                let bytes = changes.reduce(0) { $0 + $1.encodedLength }
                // Changes cannot be dropped, but the next connection starts with the full list.
                if !nats.routes[place].overflow.queueInterest(bytes: bytes) {
                    shard.emit(.close(link, reason: "the node is not reading"))
                    continue
                }
            }
            sendChanges(changes, to: place)
        }
    }

    /// Sends this turn's interest changes and routed messages to the other nodes.
    func flushRoutes() {
        flushChanges()
        for place in nats.routes.indices { flushRoute(place) }
    }

    package func receiveRouted(_ messages: [UInt8], from node: NodeID) {
        guard let place = peers.index(of: node) else { return }
        nats.routes[place].waiting.append(messages)
        nats.routes[place].waitingBytes += messages.count
        deliverWaiting(of: place)
    }

    /// The maximum bytes of one node's messages that may wait for a later turn.
    private static let waitingMax = 1 << 20

    /// Delivers the routed messages that did not fit into the last turn.
    func deliverWaiting() {
        let before = nats.pendingBytes
        for place in nats.routes.indices where nats.routes[place].waitingBytes > 0 {
            // Give each node its own budget, so that one busy node cannot starve the others.
            deliverWaiting(of: place, upTo: nats.pendingBytes + NATSHub.turnBytesMax)
        }
        nats.turnBytes = NATSHub.turnBytesMax + nats.pendingBytes - before
    }

    private func deliverWaiting(of place: Int, upTo share: Int = NATSHub.turnBytesMax) {
        while let messages = nats.routes[place].waiting.first {
            // Ignore the budget if too much waits. The link is then read no faster than its
            // messages are delivered, which slows the sender down.
            let isBehind = nats.routes[place].waitingBytes > Self.waitingMax
            let most = isBehind ? Int.max : share
            guard nats.pendingBytes < most else { return }
            let end = deliver(messages, from: nats.routes[place].waitingFrom, most)
            nats.routes[place].waitingFrom = end
            guard end == messages.count else { return }
            nats.routes[place].waitingFrom = 0
            nats.routes[place].waitingBytes -= end
            nats.routes[place].waiting.popFirst()
        }
    }

    /// Delivers the messages of a frame from offset `start`, until the turn's output reaches
    /// `limit`.
    ///
    /// - Returns: The offset of the first message that was not delivered.
    private func deliver(_ messages: [UInt8], from start: Int, _ most: Int) -> Int {
        messages.withUnsafeBytes { bytes in
            var reader = ByteReader(bytes, at: start)
            while reader.remaining > 0, nats.pendingBytes < most {
                guard let routed = try? RoutedMessage.decode(&reader) else {
                    links.countBadFrame()
                    return bytes.count
                }
                deliver(routed)
            }
            return bytes.count - reader.remaining
        }
    }

    /// Pauses reading from a NATS client until ``resumeStalled()`` finds no congested peer link.
    func stall(_ client: NATSClient) {
        guard !client.isStalled, !client.isClosing else { return }
        client.isStalled = true
        sessions.counters.readingPauses += 1
        nats.stalled.append(client)
        if !client.isHeld { shard.emit(.setReading(client.connection, false)) }
    }

    /// Pauses reading from a text-protocol client in the same way.
    func stall(_ connection: ConnectionID) {
        guard sessions[connection]?.isStalled == false else { return }
        sessions[connection]?.isStalled = true
        nats.stalledSessions.append(connection)
    }

    /// Pauses a client if any peer link is congested, because interest changes go to every node.
    func stallIfLinksAreFull(_ client: NATSClient) {
        if !areLinksWritable { stall(client) }
    }

    private var areLinksWritable: Bool { peers.allSatisfy { $0.reach != .congested } }

    /// Resumes the stalled clients, unless a peer link or `client_memory` still requires the pause.
    package func resumeStalled() {
        guard !nats.stalled.isEmpty || !nats.stalledSessions.isEmpty, areLinksWritable else {
            return
        }
        guard !sessions.clientMemory.pausesPublishers(at: shard.now) else { return }
        for connection in nats.stalledSessions {
            sessions[connection]?.isStalled = false
            clients.touch(connection)
        }
        nats.stalledSessions = []
        let stalled = nats.stalled
        nats.stalled = []
        for client in stalled {
            client.isStalled = false
            guard !client.isClosing, !client.isHeld else { continue }
            shard.emit(.setReading(client.connection, true))
        }
    }

    /// Extends the routing state to `count` peers.
    package func growPeers(to count: Int) { nats.grow(to: count) }

    /// Discards the interest of the peer at an index.
    package func forgetPeer(_ place: Int) { nats.forget(peer: place) }
}
