package import WiberBase
import WiberClientProtocols
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberSubject
import WiberTransport

/// Delivers core NATS messages to subscribers on this node and on others.
package final class NATSRouter {
    let shard: ShardContext
    let peers: PeerTable
    let links: PeerTransport
    let clients: ClientTable
    let sessions: SessionTable

    /// The NATS clients and all subscriptions.
    var hub: NATSHub
    let postponed: PostponedMessages
    let tracer: MessageTracer
    /// Advances whenever stalled clients find the peer links writable again.
    var congestionPeriod: UInt64 = 0
    /// Follows the imports; it is set before any event.
    unowned var bridge: AccountBridge?
    /// Answers `$SYS` requests; it is set before any event.
    unowned var system: (any SystemAPI)?
    let groups: GroupTable
    /// The components that call the router in turn, which exist once it is initialized.
    @exclusivity(unchecked) private var parts:
        (gate: MessageGate, apis: APIDispatcher, intake: TopicIntake)?

    /// The steps up to which a message of this node is sent even in a turn that is full.
    private static let narrowSteps = 64

    /// The outcome of routing a message.
    struct Routing {
        /// Whether a client receives the message, on this node or on another.
        var hasReceiver = false
        /// The oldest topic that captures the subject.
        var topic: GroupID?
        /// Whether a topic or an API has taken the message, and answers it.
        var isTaken = false
        /// Whether the message was routed to a congested peer link.
        var hitCongestedLink = false
    }

    init(_ lower: FrontendDependencies, _ sessions: SessionTable) {
        groups = lower.replicas.groups
        shard = lower.shard
        peers = lower.transport.peers
        links = lower.transport.links
        clients = lower.transport.clients
        self.sessions = sessions
        hub = NATSHub(sessions.spaces, isAlone: shard.ownAddress?.rpcPort == nil, work: shard.work)
        postponed = PostponedMessages(shard, sessions.clientMemory)
        tracer = MessageTracer(lower)
        parts = (MessageGate(self), APIDispatcher(lower, self), TopicIntake(lower, self))
    }

    var gate: MessageGate { parts?.gate ?? Self.uninitialized() }
    var apis: APIDispatcher { parts?.apis ?? Self.uninitialized() }
    var intake: TopicIntake { parts?.intake ?? Self.uninitialized() }

    private static func uninitialized<Part>() -> Part {
        preconditionFailure("the router has its parts")
    }

    // MARK: Routing

    /// Whether a message of this node that is routed by `target` must wait for a later turn.
    func mustPostpone(_ target: UnsafeRawBufferPointer, in space: AccountSpace) -> Bool {
        guard shard.work.isExhausted || !postponed.isEmpty else { return false }
        return postponed.contains(target, in: space.name)
            || !NATSReserved.isPrivate(target)
                && !space.table.isNarrow(target, most: Self.narrowSteps)
    }

    /// Dispatches a message of this node, unless it is postponed.
    ///
    /// `storedHops` is the count of republishes if a topic may store the message, and else `nil`.
    @discardableResult
    func routeOwn(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer? = nil,
        in space: AccountSpace,
        storedHops: UInt8? = nil
    ) -> Routing {
        guard mustPostpone(target ?? message.subject, in: space) else {
            return dispatch(message, by: target, from: .node(in: space, hops: storedHops))
        }
        postponed.append(
            message,
            by: target ?? message.subject,
            in: space.name,
            storedHops: storedHops
        )
        return Routing()
    }

    /// Admits and dispatches a message whose origin needs no answer if it is refused.
    ///
    /// A consumer's message is routed by a `target`, and its subscribers see the stored subject.
    @discardableResult
    func dispatch(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer? = nil,
        from origin: MessageOrigin
    ) -> Routing {
        (try? gate.admit(message, by: target, from: origin, dispatch)) ?? Routing()
    }

    /// Passes a message to an API, or else to its subscribers, its importers and its topic.
    @inline(__always)
    func dispatch(_ admitted: Admitted) -> Routing {
        if APIDispatcher.mayTake(admitted.subject), apis.take(admitted) {
            return Routing(hasReceiver: true, isTaken: true)
        }
        var routing = admitted.soleTopic.map { Routing(topic: $0) } ?? route(admitted)
        guard let topic = routing.topic, admitted.origin.hops != nil else { return routing }
        intake.store(admitted, in: topic)
        routing.isTaken = true
        return routing
    }

    /// Delivers messages with the same subject to all subscribers, on this node and on others.
    ///
    /// Several messages form a run only if ``runLimits(_:in:)`` allows it.
    func route(_ admitted: Admitted) -> Routing {
        guard !admitted.origin.skipsSubscribers else { return findTopics(admitted) }
        let (run, subject, trace) = (admitted.messages, admitted.subject, admitted.trace)
        let (space, sender) = (admitted.space, admitted.origin.sender)
        let matches = space.match(subject)
        var (routing, isRemote, hasOthers) = (Routing(), false, false)
        var fanOut = fanOut(run[0], by: subject, matches)
        let rest = UnsafeBufferPointer(rebasing: run[1...])
        let encoder: RunEncoder? = RunEncoder.make(rest, among: matches.plain.count)
        // An import takes a message out of the account that its connection joins.
        let source = sender?.leaf.flatMap { $0.client.space === space ? $0 : nil }
        let origin = source?.origin
        for id in matches.plain {
            switch hub[id]?.target {
            case .client:
                if deliver(&fanOut, then: rest, with: encoder, to: id, from: sender, trace) {
                    routing.hasReceiver = true
                }
            case .leaf(let link):
                guard link.accepts(subject, queue: nil, from: origin) else { continue }
                mark(link, queue: nil)
                routing.hasReceiver = true
            case .node where origin != nil && hub[id]?.origin == origin: continue
            case .node(let peerIndex) where peers[peerIndex].openLink == nil:
                for _ in run { dropRouted(for: peerIndex) }
            case .node(let peerIndex): (hub.routes[peerIndex].isPlain, isRemote) = (true, true)
            case .topic(let group): routing.topic = min(routing.topic ?? group, group)
            case .link, .handler: hasOthers = true
            case nil: continue
            }
        }
        for queue in matches.queues where source?.addressedQueues?.contains(queue.name) != false {
            guard
                let id = drawWorker(of: queue, for: subject, from: sender)
                    ?? drawLeafWorker(of: queue, for: subject, from: origin, mayRoute: true)
            else { continue }
            routing.hasReceiver = true
            if assign(&fanOut, to: id, in: queue, from: sender, trace) { isRemote = true }
        }
        if !hub.markedLeaves.isEmpty {
            sendToLeaves(&fanOut, then: rest, from: sender, origin, trace)
        }
        if isRemote {
            routing.hasReceiver = true
            let isCongested = send(
                run,
                by: admitted.target,
                in: space.name,
                from: sender,
                origin,
                trace
            )
            routing.hitCongestedLink = isCongested
        }
        // Links and handlers route messages themselves, so they wait until `hub.routes` is clear.
        guard hasOthers, trace?.isTraceOnly != true else { return routing }
        if pass(admitted, to: matches) { routing.hasReceiver = true }
        return routing
    }

    /// Returns the topic that captures a subject, if nothing else matches it.
    ///
    /// It does not use the cache, which the many subjects of a topic would only churn.
    func soleCapture(
        of subject: UnsafeRawBufferPointer,
        in space: AccountSpace
    ) -> (id: SubscriptionID, topic: GroupID)? {
        guard hub.topicCount > 0, let id = space.table.onlyMatch(subject),
            case .topic(let group)? = hub[id]?.target
        else { return nil }
        return (id, group)
    }

    /// Delivers a message from another node to the local subscribers that it is addressed to.
    func deliver(_ routed: RoutedMessage, from peerIndex: PeerIndex) {
        if let position = routed.position { return passOn(routed, at: position) }
        guard routed.isPlain || !routed.queues.isEmpty else {
            system?.receive(routed.message, in: routed.account)
            return
        }
        var found = hub.spaces.existing(routed.account)
        if Mutant.routedAccountLost.isOn { found = hub.spaces.all.last }
        guard let space = found else { return }
        let trace = routed.hop.map { tracer.begin(routed.message, hop: $0, from: peerIndex) }
        defer { if let trace { publish(trace, in: space) } }
        let subject = routed.target ?? routed.message.subject
        let matches = space.match(subject)
        var fanOut = fanOut(routed.message, by: subject, matches)
        var hasOthers = false
        if routed.isPlain {
            for id in matches.plain where !deliver(&fanOut, to: id, from: nil, trace) {
                hasOthers = true
                guard case .leaf(let link)? = hub[id]?.target else { continue }
                if link.accepts(subject, queue: nil, from: routed.origin) { mark(link, queue: nil) }
            }
        }
        var isRemote = false
        for name in routed.queues {
            guard let queue = matches.queue(named: name) else { continue }
            var id =
                queue.draw(using: &shard.random.predictable) {
                    hub.isReceiver($0, of: subject, from: nil)
                }
                ?? drawLeafWorker(of: queue, for: subject, from: routed.origin, mayRoute: false)
            // If the last local worker has just left, forward the message to another node. That
            // node learns of the worker's departure first, so it will not send the message back.
            // It would if a worker remains that is only denied this subject.
            if id == nil, !queue.members.contains(where: { hub.isReceiver($0, of: nil, from: nil) })
            {
                id = drawWorker(of: queue, for: subject, from: nil)
            }
            if let id, assign(&fanOut, to: id, in: queue, from: nil, trace) {
                isRemote = true
            }
        }
        if !hub.markedLeaves.isEmpty { sendToLeaves(&fanOut, from: nil, routed.origin, trace) }
        if isRemote {
            withUnsafePointer(to: routed.message) {
                let run = UnsafeBufferPointer(start: $0, count: 1)
                _ = send(run, by: routed.target, in: space.name, from: nil, routed.origin, trace)
            }
        }
        guard hasOthers, trace?.isTraceOnly != true else { return }
        for id in matches.plain {
            guard case .handler(let handler)? = hub[id]?.target else { continue }
            _ = handler.receive(routed.message, by: subject, in: space, from: nil)
        }
    }

    private func drawWorker(
        of queue: QueueMatch,
        for subject: UnsafeRawBufferPointer,
        from sender: NATSClient?
    ) -> SubscriptionID? {
        hub.drawWorker(
            of: queue,
            for: subject,
            from: sender,
            peers: peers,
            using: &shard.random.predictable
        )
    }

    /// Sends the "no responders" status to a requester, if it subscribes to its reply subject.
    func answerNoResponders(
        _ reply: UnsafeRawBufferPointer,
        _ subject: UnsafeRawBufferPointer,
        _ client: NATSClient
    ) {
        guard let id = subscription(of: client, to: reply), let subscription = hub[id],
            case .client(_, let sid) = subscription.target
        else { return }
        NATSWriter.noResponders(reply: reply, sid: sid, subject: subject, into: &client.output.tail)
        if subscription.countDeliveries(1) { hub.remove(id) }
    }

    /// Sends a response only to the requester, whatever other subscriptions match `reply`.
    func answerPrivately(_ bytes: [UInt8], to reply: UnsafeRawBufferPointer, _ client: NATSClient) {
        guard let id = subscription(of: client, to: reply) else { return }
        bytes.withUnsafeBytes { payload in
            var response = FanOut(NATSPublish(subject: reply, payload: payload), by: reply)
            _ = deliver(&response, to: id, from: nil, nil)
        }
    }

    /// Returns the first of a client's plain subscriptions that matches `subject`.
    func subscription(of client: NATSClient, to subject: UnsafeRawBufferPointer) -> SubscriptionID?
    {
        client.space.match(subject).plain.first { hub[$0]?.client === client }
    }

    /// Delivers to a local worker, or marks the worker's node in `hub.routes` and returns `true`.
    private func assign(
        _ fanOut: inout FanOut,
        to id: SubscriptionID,
        in queue: QueueMatch,
        from sender: NATSClient?,
        _ trace: MessageTrace?
    ) -> Bool {
        if let peerIndex = hub.peer(of: id) {
            hub.routes[peerIndex].queues.append(queue.name)
            return true
        }
        if case .leaf(let link)? = hub[id]?.target {
            mark(link, queue: queue.name)
        } else {
            _ = deliver(&fanOut, to: id, from: sender, trace)
        }
        return false
    }

    /// Writes a message and the `rest` of its run to a local subscriber, if that accepts them.
    private func deliver(
        _ fanOut: inout FanOut,
        then rest: UnsafeBufferPointer<NATSPublish> = .init(start: nil, count: 0),
        with encoder: RunEncoder? = nil,
        to id: SubscriptionID,
        from sender: NATSClient?,
        _ trace: MessageTrace?
    ) -> Bool {
        if let trace {
            let wouldAccept = trace.addDelivery(of: fanOut.target, to: hub[id], from: sender)
            if trace.isTraceOnly { return wouldAccept }
        }
        guard var run = DeliveryRun(id, from: sender, self) else { return false }
        let isAccepted = run.append(&fanOut, self)
        run.append(rest, by: fanOut.target, encoder, self)
        run.end(from: sender, self)
        return isAccepted
    }

    /// Pauses the sender of a client's messages if the client is behind, or disconnects the client.
    func limitBacklog(of client: NATSClient, from sender: NATSClient?) {
        if client.isOutputPostponed, let sender { stall(sender) }
        if client.unwritableSince != nil, let sender,
            sessions.clientMemory.beginsPause(
                of: sender.session.ledger,
                for: client.session.ledger,
                at: shard.now
            )
        {
            stall(sender)
        }
        guard client.output.count > shard.limits.clients.pendingBytes / 4 * 3 else { return }
        if client.isSlow(shard.limits.clients) {
            disconnectSlow(client, .pendingBytes)
        } else if let sender, client.unwritableSince != nil || client.output.count > 48 << 20 {
            // Pause the publisher briefly, as nats-server does, so that a slower reader can keep
            // up.
            stall(sender)
            shard.requestSweep(by: shard.now + .milliseconds(10))
        }
    }

    /// Counts a client's publishes; `bytes` is the size of their headers and payloads.
    func didReceive(_ count: Int, bytes: Int, from client: NATSClient) {
        client.session.share?.didPublish(count, size: bytes, at: shard.now)
        client.messagesIn &+= UInt64(count)
        client.bytesIn &+= UInt64(bytes)
        sessions.counters.countReceived(count, bytes: bytes)
    }

    /// Counts messages in a client's output; `bytes` is the size of their headers and payloads.
    ///
    /// The match has been charged to the turn. `copied` is the number of bytes that were copied.
    func didWrite(_ count: Int, bytes: Int, copied: Int, to client: NATSClient) {
        client.messagesOut &+= UInt64(count)
        client.bytesOut &+= UInt64(bytes)
        sessions.counters.countSent(count, bytes: bytes)
        hub.pendingBytes += max(copied, bytes + 64 * count)
        if bytes > copied { hub.pendingSharedBytes += bytes - copied }
        shard.work.charge(bytes: copied)
        guard !client.isTouched else { return }
        hub.touch(client)
        sessions.input.extendShare(by: NATSFrontend.writeCost)
    }

    private func fanOut(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        _ matches: SubjectMatches
    ) -> FanOut {
        var fanOut = FanOut(message, by: target)
        guard fanOut.mayShare else { return fanOut }
        let receivers = matches.plain.count { hub[$0]?.client != nil } + matches.queues.count
        fanOut.share(among: receivers, budget: shard.work.budget, sessions.clientMemory)
        return fanOut
    }

    /// Enforces `client_memory` in the middle of a turn, because one message can exceed it.
    func limitCopies(for client: NATSClient) {
        guard hub.pendingBytes > shard.work.budget else { return }
        let memory = sessions.clientMemory
        client.charge(memory, at: shard.now)
        guard memory.shedsAtOnce(client.session.ledger, among: sessions.count) else { return }
        for event in memory.report([client.session], label: { _ in client.label }) {
            shard.emit(.trace(event))
        }
        close(client, client.session.memoryNotice)
    }

    // MARK: Topics

    /// Makes a topic capture the messages that are published to its subjects.
    package func capture(_ group: GroupID, _ topic: TopicConfiguration) {
        let ids = topic.subjects.compactMap { subject in
            hub.add(
                .topic(group),
                Interest(subject: Array(subject.utf8), queue: nil, account: topic.account)
            )
        }
        hub.subscriptionsOfTopic[group] = ids
    }

    /// Stops a topic from capturing messages.
    package func endCapture(_ group: GroupID) {
        for id in hub.subscriptionsOfTopic.removeValue(forKey: group) ?? [] { hub.remove(id) }
    }
}
