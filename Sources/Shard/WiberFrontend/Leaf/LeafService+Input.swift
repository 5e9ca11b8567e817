import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberJetStream
import WiberShardContext
import WiberSubject

/// The interest and the messages that arrive on a leaf node connection.
extension LeafService {
    // MARK: Interest

    func receive(
        interestIn subject: UnsafeRawBufferPointer,
        queue: UnsafeRawBufferPointer?,
        weight: Int,
        on link: LeafLink
    ) {
        let interest = Interest(
            subject: Array(subject),
            queue: queue.map { Array($0) },
            account: link.account
        )
        shard.work.charge(steps: 8 + 4 * link.rules.cost)
        if weight > 0, subject.starts(with: LeafRules.loopPrefix),
            accounts[link.account].interest.isOwn(interest)
        {
            return reportLoop(link)
        }
        if weight > 0, !link.isSpoke, link.account == shard.accounts.system,
            subject.starts(with: "$NRG.".utf8),
            link.peer.domain == shard.configuration.jetStream.domain
        {
            return refuseExtension(link)
        }
        guard Subject.isValid(subject), link.rules.accepts(interest.subject) else { return }
        guard link.state == .active else {
            link.waiting.set(interest, weight: weight)
            _ = admit(link.waiting.count, link)
            return
        }
        if !link.waiting.isEmpty { link.waiting.set(interest, weight: 0) }
        subscribe(link, to: interest, weight: weight)
        router.stallIfLinksAreFull(link.client)
    }

    /// Adds, changes or removes the subscription for the other server's subscribers.
    func subscribe(_ link: LeafLink, to interest: Interest, weight: Int) {
        guard !link.client.isClosing else { return }
        link.routed.memoryChanged()
        if let id = link.client.subscriptions[interest.key] {
            if weight == 0 { router.hub.remove(id) } else { router.hub.setWeight(weight, of: id) }
        } else if weight > 0, admit(link.client.subscriptions.count + 1, link) {
            _ = router.hub.add(.leaf(link), interest, from: link.origin, weight: weight)
        }
    }

    /// Closes a connection with too many subscriptions, which would otherwise miss messages.
    private func admit(_ subscriptionCount: Int, _ link: LeafLink) -> Bool {
        guard !link.routed.admit(subscriptionCount: subscriptionCount) else { return true }
        let text = "The other server has too many subscriptions. Raise max_subscriptions."
        link.fail(.subscriptions, "maximum subscriptions exceeded", text)
        return false
    }

    private func reportLoop(_ link: LeafLink) {
        counters.loops += 1
        link.remote?.waitsLong = true
        link.fail(
            .protocolViolation,
            "Loop detected for leafnode account=\"\(link.account)\"",
            "The leaf node connections form a loop. Remove one of them."
        )
    }

    // MARK: Messages

    func receive(_ message: LeafMessage, on link: LeafLink) {
        counters.received += 1
        guard admit(message, link) else {
            counters.dropped += 1
            return
        }
        let subject = message.target ?? message.publish.subject
        // The sender of a mapped message cannot know the queue groups of the new subject.
        let isForAll = message.queues.isEmpty && link.client.space.mapper.covers(subject)
        shard.work.charge(formatted: message.queues.count)
        link.addressedQueues =
            isForAll ? nil : message.queues.isEmpty ? [] : Set(message.queueNames)
        // A service may rely on this header, and only a hub is trusted to have checked it.
        if link.isSpoke { return route(message.publish, by: message.target, link) }
        shard.work.charge(bytes: 8 * (message.publish.headers?.count ?? 0))
        RequestInfo.without(message.publish) { route($0, by: message.target, link) }
    }

    private func route(_ message: NATSPublish, by target: UnsafeRawBufferPointer?, _ link: LeafLink)
    {
        let size = message.payload.count + (message.headers?.count ?? 0)
        if target == nil, size <= link.routed.payloadMax {
            _ = routing.nats.publish(message, following: .init(start: nil, count: 0), link.client)
        } else {
            // As within a cluster, no topic stores a consumer's delivery.
            link.routed.didReceive(bytes: size)
            router.route(message, by: target, in: link.client.space, from: link.client)
        }
    }

    private func admit(_ message: LeafMessage, _ link: LeafLink) -> Bool {
        let (publish, session) = (message.publish, link.client.session)
        let subject = message.target ?? publish.subject
        shard.work.charge(steps: link.rules.cost)
        guard Subject.isValid(subject), !link.rules.blocksIncoming(subject),
            message.target == nil || Subject.isValid(publish.subject),
            !NATSReserved.isPrivate(publish.subject),
            publish.reply.map(NATSReserved.isPrivate) != true
        else { return false }
        guard let permit = session.permit else { return link.rules.permitsIncoming(subject) }
        guard isPermitted(subject, by: permit, in: link.client.space) else {
            let text = String(decoding: subject, as: UTF8.self)
            router.sessions.accessLog.denied(session, "publish \(text)")
            return false
        }
        guard message.target == nil, let reply = publish.reply,
            !router.admitsReply(of: publish, from: link.client, permit)
        else { return true }
        router.sessions.accessLog.denied(session, "reply \(String(decoding: reply, as: UTF8.self))")
        return false
    }

    /// Whether the user may publish to a subject, as the leaf has spelled it.
    ///
    /// The leaf applies the same `allow` rules. A `deny` rule also holds without the domain.
    private func isPermitted(
        _ subject: UnsafeRawBufferPointer,
        by permit: Permit,
        in space: AccountSpace
    ) -> Bool {
        let permissions = permit.permissions
        guard permissions.mayPublish(to: subject) else {
            return permissions.responses != nil && permit.admitPublish(to: subject, at: shard.now)
        }
        guard !permissions.publish.deny.isEmpty else { return true }
        let plain = space.mapper.withoutDomain(subject) ?? JetStreamSubject(subject)?.canonical
        return plain?.withUnsafeBytes(permissions.deniesPublish) != true
    }
}
