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
                var plain = InputRun()
                first.headers = headers
                plain.append(first, PublishOptions(headers))
                store(plain, in: id, from: client)
            }
        }
        guard let slot = groups.slotOfGroup[id] else { return }
        let group = groups[slot]
        let withReplies = !group.configuration.stream.sendsNoAcks
        client.acknowledgements.append(id, run.messages, withReplies: withReplies)
        if let refusal = first.headers.flatMap({ Self.refusal(run.options[0], in: $0) }) {
            clients.refuse(client.connection, refusal.code, refusal.text)
        } else {
            let ownSubject = group.configuration.stream.storesSubjects ? nil : group.ownSubject
            publisher.publish(to: slot, from: client.connection) { publishes in
                for (message, options) in zip(run.messages, run.options) {
                    var body = MessageBody(payload: message.payload)
                    if ownSubject?.elementsEqual(message.subject) != true {
                        body.subject = message.subject
                    }
                    body.headers = message.headers
                    if options.has(.id) { body.id = options.value(of: .id, in: message.headers) }
                    publishes.append(body, options)
                }
            }
        }
        if hasMuchPending(client) { hold(client) }
    }

    /// Returns the error for a header block that no topic stores, or `nil` if there is none.
    ///
    /// If an unsupported header were stored like any other, the client would assume that it had
    /// taken effect.
    static func refusal(
        _ options: PublishOptions,
        in headers: UnsafeRawBufferPointer
    ) -> (code: ErrorCode, text: String)? {
        func unsupported(_ feature: String, _ header: PublishOptions.Header) -> String {
            "\(feature) is disabled: Wiber does not support the \(header.name) header."
        }
        if headers.count > NATSHeaders.lengthMax {
            return (.tooLong, "header size exceeds maximum allowed of 64k")
        }
        if headers.count > LineLimits.idLengthMax,
            options.value(of: .id, in: headers)?.count ?? 0 > LineLimits.idLengthMax
        {
            let text = "Nats-Msg-Id is too long: use at most \(LineLimits.idLengthMax) bytes."
            return (.tooLong, text)
        }
        if options.isPlain { return nil }
        if options.has(.batch) { return (.batch, unsupported("atomic publish", .batch)) }
        if options.has(.source) {
            return (
                .copy, "message stream source header is not allowed: remove Nats-Stream-Source."
            )
        }
        if options.has(.counter) { return (.counter, unsupported("message counters", .counter)) }
        guard options.has(.schedule) else { return nil }
        return (.schedule, unsupported("message schedules", .schedule))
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
                isHeard: hasReceiver
            )
        else { return false }
        publisher.countRefusalWithoutLeader()
        var json: [UInt8] = []
        NATSWriter.refusal(name, .noLeader, UnconfirmedTopics.refusal, into: &json)
        let routing = json.withUnsafeBytes {
            router.routeOwn(NATSPublish(subject: reply, payload: $0))
        }
        if routing.hitCongestedLink { router.stall(client) }
        return true
    }

    /// Acknowledges the stored publishes whose outcome is known.
    ///
    /// Publishes to one topic do not wait for those to another.
    func acknowledgeStored(_ client: NATSClient) {
        var sender = OwnSender(router)
        while let (before, replies) = client.session.channel.replies.nextPublishes() {
            var next = before
            for reply in replies where reply.count > 0 {
                let numbers = next..<(next + UInt64(reply.count))
                acknowledge(numbers, with: reply, client, &sender)
                client.acknowledgements.remove(numbers)
                next = numbers.upperBound
            }
        }
        sender.endRun()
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
                let json = json(of: reply, at: number - numbers.lowerBound, group)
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

    private func json(of reply: PublishReply, at offset: UInt64, _ group: GroupID) -> [UInt8] {
        var json: [UInt8] = []
        func write(_ sequence: UInt64, isDuplicate: Bool, stamp: LogicalTime? = nil) {
            NATSWriter.acknowledgement(
                name(of: group),
                Sequence(sequence),
                isDuplicate: isDuplicate,
                domain: shard.configuration.jetStream.domain,
                stamp: stamp,
                into: &json
            )
        }
        switch reply {
        case .stored(let first, _): write(first.rawValue &+ offset, isDuplicate: false)
        case .duplicate(let first, _): write(first.rawValue &+ offset, isDuplicate: true)
        case .stamped(let sequence, let isDuplicate, let stamp):
            write(sequence.rawValue, isDuplicate: isDuplicate, stamp: stamp)
        case .failed(let code, let text, _):
            NATSWriter.refusal(name(of: group), code, text, into: &json)
        }
        return json
    }

    func hasMuchPending(_ client: NATSClient) -> Bool {
        let replyBytes = client.acknowledgements.byteCount
        return replyBytes >= shard.limits.clients.publishBytesPerConnection
            || client.acknowledgements.count >= shard.limits.clients.requestsPerConnection
            || replyBytes >= ClientMemory.allowance && sessions.clientMemory.throttlesPublishes
            || sessions.isCongested(client.session)
    }
}
