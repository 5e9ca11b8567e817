import WiberAuth
import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberCluster
import WiberReplica
import WiberShardContext
import WiberTransport

/// Stores the publishes that a topic captures, and acknowledges them once they are committed.
extension NATSFrontend {
    /// Passes a run to the topic that captures it.
    ///
    /// A publish whose headers must be refused or rewritten is alone in its run.
    func store(_ run: InputRun, in id: GroupID, from client: NATSClient) {
        var first = run.messages[0]
        if let headers = first.headers, NATSHeaders.hasStatus(headers) {
            return NATSHeaders.withoutStatus(headers).withUnsafeBytes { headers in
                first.headers = headers
                store(first, in: id, from: client)
            }
        }
        guard let slot = groups.slotOfGroup[id] else { return }
        let group = groups[slot]
        let (options, withReplies) = (run.options[0], !group.configuration.stream.sendsNoAcks)
        let ownSubject = group.configuration.stream.storesSubjects ? nil : group.ownSubject
        let refusal = first.headers.flatMap {
            Self.refusal(options, in: $0) ?? Self.refusal(ofSchedule: options, in: $0, client)
                ?? Self.refusal(ofImported: options, in: $0, into: group.account, client)
        }
        if refusal == nil, let reply = first.reply, FastIngestSubject.matches(reply) {
            batches.addFast(Self.body(first, options, ownSubject), reply: reply, slot, from: client)
        } else if refusal == nil, options.has(.batch) {
            let body = Self.body(first, options, ownSubject)
            batches.addAtomic(body, reply: first.reply, slot, from: client)
        } else {
            client.acknowledgements.append(id, run.messages, withReplies: withReplies)
            if let refusal {
                clients.refuse(client.connection, refusal.code, refusal.text)
            } else if options.has(.delay) {
                delay(Self.body(first, options, nil), options, group.configuration, client)
            } else {
                publisher.publish(to: slot, from: client.connection) { publishes in
                    for (message, options) in zip(run.messages, run.options) {
                        publishes.append(Self.body(message, options, ownSubject), options)
                    }
                }
            }
        }
        if hasMuchPending(client) { hold(client) }
    }

    /// Passes one publish to the topic that captures it.
    func store(_ message: NATSPublish, in id: GroupID, from client: NATSClient) {
        var run = InputRun()
        run.append(message, PublishOptions(message.headers))
        store(run, in: id, from: client)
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

    /// Passes a publish to the delay queue of its topic, which the first one creates (decision 67).
    private func delay(
        _ body: MessageBody,
        _ options: PublishOptions,
        _ topic: TopicConfiguration,
        _ client: NATSClient
    ) {
        client.acknowledgements.markDelayed()
        let name = DelayQueue.name(for: topic.name)
        // A replacement cancels a message, which may be that of another user.
        if options.has(.replaces), case let request = "$JS.API.STREAM.MSG.DELETE.\(name)",
            client.session.permit?.permissions.mayPublish(to: request) == false
        {
            let text = "Wiber-Replaces needs the permission to publish to \(request)."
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

    /// Whether the headers take a publish elsewhere, or need checks of their own.
    @inline(__always)
    static func needsOwnRun(_ options: PublishOptions) -> Bool {
        !options.isPlain
            && (options.has(.batch) || options.has(.delay) || options.has(.schedule)
                || options.has(.scheduler))
    }

    /// Refuses a schedule that would write, read or cancel where its publisher may not.
    private static func refusal(
        ofSchedule options: PublishOptions,
        in headers: UnsafeRawBufferPointer,
        _ client: NATSClient
    ) -> (code: ErrorCode, text: String)? {
        guard options.usesFeature, let permissions = client.session.permit?.permissions else {
            return nil
        }
        let written = ["Nats-Schedule-Target", "Nats-Scheduler"] as [StaticString]
        for name in written {
            guard let subject = NATSHeaders.value(of: name, in: headers),
                !permissions.mayPublish(to: subject)
            else { continue }
            return (.forbidden, "This user may not publish to the subject in \(name).")
        }
        guard let source = NATSHeaders.value(of: "Nats-Schedule-Source", in: headers),
            !permissions.maySubscribe(to: source, queue: nil)
                || permissions.denies(source, queue: nil)
        else { return nil }
        return (.forbidden, "This user may not subscribe to the subject in Nats-Schedule-Source.")
    }

    /// Refuses the headers with which an importer could reach beyond the exported subject.
    private static func refusal(
        ofImported options: PublishOptions,
        in headers: UnsafeRawBufferPointer,
        into account: AccountName,
        _ client: NATSClient
    ) -> (code: ErrorCode, text: String)? {
        guard options.reachesOtherSubjects(in: headers), account != client.space.name else {
            return nil
        }
        return (
            .forbidden,
            "Another account's topic accepts no schedules, delays or Nats-Rollup: all."
        )
    }

    /// Returns the error for a header block that no topic stores, or `nil` if there is none.
    static func refusal(
        _ options: PublishOptions,
        in headers: UnsafeRawBufferPointer
    ) -> (code: ErrorCode, text: String)? {
        if headers.count > NATSHeaders.lengthMax {
            return (.tooLong, "header size exceeds maximum allowed of 64k")
        }
        if headers.count > LineLimits.idLengthMax,
            options.value(of: .id, in: headers)?.count ?? 0 > LineLimits.idLengthMax
        {
            let text = "Nats-Msg-Id is too long: use at most \(LineLimits.idLengthMax) bytes."
            return (.tooLong, text)
        }
        guard options.has(.source) else { return nil }
        return (.copy, "message stream source header is not allowed: remove Nats-Stream-Source.")
    }

    /// Refuses a request for a topic that this node knows of but cannot confirm.
    ///
    /// - Returns: `false` if there is no such topic.
    func refuseUnconfirmed(
        _ publish: NATSPublish,
        hasReceiver: Bool,
        from client: NATSClient
    ) -> Bool {
        guard let reply = publish.reply,
            let name = topicSync.unconfirmedTopics?.name(
                capturing: publish.subject,
                in: client.space.name,
                isHeard: hasReceiver
            )
        else { return false }
        publisher.countRefusalWithoutLeader()
        var json: [UInt8] = []
        NATSWriter.refusal(name, .noLeader, UnconfirmedTopics.refusal, into: &json)
        let routing = json.withUnsafeBytes {
            router.routeOwn(NATSPublish(subject: reply, payload: $0), in: client.space)
        }
        if routing.hitCongestedLink { router.stall(client) }
        return true
    }

    /// Acknowledges the stored publishes whose outcome is known.
    ///
    /// Publishes to one topic do not wait for those to another.
    func acknowledgeStored(_ client: NATSClient) {
        var sender = OwnSender(router, in: client.space)
        while let (before, replies) = client.session.channel.replies.nextPublishes() {
            var next = before
            for reply in replies where reply.count > 0 {
                let numbers = next..<(next + UInt64(reply.count))
                acknowledge(numbers, with: reply, client, &sender)
                client.batches?.note(reply, to: numbers)
                client.acknowledgements.remove(numbers)
                next = numbers.upperBound
            }
        }
        sender.endRun()
        batches.finish(client)
        if sender.hitCongestedLink { router.stall(client) }
        if !hasMuchPending(client) { release(client) }
        router.hub.touch(client)
    }

    /// Answers consecutive publishes to one topic that have the same outcome.
    private func acknowledge(
        _ numbers: Range<UInt64>,
        with reply: PublishReply,
        _ client: NATSClient,
        _ sender: inout OwnSender
    ) {
        let pending = client.acknowledgements
        let group = pending.group(of: numbers.lowerBound)
        guard case .stored(let first, _) = reply else {
            return pending.visitReplies(numbers) { number, inbox in
                // An unknown outcome gets no reply.
                var stream = name(of: group)
                if pending.isDelayed(number) { stream = DelayQueue.name(for: stream) }
                let json = json(of: reply, at: number - numbers.lowerBound, stream)
                if !json.isEmpty { json.withUnsafeBytes { sender.reply($0, to: inbox) } }
            }
        }
        let start = acknowledgementStart(group)
        let capacity = start.count + NATSWriter.acknowledgementEndMax
        withUnsafeTemporaryAllocation(byteCount: capacity, alignment: 1) { buffer in
            start.withUnsafeBytes { buffer.copyMemory(from: $0) }
            pending.visitReplies(numbers) { number, inbox in
                let sequence = Sequence(first.rawValue &+ (number - numbers.lowerBound))
                let json = NATSWriter.acknowledgement(sequence, in: buffer, after: start.count)
                sender.reply(json, to: inbox)
            }
        }
    }

    private func acknowledgementStart(_ group: GroupID) -> [UInt8] {
        if let start = acknowledgementStarts[group] { return start }
        if acknowledgementStarts.count >= 4_096 { acknowledgementStarts = [:] }
        let domain = shard.configuration.jetStream.domain
        let start = NATSWriter.acknowledgementStart(name(of: group), domain: domain)
        acknowledgementStarts[group] = start
        return start
    }

    /// The name of a topic, which is empty if it has just been deleted.
    private func name(of group: GroupID) -> ByteString {
        groups.slotOfGroup[group].map { groups[$0].configuration.name } ?? ""
    }

    private func json(of reply: PublishReply, at offset: UInt64, _ stream: ByteString) -> [UInt8] {
        var json: [UInt8] = []
        func write(
            _ sequence: UInt64,
            isDuplicate: Bool,
            stamp: LogicalTime? = nil,
            value: String = ""
        ) {
            NATSWriter.acknowledgement(
                stream,
                Sequence(sequence),
                isDuplicate: isDuplicate,
                domain: shard.configuration.jetStream.domain,
                stamp: stamp,
                value: value,
                into: &json
            )
        }
        switch reply {
        case .stored(let first, _): write(first.rawValue &+ offset, isDuplicate: false)
        case .duplicate(let first, _): write(first.rawValue &+ offset, isDuplicate: true)
        case .stamped(let sequence, let isDuplicate, let stamp):
            write(sequence.rawValue, isDuplicate: isDuplicate, stamp: stamp)
        case .valued(let sequence, let value, let stamp):
            write(sequence.rawValue, isDuplicate: false, stamp: stamp, value: value)
        case .rejected(let error, let text, _):
            json = NATSWriter.Refusal(error, text).acknowledgement(stream)
        case .failed(let code, let text, _): NATSWriter.refusal(stream, code, text, into: &json)
        }
        return json
    }

    func hasMuchPending(_ client: NATSClient) -> Bool {
        let replyBytes = client.acknowledgements.byteCount
        let fastBytes = client.acknowledgements.isEmpty ? 0 : client.batches?.fastBytes ?? 0
        return max(replyBytes, fastBytes) >= shard.limits.clients.publishBytesPerConnection
            || client.acknowledgements.count >= shard.limits.clients.requestsPerConnection
            || replyBytes >= ClientMemory.allowance
                && sessions.clientMemory.throttlesPublishes(of: client.session.ledger)
            || sessions.isCongested(client.session)
    }
}
