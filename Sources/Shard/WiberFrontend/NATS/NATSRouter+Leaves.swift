import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberJetStream
import WiberPeerProtocol
import WiberShardContext
import WiberSubject
import WiberTransport

/// Routing to leaf node connections, each of which gets a message once for all its subscribers.
extension NATSRouter {
    /// Notes that the message being routed goes to a connection, and to a worker in `queue` there.
    func mark(_ link: any ServerCodec, queue: [UInt8]?) {
        let marks = link.marks
        if !marks.isMarked { hub.markedLeaves.append(link) }
        marks.isMarked = true
        guard let queue, marks.queues.count + queue.count < LeafLimits.queuesMax else { return }
        marks.queues += queue
        marks.queues.append(UInt8(ascii: " "))
    }

    /// Writes a message and the `rest` of its run to the marked connections.
    func sendToLeaves(
        _ fanOut: inout FanOut,
        then rest: UnsafeBufferPointer<NATSPublish> = .init(start: nil, count: 0),
        from sender: NATSClient?,
        _ origin: LeafOrigin?,
        _ trace: MessageTrace?
    ) {
        while let link = hub.markedLeaves.popLast() {
            if trace?.isTraceOnly != true, !link.client.isClosing {
                write(&fanOut, to: link, origin)
                for message in rest {
                    var next = FanOut(message, by: fanOut.target)
                    write(&next, to: link, origin)
                }
                limitCopies(for: link.client)
                limitBacklog(of: link.client, from: sender)
            }
            link.marks.isMarked = false
            link.marks.queues.removeAll(keepingCapacity: true)
        }
    }

    private func write(_ fanOut: inout FanOut, to link: any ServerCodec, _ origin: LeafOrigin?) {
        let (message, client) = (fanOut.message, link.client)
        if let permit = client.session.permit, permit.checksDeliveries {
            // The user may not read a stored message on a denied subject in any way.
            guard !permit.denies(message.subject, queue: nil),
                !fanOut.hasDeniedOrigin(permit, shard.work)
            else { return link.didWithhold() }
            if let reply = message.reply { permit.didReceiveRequest(replyTo: reply, at: shard.now) }
        }
        if origin == nil, let reply = message.reply ?? Self.stalledSubject(in: message),
            JetStreamSubject.isJetStream(reply)
        {
            link.expectReplies(on: reply)
        }
        guard fanOut.write(sid: [], with: link, into: &client.output) else { return }
        client.output.tail.appendLiteral("\r\n")
        didWrite(
            1,
            bytes: fanOut.byteCount,
            copied: fanOut.ownBytes + link.marks.queues.count,
            to: client
        )
    }

    /// The flow control subject in the heartbeat of a consumer that waits for a reply.
    private static func stalledSubject(in message: NATSPublish) -> UnsafeRawBufferPointer? {
        guard message.payload.isEmpty, let headers = message.headers else { return nil }
        return NATSHeaders.value(of: .stalled, in: headers)
    }

    /// Draws a worker beyond a leaf node connection, in proportion to the announced weights.
    ///
    /// Connections of other nodes count if `mayRoute`, and those of a silent node come last.
    func drawLeafWorker(
        of queue: QueueMatch,
        for subject: UnsafeRawBufferPointer,
        from origin: LeafOrigin?,
        mayRoute: Bool
    ) -> SubscriptionID? {
        guard hub.leafCount > 0 else { return nil }
        for minimumReach in Peer.Reach.preferred {
            shard.work.charge(steps: queue.members.count)
            var (drawn, total) = (SubscriptionID?.none, 0)
            for id in queue.members {
                guard let member = hub[id], member.origin != nil, member.origin != origin else {
                    continue
                }
                if case .leaf(let link) = member.target {
                    guard link.accepts(subject, queue: queue.name, from: origin) else { continue }
                } else {
                    guard mayRoute, let peer = hub.peer(of: id), peers[peer].reach >= minimumReach
                    else { continue }
                }
                total += member.weight
                let number = Int.random(in: 0..<total, using: &shard.random.predictable)
                if number < member.weight { drawn = id }
            }
            if let drawn { return drawn }
        }
        return nil
    }

    // MARK: JetStream

    /// Whether a server beyond a leaf node connection has announced a subject below `$JS.`.
    func isServedBeyondLeaf(_ subject: UnsafeRawBufferPointer, in space: AccountSpace) -> Bool {
        hub.leafCount > 0
            && space.match(subject).plain.contains { id in
                hub[id]?.origin != nil
                    && hub[id]?.interest.subject.starts(with: "$JS.".utf8) == true
            }
    }

    /// Whether a client's message below `$JS.` is meant for the JetStream of another cluster.
    func isForOtherCluster(_ subject: UnsafeRawBufferPointer, from client: NATSClient) -> Bool {
        guard hub.leafCount > 0 || client.leaf != nil, let parsed = JetStreamSubject(subject) else {
            return false
        }
        guard parsed.domain.isEmpty else {
            return !parsed.domain.elementsEqual(shard.configuration.jetStream.domain.utf8)
        }
        // A leaf's own acknowledgements also arrive here if a client subscribes to all subjects.
        if parsed.endpoint.isReplySubject, let link = client.leaf {
            return !link.expectsReplies(on: subject)
        }
        return !client.space.hasJetStream && isServedBeyondLeaf(subject, in: client.space)
    }
}
