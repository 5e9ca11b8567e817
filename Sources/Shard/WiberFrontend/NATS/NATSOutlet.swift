import WiberAuth
import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberConsumer
import WiberDelivery
import WiberJetStreamService
import WiberReplica
import WiberShardContext
import WiberSubject
import WiberTransport

/// Gives consumers and the JetStream API their way to clients.
final class NATSOutlet: MessageOutlet {
    private let sessions: SessionTable
    private let router: NATSRouter
    private var sender: OwnSender
    /// The target of the sender's open run.
    private var lastTarget: [UInt8] = []

    /// The output of a turn at which a client counts as congested, in bytes.
    private static let clientBytesMax = 1 << 20

    init(_ sessions: SessionTable, _ router: NATSRouter) {
        self.sessions = sessions
        self.router = router
        sender = OwnSender(router, in: sessions.spaces.global)
    }

    func reach(of subject: [UInt8], _ audience: Audience, in account: AccountName) -> Reach {
        reach(of: subject, audience, in: sessions.spaces[account], followsLinks: true)
    }

    /// Returns the best reach among the matching subscriptions.
    func reach(
        of subject: [UInt8],
        _ audience: Audience,
        in space: AccountSpace,
        followsLinks: Bool
    ) -> Reach {
        guard !subject.withUnsafeBytes({ router.mustPostpone($0, in: space) }) else {
            return .congested
        }
        let matches = subject.withUnsafeBytes(space.match)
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
            switch reach(of: id, subject, in: space) {
            case .open: return .open
            case .congested: best = .congested
            case .none: continue
            }
        }
        guard followsLinks else { return best }
        for id in matches.plain {
            guard case .link(let link)? = router.hub[id]?.target, link.value.rule.kind == .stream,
                let mapped = subject.withUnsafeBytes({ link.value.transform.apply(to: $0) })
            else { continue }
            switch reach(of: mapped, audience, in: link.destination, followsLinks: false) {
            case .open: return .open
            case .congested: best = .congested
            case .none: continue
            }
        }
        return best
    }

    func hasSpace(forLarge length: Int) -> Bool { sessions.large.hasSpace(forOutput: length) }

    func send(_ message: NATSPublish, to target: UnsafeRawBufferPointer, in account: AccountName) {
        router.routeOwn(message, by: target, in: sessions.spaces[account])
    }

    func deliver(
        _ message: NATSPublish,
        to target: [UInt8],
        at position: ChannelPosition?,
        in account: AccountName
    ) {
        if let position, !router.staysHere(message, to: target, at: position, in: account) {
            return
        }
        if sender.space.name != account {
            sender.endRun()
            sender = OwnSender(router, in: sessions.spaces[account])
        }
        var only = target == lastTarget ? sender.receiver : nil
        target.withUnsafeBytes { bytes in
            if only == nil, !router.mustPostpone(bytes, in: sender.space) {
                let matches = sender.space.match(bytes)
                if matches.queues.isEmpty, matches.plain.count == 1 { only = matches.plain[0] }
                lastTarget = target
                if let position, only == nil {
                    sender.endRun()
                    return router.handOver(message, by: bytes, at: position, in: account)
                }
            }
            sender.send(message, by: bytes, to: only)
        }
    }

    func endDeliveries() { sender.endRun() }

    func publish(_ message: NATSPublish, hops: UInt8, in account: AccountName) {
        router.routeOwn(message, in: sessions.spaces[account], storedHops: hops)
    }

    func hasReceiver(for subject: [UInt8], in account: AccountName) -> Bool {
        let space: AccountSpace = sessions.spaces[account]
        return subject.withUnsafeBytes {
            router.mustPostpone($0, in: space) || !space.match($0).isEmpty
        }
    }

    /// Sends postponed messages as far as the budget allows, and returns whether that was the last.
    func sendPostponed() -> Bool {
        guard !router.postponed.isEmpty else { return false }
        let work = router.shard.work
        work.perform(.replies) {
            while !router.postponed.isEmpty, !work.isExhausted, !router.hub.hasPostponedOutput {
                router.postponed.popFirst { message, target, account, hops in
                    let origin = MessageOrigin.node(in: sessions.spaces[account], hops: hops)
                    router.dispatch(message, by: hops == nil ? target : nil, from: origin)
                }
            }
        }
        return router.postponed.isEmpty
    }

    func takeInterestChanges() -> [[UInt8]]? { router.hub.watch.takeChanges() }

    func flushInterest() { router.flushChanges() }

    func subscribe(
        to subject: [UInt8],
        in account: AccountName,
        receive: ((NATSPublish) -> Void)?
    ) -> UInt64? {
        let handler: any MessageHandler = receive.map(Receiver.init) ?? Placeholder()
        let interest = Interest(subject: subject, queue: nil, account: account)
        // The subscription must reach the other nodes before any request whose reply it awaits.
        defer { if receive != nil { router.flushChanges() } }
        return router.hub.add(.handler(handler), interest)?.rawValue
    }

    func unsubscribe(_ subscription: UInt64) {
        router.hub.remove(SubscriptionID(rawValue: subscription))
    }

    func listen(to subject: [UInt8], in account: AccountName, _ inbox: any NodeInbox) {
        router.listen(to: subject, in: account, inbox)
    }

    func request(_ message: NATSPublish, ofOwnAPI: Bool, in account: AccountName) -> Bool {
        let space = sessions.spaces[account]
        guard ofOwnAPI else { return router.dispatch(message, from: .node(in: space)).hasReceiver }
        return router.apis.jetStream?.route(own: message, in: account) == true
    }

    var hasLeaves: Bool { router.hub.leafCount > 0 }

    func leadsToLeaf(_ subject: [UInt8], in account: AccountName) -> Bool {
        let matches = subject.withUnsafeBytes(sessions.spaces[account].match)
        let ids = matches.queues.reduce(into: matches.plain) { $0 += $1.members }
        router.shard.work.charge(bytes: 8 * ids.count)
        return ids.contains { router.hub[$0]?.origin != nil }
    }

    func isServedElsewhere(_ subject: UnsafeRawBufferPointer, in account: AccountName) -> Bool {
        router.isServedBeyondLeaf(subject, in: sessions.spaces[account])
    }

    private func reach(of client: NATSClient) -> Reach {
        guard !client.isClosing else { return .none }
        let isFull =
            client.unwritableSince != nil || client.output.count >= Self.clientBytesMax
            || client.isOutputPostponed || sessions.clientMemory.isExceeded
        return isFull ? .congested : .open
    }

    private func reach(of id: SubscriptionID, _ subject: [UInt8], in space: AccountSpace) -> Reach {
        switch router.hub[id]?.target {
        case .client(let client, _): return reach(of: client)
        case .leaf(let link):
            let queue = router.hub[id]?.interest.queue
            let isAccepted = subject.withUnsafeBytes { link.accepts($0, queue: queue, from: nil) }
            return isAccepted ? reach(of: link.client) : .none
        case .node(let peerIndex):
            let reach = router.reach(ofPeer: peerIndex)
            let isHeld = router.peers[peerIndex].holds(subject.withUnsafeBytes(FrameFlow.init))
            return reach == .good && !isHeld ? .open : reach == .none ? .none : .congested
        case .handler(let handler): return handler.reach(of: subject, in: space)
        case .topic, .link, nil: return .none
        }
    }
}
