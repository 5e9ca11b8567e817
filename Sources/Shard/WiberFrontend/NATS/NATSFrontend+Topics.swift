import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberCluster
import WiberReplica
import WiberShardContext
import WiberTransport

/// Stores the publishes that a topic captures, and acknowledges them once they are committed.
extension NATSFrontend {
    /// Passes a publish to the topic that captures it, or refuses it if its headers are invalid.
    func store(_ publish: NATSPublish, in group: GroupID, from client: NATSClient) {
        if let headers = publish.headers.flatMap(NATSHeaders.withoutStatus) {
            return headers.withUnsafeBytes { headers in
                var plain = publish
                plain.headers = headers
                store(plain, in: group, from: client)
            }
        }
        guard let slot = groups.slotOfGroup[group] else { return }
        let reply = groups[slot].configuration.stream.sendsNoAcks ? nil : publish.reply
        client.acknowledgements.append(group, reply: reply)
        var body = MessageBody(payload: publish.payload)
        if groups[slot].stores(publish.subject) { body.subject = publish.subject }
        body.headers = publish.headers
        body.id = publish.headers.flatMap { NATSHeaders.value(of: "Nats-Msg-Id", in: $0) }
        if body.headers?.count ?? 0 > NATSHeaders.lengthMax {
            clients.refuse(
                client.connection,
                .tooLong,
                "header size exceeds maximum allowed of 64k"
            )
        } else if body.id?.count ?? 0 > LineLimits.idLengthMax {
            let text = "Nats-Msg-Id is too long: use at most \(LineLimits.idLengthMax) bytes."
            clients.refuse(client.connection, .tooLong, text)
        } else if let missing = body.headers.flatMap(PublishHeaders.unsupported) {
            clients.refuse(client.connection, missing.code, missing.text)
        } else {
            publisher.publish(slot, body, from: client.connection)
        }
        if hasMuchPending(client) { hold(client) }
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
        if send(json, to: reply) { router.stall(client) }
        return true
    }

    /// Acknowledges the stored publishes whose outcome is known.
    ///
    /// Publishes to one topic do not wait for those to another.
    func acknowledgeStored(_ client: NATSClient) {
        while let (before, replies) = clients[client.connection]?.replies.nextPublishes() {
            var next = before
            for reply in replies where reply.count > 0 {
                let numbers = next..<(next + UInt64(reply.count))
                acknowledge(numbers, with: reply, client)
                client.acknowledgements.remove(numbers)
                next = numbers.upperBound
            }
        }
        if !hasMuchPending(client) { release(client) }
        router.hub.touch(client)
    }

    /// Answers consecutive publishes to one topic that have the same outcome.
    private func acknowledge(
        _ numbers: Range<UInt64>,
        with reply: PublishReply,
        _ client: NATSClient
    ) {
        let pending = client.acknowledgements
        let group = pending.group(of: numbers.lowerBound)
        var next = numbers.lowerBound
        if case .stored(let first, _) = reply {
            next = router.acknowledge(
                numbers,
                of: pending,
                from: first,
                start: acknowledgementStart(group)
            )
        }
        _ = pending.visitReplies(next..<numbers.upperBound) { number, target in
            let json = json(of: reply, at: number - numbers.lowerBound, group)
            // An unknown outcome gets no reply.
            if !json.isEmpty, send(json, to: target) { router.stall(client) }
            return true
        }
    }

    private func acknowledgementStart(_ group: GroupID) -> [UInt8] {
        if let last = lastAcknowledged, last.group == group { return last.start }
        let start = NATSWriter.acknowledgementStart(
            name(of: group),
            domain: shard.configuration.jetStream.domain
        )
        lastAcknowledged = (group, start)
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

    /// Publishes a message that originates on this node.
    ///
    /// - Returns: Whether the message was routed to a congested peer link.
    private func send(_ payload: [UInt8], to subject: UnsafeRawBufferPointer) -> Bool {
        payload.withUnsafeBytes {
            router.routeOwn(NATSPublish(subject: subject, payload: $0)).hitCongestedLink
        }
    }
}
