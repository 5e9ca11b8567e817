import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberConsumer
import WiberDelivery
import WiberReplica
import WiberShardContext
import WiberSubject
import WiberTransport

/// Gives consumers and the JetStream API their way to clients.
final class NATSOutlet: MessageOutlet {
    private let groups: GroupTable
    private let publisher: Publisher
    private let sessions: SessionTable
    private let router: NATSRouter
    private var sender: OwnSender
    /// The target of the sender's open run.
    private var lastTarget: [UInt8] = []

    /// The output of a turn at which a client counts as congested, in bytes.
    private static let clientBytesMax = 1 << 20

    init(_ lower: FrontendDependencies, _ sessions: SessionTable, _ router: NATSRouter) {
        groups = lower.replicas.groups
        publisher = lower.broker.publisher
        self.sessions = sessions
        self.router = router
        sender = OwnSender(router)
    }

    /// Returns the best reach among the matching subscriptions.
    func reach(of subject: [UInt8], _ audience: Audience) -> Reach {
        guard !subject.withUnsafeBytes(router.mustPostpone) else { return .congested }
        let matches = subject.withUnsafeBytes { router.hub.match($0) }
        let ids =
            switch audience {
            case .anyone: matches.queues.reduce(into: matches.plain) { $0 += $1.members }
            case .plain: matches.plain
            case .queue(let name): matches.queue(named: name)?.members ?? []
            }
        router.shard.work.charge(bytes: 8 * ids.count)
        var best = Reach.none
        // As in nats-server, a wildcard subscriber does not start a push consumer. Otherwise a
        // client that watches all subjects would use up its messages.
        for id in ids where audience == .anyone || router.hub[id]?.interest.subject == subject {
            switch reach(of: id, subject) {
            case .open: return .open
            case .congested: best = .congested
            case .none: continue
            }
        }
        return best
    }

    func hasSpace(forLarge length: Int) -> Bool { sessions.large.hasSpace(forOutput: length) }

    func send(_ message: NATSPublish, to target: UnsafeRawBufferPointer) {
        router.routeOwn(message, by: target)
    }

    func deliver(_ message: NATSPublish, to target: [UInt8]) {
        var only = target == lastTarget ? sender.receiver : nil
        target.withUnsafeBytes { bytes in
            if only == nil, !router.mustPostpone(bytes) {
                let matches = router.hub.match(bytes)
                if matches.queues.isEmpty, matches.plain.count == 1 { only = matches.plain[0] }
                lastTarget = target
            }
            sender.send(message, by: bytes, to: only)
        }
    }

    func endDeliveries() { sender.endRun() }

    func publish(_ message: NATSPublish, hops: UInt8) {
        store(message, hops: hops, router.routeOwn(message, storedHops: hops))
    }

    /// Sends postponed messages as far as the budget allows, and returns whether that was the last.
    func sendPostponed() -> Bool {
        guard !router.postponed.isEmpty else { return false }
        let work = router.shard.work
        work.perform(.replies) {
            while !router.postponed.isEmpty, !work.isExhausted, !router.hub.hasPostponedOutput {
                router.postponed.popFirst { message, target, hops in
                    let routing = router.route(message, by: target, from: nil)
                    if let hops { store(message, hops: hops, routing) }
                }
            }
        }
        return router.postponed.isEmpty
    }

    private func store(_ message: NATSPublish, hops: UInt8, _ routing: NATSRouter.Routing) {
        guard let slot = routing.topic.flatMap({ groups.slotOfGroup[$0] }) else { return }
        var body = MessageBody(payload: message.payload)
        if groups[slot].stores(message.subject) { body.subject = message.subject }
        (body.headers, body.hops) = (message.headers, hops)
        body.id = message.headers.flatMap { NATSHeaders.value(of: "Nats-Msg-Id", in: $0) }
        guard body.id?.count ?? 0 <= LineLimits.idLengthMax else { return }
        publisher.publishUntracked(body, slot)
    }

    func takeInterestChanges() -> [[UInt8]]? { router.hub.watch.takeChanges() }

    func flushInterest() { router.flushChanges() }

    private func reach(of id: SubscriptionID, _ subject: [UInt8]) -> Reach {
        switch router.hub[id]?.target {
        case .client(let client, _):
            guard !client.isClosing else { return .none }
            let isFull =
                client.unwritableSince != nil || client.output.count >= Self.clientBytesMax
                || client.isOutputPostponed || sessions.clientMemory.isExceeded
            return isFull ? .congested : .open
        case .node(let peerIndex):
            let reach = router.reach(ofPeer: peerIndex)
            let isHeld = router.peers[peerIndex].holds(subject.withUnsafeBytes(FrameFlow.init))
            return reach == .good && !isHeld ? .open : reach == .none ? .none : .congested
        case .topic, nil: return .none
        }
    }
}
