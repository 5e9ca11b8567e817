import WiberBase
import WiberBroker
import WiberCluster
import WiberReplica
import WiberShard
import WiberTransport
import WiberWire

/// Stores the publishes that a topic captures, and acknowledges them once they are committed.
extension NATSFrontend {
    /// Passes a publish to the topic that captures it, or refuses it if its headers are invalid.
    func store(_ publish: NATSPublish, in group: GroupID, from client: NATSClient) {
        guard let slot = groups.slotOfGroup[group] else { return }
        let reply = groups[slot].configuration.stream.sendsNoAcks ? nil : publish.reply
        client.acknowledgements.append(
            NATSAcknowledgement(group: group, reply: reply.map { Array($0) })
        )
        client.replyBytes += reply?.count ?? 0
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
        if send(json, to: Array(reply)) { router.stall(client) }
        return true
    }

    /// Acknowledges the stored publishes whose outcome is known.
    ///
    /// Publishes to one topic do not wait for those to another.
    func acknowledgeStored(_ client: NATSClient) {
        while let (before, replies) = clients[client.connection]?.replies.nextPublishes() {
            var index = Int(before - client.acknowledged)
            for reply in replies {
                acknowledge(reply, from: index, client)
                index += Int(reply.count)
            }
            while case .some(nil) = client.acknowledgements.first {
                client.acknowledgements.popFirst()
                client.acknowledged += 1
            }
        }
        if !hasMuchPending(client) { release(client) }
        router.hub.touch(client)
    }

    private func acknowledge(_ reply: PublishReply, from first: Int, _ client: NATSClient) {
        let domain = shard.configuration.jetStream.domain
        for offset in 0..<UInt64(reply.count) {
            let index = first + Int(offset)
            guard index < client.acknowledgements.count,
                let acknowledgement = client.acknowledgements[index]
            else { return invariant(false, "reply to an unknown publish") }
            client.acknowledgements[index] = nil
            guard let target = acknowledgement.reply else { continue }
            client.replyBytes -= target.count
            var json: [UInt8] = []
            json.reserveCapacity(96)
            // The topic may have been deleted just now.
            let slot = groups.slotOfGroup[acknowledgement.group]
            let stream = slot.map { groups[$0].configuration.name } ?? ""
            switch reply {
            case .stored(let first, _):
                let sequence = Sequence(first.rawValue &+ offset)
                NATSWriter.acknowledgement(
                    stream,
                    sequence,
                    isDuplicate: false,
                    domain: domain,
                    into: &json
                )
            case .duplicate(let first, _):
                let sequence = Sequence(first.rawValue &+ offset)
                NATSWriter.acknowledgement(
                    stream,
                    sequence,
                    isDuplicate: true,
                    domain: domain,
                    into: &json
                )
            case .stamped(let sequence, let isDuplicate, let stamp):
                NATSWriter.acknowledgement(
                    stream,
                    sequence,
                    isDuplicate: isDuplicate,
                    domain: domain,
                    stamp: stamp,
                    into: &json
                )
            case .failed(let code, let text, _):
                NATSWriter.refusal(stream, code, text, into: &json)
            }
            // An unknown outcome gets no reply.
            if !json.isEmpty, send(json, to: target) { router.stall(client) }
        }
    }

    private func hasMuchPending(_ client: NATSClient) -> Bool {
        client.replyBytes >= shard.limits.clients.publishBytesPerConnection
            || client.acknowledgements.count >= shard.limits.clients.requestsPerConnection
            || client.replyBytes >= ClientMemory.allowance
                && sessions.clientMemory.throttlesPublishes
            || sessions.isCongested(client.session)
    }

    /// Publishes a message that originates on this node.
    ///
    /// - Returns: Whether the message was routed to a congested peer link.
    private func send(_ payload: [UInt8], to subject: [UInt8]) -> Bool {
        payload.withUnsafeBytes { payload in
            subject.withUnsafeBytes { subject in
                router.route(NATSPublish(subject: subject, payload: payload), from: nil)
                    .hitCongestedLink
            }
        }
    }
}
