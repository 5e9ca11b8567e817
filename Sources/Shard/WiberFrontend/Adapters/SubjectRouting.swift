import WiberAuth
package import WiberBase
package import WiberClientProtocols
import WiberCluster
import WiberConsumer
package import WiberDelivery
import WiberReplica
import WiberShardContext
package import WiberSubject
import WiberTransport

/// The router, as the adapters outside this target use it.
package final class SubjectRouting {
    let nats: NATSFrontend
    private let router: NATSRouter

    init(_ nats: NATSFrontend) {
        self.nats = nats
        router = nats.router
    }

    /// Makes a connection a client of the router, with the codec that `makeCodec` returns.
    package func attach(_ session: Session, _ makeCodec: (RoutedClient) -> any ClientCodec) {
        let client = nats.makeClient(session)
        client.codec = makeCodec(RoutedClient(client, nats))
        if client.leaf != nil {
            (client.options.isVerbose, client.options.isPedantic) = (false, false)
        }
    }

    /// Removes the client of a connection that has ended.
    package func detach(_ session: Session) { nats.closed(session) }

    /// The adapter for NATS clients, which share their port with the text protocol.
    package var natsAdapter: any ClientAdapter { nats }

    /// Whether publishes must wait, because this node does not know the topics yet.
    package var holdsRequests: Bool { nats.topicSync.holdsRequests }

    // MARK: Publishes that are delivered at once

    /// Maps and checks the publish of a text client, and lends it to `body`.
    package func admit(
        _ publish: PublishRequest,
        from session: Session,
        _ body: (Admitted) -> Void
    ) throws(Refusal) {
        let waiter = MessageOrigin.Waiter.text(
            session.connection,
            id: publish.id,
            eventTime: publish.eventTime
        )
        let message = NATSPublish(subject: publish.topic, payload: publish.payload)
        let origin = MessageOrigin.text(
            session,
            in: router.hub.spaces[session.account],
            waiter: waiter
        )
        try router.gate.admit(message, from: origin, body)
    }

    /// Delivers a text client's publish, and stores it in a topic, or in a new one without a `slot`.
    package func publish(_ admitted: Admitted, in slot: GroupSlot?, from session: Session) {
        if router.hub.subscriberCount > 0 {
            let sizeMax = session.limits.payloadMax(within: router.shard.limits.clients)
            let routing = admitted.withFieldsAsHeaders(upTo: sizeMax, router.route)
            if routing.hitCongestedLink { router.stall(session.connection) }
        }
        guard let slot else { return router.intake.storeInNewTopic(admitted) }
        router.intake.store(admitted, at: slot)
    }

    // MARK: Publishes that are delivered later

    /// Maps the subject of a will, which ``RoutedClient/forbiddenSubject(ofWillOn:)`` has checked.
    package func admitWill(
        on subject: [UInt8],
        in account: AccountName
    ) throws(Refusal) -> Clearance {
        let origin = MessageOrigin.will(in: router.hub.spaces[account])
        return try subject.withUnsafeBufferPointer { subject throws(Refusal) in
            let message = NATSPublish(subject: .init(subject), payload: .init(start: nil, count: 0))
            return try router.gate.admit(message, from: origin, Clearance.init)
        }
    }

    /// Delivers a publish to its subscribers and importers, and to the topics that capture it.
    ///
    /// With `write`, the adapter stores the message itself, and is called at once for each topic
    /// that acknowledges it. A message that `isRepetition` goes only to those topics.
    ///
    /// - Returns: Whether the message has a receiver or a topic.
    @discardableResult
    package func publish(
        _ clearance: Clearance,
        headers: [UInt8],
        payload: [UInt8],
        from sender: RoutedClient?,
        isRepetition: Bool,
        write: ((TopicWrite) -> Void)?
    ) -> Bool {
        let origin = MessageOrigin.cleared(
            clearance,
            from: sender?.isClosing == false ? sender?.client : nil,
            waiter: write.map { .adapter($0) } ?? .nobody,
            isRepetition: isRepetition
        )
        let (subjectEnd, reply) = (clearance.subject.count, clearance.reply ?? [])
        return (clearance.subject + reply + headers).withUnsafeBytes { parts in
            payload.withUnsafeBytes { payload in
                var message = NATSPublish(
                    subject: .init(rebasing: parts[..<subjectEnd]),
                    payload: payload
                )
                if !reply.isEmpty {
                    message.reply = .init(rebasing: parts[subjectEnd...].prefix(reply.count))
                }
                message.headers = .init(rebasing: parts.suffix(headers.count))
                let routing = router.dispatch(message, from: origin)
                return routing.hasReceiver || routing.topic != nil
            }
        }
    }

    // MARK: Messages of this node

    /// Sends a message that stays within the account, and returns whether it has a receiver.
    package func send(_ message: NATSPublish, in account: AccountName) -> Bool {
        let origin = MessageOrigin.node(in: router.hub.spaces[account], followsImports: false)
        return router.dispatch(message, from: origin).hasReceiver
    }

    /// Sends a reply or an event, in a later turn if it has many subscribers and this one is full.
    package func post(_ message: NATSPublish, in account: AccountName) {
        router.routeOwn(message, in: router.hub.spaces[account])
    }

    /// Sends a client's request to the ``SystemAPI`` of another node, and to no subscriber.
    package func forward(
        _ request: NATSPublish,
        in account: AccountName,
        to node: PeerIndex,
        from session: Session
    ) {
        guard let client = router.hub.clients[session.connection] else { return }
        router.send(request, in: account, toNode: node, from: client)
    }

    // MARK: Interest

    /// Reports the subscriptions that exist, and all later changes.
    package func observe(_ observer: any InterestObserver) { router.hub.add(observer: observer) }

    /// Calls `body` with each subscription that an observer knows, and its number of subscribers.
    package func forEachInterest(_ body: (Interest, Int) -> Void) {
        router.hub.forEachInterest(body)
    }

    /// Announces a subject to the other nodes, and to other servers unless it is private.
    package func announce(_ subject: [UInt8], in account: AccountName) -> SubscriptionID? {
        router.hub.add(
            .handler(Placeholder()),
            Interest(subject: subject, queue: nil, account: account)
        )
    }

    /// Ends announcements, whose removal takes several turns if they are many.
    package func withdraw(_ ids: [SubscriptionID]) { router.hub.end(ids) }

    package func withdraw(_ id: SubscriptionID) { router.hub.remove(id) }

    /// The nodes that have announced a subject, among which `nil` is this one.
    package func announcers(of subject: [UInt8], in account: AccountName) -> [PeerIndex?] {
        subject.withUnsafeBytes(router.hub.spaces[account].match).plain
            .filter { router.hub[$0] != nil }.map(router.hub.peer)
    }

    /// Whether an account imports a service on a subject.
    package func isImported(_ subject: UnsafeRawBufferPointer, in account: AccountName) -> Bool {
        router.isImported(subject, in: router.hub.spaces[account])
    }

    /// Whether an account imports a service on a subject that may reply only once to each request.
    package func isSingleReply(_ subject: UnsafeRawBufferPointer, in account: AccountName) -> Bool {
        let space = router.hub.spaces[account]
        return space.importsServices
            && space.match(subject).plain.contains {
                guard case .link(let link)? = router.hub[$0]?.target else { return false }
                return link.value.rule.kind == .service && !link.value.export.allowsSeveralReplies
            }
    }

    /// The patterns of an account's mappings.
    package func mappedPatterns(in account: AccountName) -> [[UInt8]] {
        router.hub.spaces[account].mapper.patterns
    }

    /// The subjects under which an account's publishes to `subject` can be delivered.
    package func destinations(of subject: [UInt8], in account: AccountName) -> [[UInt8]] {
        router.hub.spaces.existing(account)?.mapper.destinations(of: subject) ?? [subject]
    }

    /// Subscribes a part of this node for good, and tells the other nodes at once.
    package func listen(to subject: [UInt8], in account: AccountName, _ inbox: any NodeInbox) {
        router.listen(to: subject, in: account, inbox)
    }
}

extension NATSRouter {
    func listen(to subject: [UInt8], in account: AccountName, _ inbox: any NodeInbox) {
        let interest = Interest(subject: subject, queue: nil, account: account)
        _ = hub.add(.handler(InboxHandler(inbox)), interest)
        flushChanges()
    }
}

private final class InboxHandler: MessageHandler {
    private unowned let inbox: any NodeInbox

    init(_ inbox: any NodeInbox) { self.inbox = inbox }

    func receive(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        in space: AccountSpace,
        from sender: NATSClient?
    ) -> Bool {
        inbox.receive(message, by: target)
        return true
    }

    func reach(of subject: [UInt8], in space: AccountSpace) -> Reach {
        subject.withUnsafeBytes { inbox.expects($0) } ? .open : .none
    }
}
