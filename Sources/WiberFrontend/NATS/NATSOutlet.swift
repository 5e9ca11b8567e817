import WiberBase
import WiberBroker
import WiberConsumer
import WiberDelivery
import WiberReplica
import WiberShard
import WiberSubject
import WiberTransport
import WiberWire

/// Gives consumers and the JetStream API their way to clients.
final class NATSOutlet: MessageOutlet {
    private let peers: PeerTable
    private let groups: GroupTable
    private let publisher: Publisher
    private let sessions: SessionTable
    private let router: NATSRouter
    private var run = DeliveryRun()

    /// The output of a turn at which a client counts as congested, in bytes.
    private static let clientBytesMax = 1 << 20

    init(_ lower: FrontendDependencies, _ sessions: SessionTable, _ router: NATSRouter) {
        peers = lower.transport.peers
        groups = lower.replicas.groups
        publisher = lower.broker.publisher
        self.sessions = sessions
        self.router = router
    }

    /// Returns the best reach among the matching subscriptions.
    func reach(of subject: [UInt8], _ audience: Audience) -> Reach {
        let matches = subject.withUnsafeBytes { router.hub.table.match($0) }
        let ids =
            switch audience {
            case .anyone: matches.queues.reduce(matches.plain) { $0 + $1.members }
            case .plain: matches.plain
            case .queue(let name): matches.queue(named: name)?.members ?? []
            }
        var best = Reach.none
        // As in nats-server, a wildcard subscriber does not start a push consumer. Otherwise a
        // client that watches all subjects would use up its messages.
        for id in ids where audience == .anyone || router.hub[id]?.interest.subject == subject {
            switch reach(of: id) {
            case .open: return .open
            case .congested: best = .congested
            case .none: continue
            }
        }
        return best
    }

    func send(_ message: NATSPublish, to target: UnsafeRawBufferPointer) {
        router.route(message, by: target, from: nil)
    }

    func deliver(_ message: NATSPublish, to target: [UInt8]) {
        guard !run.append(message, to: target, router) else { return }
        target.withUnsafeBytes { send(message, to: $0) }
    }

    func endDeliveries() { run.end(router) }

    func publish(_ message: NATSPublish) {
        let routing = router.route(message, from: nil)
        guard let slot = routing.topic.flatMap({ groups.slotOfGroup[$0] }) else { return }
        var body = MessageBody(payload: message.payload)
        if groups[slot].stores(message.subject) { body.subject = message.subject }
        body.headers = message.headers
        body.id = message.headers.flatMap { NATSHeaders.value(of: "Nats-Msg-Id", in: $0) }
        guard body.id?.count ?? 0 <= LineLimits.idLengthMax else { return }
        publisher.publishUntracked(body, slot)
    }

    func takeInterestChanges() -> [[UInt8]]? { router.hub.watch.takeChanges() }

    func flushInterest() { router.flushChanges() }

    private func reach(of id: SubscriptionID) -> Reach {
        switch router.hub[id]?.target {
        case .client(let client, _):
            guard !client.isClosing else { return .none }
            let isFull =
                client.unwritableSince != nil || client.output.count >= Self.clientBytesMax
                || sessions.clientMemory.isExceeded
            return isFull ? .congested : .open
        case .node(let peerIndex):
            let reach = peers[peerIndex].reach
            return reach == .good ? .open : reach == .none ? .none : .congested
        case .topic, nil: return .none
        }
    }
}
