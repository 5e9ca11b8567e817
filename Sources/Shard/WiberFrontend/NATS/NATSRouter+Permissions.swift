import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberShardContext
import WiberSubject

/// Applies the permissions of restricted NATS clients, and tells them of each violation.
extension NATSRouter {
    /// Returns whether a client may have the replies to a publish sent to its reply subject.
    func admitsReply(of publish: NATSPublish, from client: NATSClient, _ permit: Permit) -> Bool {
        // A reply from the node counts as the client's own publish. With `allow_responses`, a user
        // could also grant itself any subject by sending itself a request.
        guard let reply = publish.reply,
            !isPermitted(reply: reply, by: permit.permissions, in: client.space)
        else {
            return true
        }
        guard permit.permissions.responses == nil else { return false }
        return !APIDispatcher.mayTake(publish.subject)
            && !isCaptured(publish.subject, in: client.space)
            || isPrivateInbox(reply, of: client)
    }

    func admit(_ interest: Interest, of client: NATSClient) -> Bool {
        guard let permissions = client.session.permit?.permissions,
            !interest.subject.withUnsafeBytes({
                permissions.maySubscribe(to: $0, queue: interest.queue)
            })
        else { return true }
        report(interest, to: client)
        return false
    }

    func removeForbiddenSubscriptions(of client: NATSClient) {
        for id in client.subscriptions.values.sorted(by: >) {
            if let interest = hub[id]?.interest, !admit(interest, of: client) { hub.remove(id) }
        }
    }

    /// Returns whether a restricted client may get a message.
    ///
    /// A denied core message is withheld silently, as in nats-server. A stored one never is.
    func admit(
        _ fanOut: inout FanOut,
        to id: SubscriptionID,
        of client: NATSClient,
        _ permit: Permit
    ) -> Bool {
        guard let interest = hub[id]?.interest else { return false }
        let (permissions, message, target) = (permit.permissions, fanOut.message, fanOut.target)
        shard.work.charge(steps: permissions.subscribe.deny.count * (1 + target.count / 64))
        // A private inbox is the adapter's own, so no rule of its user applies to that subject.
        func denies(_ subject: UnsafeRawBufferPointer, queue: [UInt8]?) -> Bool {
            !NATSReserved.isPrivate(subject) && permit.denies(subject, queue: queue)
        }
        guard !denies(target, queue: interest.queue) else { return false }
        let isDenied = denies(message.subject, queue: nil)
        if isDenied || fanOut.hasDeniedOrigin(permit, shard.work) {
            report(interest, to: client)
            // A consumer stops when its subscriber is gone, and so does not skip messages.
            if isDenied, interest.subject.elementsEqual(target) { hub.remove(id) }
            return false
        }
        if let reply = message.reply {
            permit.didReceiveRequest(replyTo: reply, at: shard.now)
        }
        return true
    }

    private func report(_ interest: Interest, to client: NATSClient) {
        let subject = String(decoding: interest.subject, as: UTF8.self)
        let advice = inboxAdvice(for: interest.subject, client.session)
        sessions.accessLog.denied(client.session, "subscribe \(subject)\(advice)")
        guard client.codec == nil else { return }
        NATSWriter.violation(
            subscribeTo: interest.subject,
            queue: interest.queue,
            advice: advice,
            into: &client.output.tail
        )
        hub.pendingBytes += interest.subject.count + advice.utf8.count + 64
        shard.work.charge(bytes: 16 * (interest.subject.count + 64))
        hub.touch(client)
    }

    /// Names the own inbox of a stored user.
    ///
    /// All other users get the exact error of nats-server.
    private func inboxAdvice(for subject: [UInt8], _ session: Session) -> String {
        guard let user = session.identity?.user, user.storedSince != nil,
            subject.starts(with: "_INBOX.".utf8), let prefix = UserPreset.inboxPrefix(of: user.name)
        else { return "" }
        let own = Array("\(prefix).>".utf8)
        let isAllowed = own.withUnsafeBytes { user.permissions.maySubscribe(to: $0, queue: nil) }
        return isAllowed ? " (use the inbox prefix \(prefix))" : ""
    }

    /// Whether only this client subscribes to a subject, and no rule denies it publishing there.
    ///
    /// The node's replies then reach no other client, whatever the client's inbox prefix is.
    func isPrivateInbox(_ subject: UnsafeRawBufferPointer, of client: NATSClient) -> Bool {
        guard client.session.permit?.permissions.deniesPublish(to: subject) != true else {
            return false
        }
        let matches = client.space.match(subject)
        return !matches.plain.isEmpty && matches.queues.isEmpty
            && matches.plain.allSatisfy { hub[$0]?.client === client }
    }

    /// Whether a subject has the prefix of the client's private inbox `reply`, and no subscriber yet.
    ///
    /// nats.py creates a push consumer first, and then subscribes to its deliver subject.
    func isUnusedInbox(
        _ subject: UnsafeRawBufferPointer,
        beside reply: UnsafeRawBufferPointer?,
        of client: NATSClient
    ) -> Bool {
        guard let reply, let permissions = client.session.permit?.permissions,
            let dot = subject.lastIndex(of: UInt8(ascii: ".")), reply.starts(with: subject[...dot]),
            reply.dropFirst(dot + 1).count(where: { $0 == UInt8(ascii: ".") }) <= 1,
            permissions.maySubscribe(to: subject, queue: nil),
            !permissions.deniesPublish(to: subject),
            isPrivateInbox(reply, of: client)
        else { return false }
        let matches = client.space.match(subject)
        return matches.plain.isEmpty && matches.queues.isEmpty
    }

    private func isPermitted(
        reply: UnsafeRawBufferPointer,
        by permissions: Permissions,
        in space: AccountSpace
    ) -> Bool {
        // A topic stores none of the node's replies, but it would store those of a responder.
        if permissions.responses != nil, permissions.isOwnInbox(reply), isCaptured(reply, in: space)
        {
            return permissions.mayPublish(to: reply)
        }
        return permissions.mayDirectReplies(to: reply)
    }

    /// Whether a node may answer a message, because a topic captures it or a service imports it.
    func isCaptured(_ subject: UnsafeRawBufferPointer, in space: AccountSpace) -> Bool {
        space.match(subject).plain.contains {
            switch hub[$0]?.target {
            case .topic: true
            case .link(let link): link.value.rule.kind == .service
            case .client, .leaf, .node, .handler, nil: false
            }
        }
    }
}
