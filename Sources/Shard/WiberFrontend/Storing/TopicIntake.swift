import WiberAuth
package import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberCluster
import WiberJetStream
import WiberJetStreamService
import WiberMeta
import WiberReplica
import WiberShardContext
import WiberSubject
import WiberTransport

/// The task of an adapter that waits for a topic, which has captured one of its messages.
package enum TopicWrite {
    /// The adapter must store this message, which is borrowed, in the topic at the slot.
    case store(NATSPublish, GroupSlot)
    /// The topic does not accept the message.
    case refused(String)
}

/// Passes admitted messages to their topic, whatever protocol or account they come from.
///
/// Every refusal reaches the message's ``MessageOrigin/Waiter``.
final class TopicIntake {
    private static let needsUpgrade: StorageRules.Failure = (
        .rejected,
        "Invalid job: \(Header.replaceID), \(Header.attemptsMax) and workflows need version 0.5 on"
            + " all nodes. Finish the upgrade first."
    )

    let batches: BatchIntake
    /// Pauses a client that has too many publishes in flight.
    var limitPending: (NATSClient) -> Void = { _ in }

    private unowned let router: NATSRouter
    private let clients: ClientTable
    private let groups: GroupTable
    private let meta: MetaStore
    private let publisher: Publisher
    private let autoCreation: TopicAutoCreation

    init(_ lower: FrontendDependencies, _ router: NATSRouter) {
        self.router = router
        clients = lower.transport.clients
        groups = lower.replicas.groups
        meta = lower.cluster.meta
        publisher = lower.broker.publisher
        autoCreation = lower.broker.autoCreation
        batches = BatchIntake(lower, router)
    }

    func store(_ admitted: Admitted, in id: GroupID) {
        if let slot = groups.slotOfGroup[id] { store(admitted, at: slot) }
    }

    /// Stores the messages, unless they are a consumer's delivery or only trace their route.
    func store(_ admitted: Admitted, at slot: GroupSlot) {
        guard admitted.origin.hops != nil else { return }
        if let trace = admitted.trace {
            let topic = groups[slot].configuration
            let transform = topic.stream.copying.transform.flatMap { try? SubjectTransform($0) }
            let renamed = transform?.apply(to: admitted.subject)
            trace.addCapture(by: topic.name, as: renamed ?? Array(admitted.subject))
            guard !trace.isTraceOnly else { return }
        }
        let origin = admitted.origin
        var first = admitted.messages[0]
        let isPlain = first.headers == nil && !origin.isOversized
        let refusal = isPlain ? nil : refusal(of: admitted, at: slot)
        let headers = isPlain ? nil : StorageRules.storedHeaders(of: admitted)
        guard headers != nil || origin.link != nil else {
            return pass(admitted.messages, admitted.options, refusal, origin, slot)
        }
        (headers ?? []).withUnsafeBytes { block in
            if headers != nil { first.headers = block.isEmpty ? nil : block }
            if origin.link != nil { first.reply = origin.senderReply }
            [first].withUnsafeBufferPointer { messages in
                [PublishOptions(first.headers)].withUnsafeBufferPointer {
                    pass(messages, $0, refusal, origin, slot)
                }
            }
        }
    }

    @inline(__always)
    private func refusal(of admitted: Admitted, at slot: GroupSlot) -> StorageRules.Failure? {
        StorageRules.refusal(of: admitted, in: groups[slot].configuration) {
            groups.isSourced(slot)
        }
    }

    /// Stores a text client's message in a new topic, whose name is the message's subject.
    func storeInNewTopic(_ admitted: Admitted) {
        guard case .text(let connection, let id, let eventTime) = admitted.origin.waiter else {
            return
        }
        var body = MessageBody(payload: admitted.messages[0].payload)
        (body.id, body.eventTime) = (id, eventTime)
        let ticket = clients.reservePublishReply(to: connection, byteCount: body.payload.count)
        let name = TopicName(bytes: admitted.subject, in: admitted.space.name)
        autoCreation.waitForTopic(name, connection, body, at: ticket)
    }

    @inline(__always)
    private func pass(
        _ messages: UnsafeBufferPointer<NATSPublish>,
        _ options: UnsafeBufferPointer<PublishOptions>,
        _ refusal: StorageRules.Failure?,
        _ origin: MessageOrigin,
        _ slot: GroupSlot
    ) {
        let group = groups[slot]
        let ownSubject = group.configuration.stream.storesSubjects ? nil : group.ownSubject
        switch origin.waiter {
        case .sender:
            guard let client = origin.sender else { return }
            let isOrdered: Bool = origin.keepsOrder
            store(messages, options, refusal, ownSubject, from: client, isOrdered, group, slot)
            limitPending(client)
        case .text(let connection, let id, let eventTime):
            if let refusal { return clients.refuse(connection, refusal.code, refusal.text) }
            var body = Self.body(messages[0], options[0], ownSubject)
            (body.id, body.eventTime) = (id, eventTime)
            publisher.publish(to: slot, from: connection) { $0.append(body, options[0]) }
        case .adapter(let write):
            write(refusal.map { .refused($0.text) } ?? .store(messages[0], slot))
        case .nobody:
            if let refusal { return publisher.reportUnstored(refusal.text, slot) }
            for index in messages.indices {
                var body = Self.body(messages[index], options[index], ownSubject)
                body.hops = origin.hops ?? 0
                publisher.publishUntracked(body, slot)
            }
            if let sender = origin.sender, publisher.isOutboxCrowded(slot) { router.stall(sender) }
        }
    }

    /// Stores a run of a client, in which a message that is not ordinary is alone.
    private func store(
        _ messages: UnsafeBufferPointer<NATSPublish>,
        _ allOptions: UnsafeBufferPointer<PublishOptions>,
        _ refusal: StorageRules.Failure?,
        _ ownSubject: [UInt8]?,
        from client: NATSClient,
        _ isOrdered: Bool,
        _ group: Group,
        _ slot: GroupSlot
    ) {
        let (first, options) = (messages[0], allOptions[0])
        if refusal == nil, meta.level < .release05,
            messages.indices.contains(where: { allOptions[$0].needsRelease05(messages[$0]) }),
            groups.withSettings(slot, { $0.isJobQueue })
        {
            // A leader of release 0.4 would ignore the headers, and run the job at once.
            for index in messages.indices {
                let one = UnsafeBufferPointer(rebasing: messages[index...index])
                let own = UnsafeBufferPointer(rebasing: allOptions[index...index])
                let failure: StorageRules.Failure? =
                    own[0].needsRelease05(one[0]) ? Self.needsUpgrade : nil
                store(one, own, failure, ownSubject, from: client, false, group, slot)
            }
            return
        }
        if refusal == nil, let reply = first.reply, FastIngestSubject.matches(reply) {
            let body = Self.body(first, options, ownSubject)
            return batches.addFast(body, reply: reply, slot, from: client)
        }
        if refusal == nil, options.has(.batch) {
            let body = Self.body(first, options, ownSubject)
            return batches.addAtomic(body, reply: first.reply, slot, from: client)
        }
        let withReplies = !group.configuration.stream.sendsNoAcks
        client.acknowledgements.append(group.id, messages, withReplies: withReplies)
        if client.options.isRuby {
            client.acknowledgements.omitUnwantedClocks(allOptions.prefix(messages.count))
        }
        if let refusal {
            clients.refuse(client.connection, refusal.code, refusal.text)
        } else if options.has(.delay) {
            delay(Self.body(first, options, nil), options, slot, client)
        } else {
            publisher.publish(to: slot, from: client.connection) { publishes in
                for (message, options) in zip(messages, allOptions) {
                    publishes.append(Self.body(message, options, ownSubject), options)
                }
                if isOrdered { publishes.keepOrderOfSubjects() }
            }
        }
    }

    /// Adds a client's admitted message to a batch for the topic at `slot`, unless it refuses that.
    func add(
        _ admitted: Admitted,
        to envelope: inout BatchEnvelope,
        at slot: GroupSlot
    ) -> StorageRules.Failure? {
        if let failure = refusal(of: admitted, at: slot) { return failure }
        let storesSubjects: Bool = groups.withSettings(slot) { $0.stream.storesSubjects }
        let ownSubject: [UInt8]? = storesSubjects ? nil : groups[slot].ownSubject
        envelope.append(Self.body(admitted.messages[0], admitted.options[0], ownSubject))
        return nil
    }

    /// Sends an adapter's batch to the leader, and returns its number among the client's publishes.
    func store(_ envelope: BatchEnvelope, at slot: GroupSlot, from client: NATSClient) -> UInt64 {
        let number: UInt64 = client.acknowledgements.appendEnvelope(groups[slot].id)
        envelope.withPublish(of: envelope.count) { body in
            publisher.publish(to: slot, from: client.connection) {
                $0.append(body, PublishOptions(nil))
            }
        }
        limitPending(client)
        return number
    }

    /// Returns the body of a publish, which leaves out the subject if it is `ownSubject`.
    @inline(__always)
    private static func body(
        _ message: NATSPublish,
        _ options: PublishOptions,
        _ ownSubject: [UInt8]?
    ) -> MessageBody {
        var body = MessageBody(payload: message.payload)
        if ownSubject?.elementsEqual(message.subject) != true { body.subject = message.subject }
        body.headers = message.headers
        if options.has(.id) { body.id = options.value(of: .id, in: message.headers) }
        return body
    }

    /// Passes a publish to the delay queue of its topic, which the first one creates
    /// (docs/design/publishing.md#the-delay-queue).
    ///
    /// A job queue stores its delayed jobs itself.
    private func delay(
        _ body: MessageBody,
        _ options: PublishOptions,
        _ slot: GroupSlot,
        _ client: NATSClient
    ) {
        client.acknowledgements.markDelayed()
        guard !groups.withSettings(slot, { $0.isJobQueue || $0.intended.isJobQueue }) else {
            return publisher.publish(to: slot, from: client.connection) { $0.append(body, options) }
        }
        let topic: TopicConfiguration = groups[slot].configuration
        let name = DelayQueue.name(for: topic.name)
        // A replacement cancels a message, which may be that of another user.
        if options.has(.replaces), case let request = Endpoint.messageDelete.subject(name),
            client.session.permit?.permissions.mayPublish(to: request) == false
        {
            let text = "\(Header.replaces) needs the permission to publish to \(request)."
            return clients.refuse(client.connection, .forbidden, text)
        }
        let queue = groups.slot(named: name.utf8, in: topic.account)
        if let queue, groups[queue].configuration.stream.isDelayQueue {
            return publisher.publish(to: queue, from: client.connection) {
                $0.append(body, options)
            }
        }
        guard queue == nil, TopicConfiguration.isValidName(name.utf8) else {
            let reason = queue == nil ? "its name would be too long" : "another topic has its name"
            let text = "Cannot create the delay queue \(name), because \(reason)."
            return clients.refuse(client.connection, .rejected, text)
        }
        let ticket = clients.reservePublishReply(
            to: client.connection,
            byteCount: body.encodedLength
        )
        let settings = DelayQueue.configuration(for: topic)
        autoCreation.waitForTopic(
            settings.qualifiedName,
            client.connection,
            body,
            at: ticket,
            configuration: settings
        )
    }
}

extension PublishOptions {
    /// Whether the job with these options has a workflow, replaces a job or limits its attempts.
    fileprivate func needsRelease05(_ job: NATSPublish) -> Bool {
        guard hasWiberHeader, let headers = job.headers else { return false }
        return has(.workflow) || has(.replaceID)
            || NATSHeaders.value(of: Header.attemptsMax, in: headers) != nil
    }
}
