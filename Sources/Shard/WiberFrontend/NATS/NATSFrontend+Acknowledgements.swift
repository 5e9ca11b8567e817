import WiberAuth
import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberCluster
import WiberReplica
import WiberShardContext
import WiberTransport

/// Acknowledges the publishes that a topic captures, once they are committed.
extension NATSFrontend {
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
        while let (before, reply) = client.session.channel.replies.nextPublishes() {
            let numbers = before..<(before + UInt64(reply.count))
            guard !numbers.isEmpty else { continue }
            acknowledge(numbers, with: reply, client, &sender)
            client.batches?.note(reply, to: numbers)
            client.acknowledgements.remove(numbers)
        }
        sender.endRun()
        router.intake.batches.finish(client)
        if sender.hitCongestedLink { router.stall(client) }
        if client.isHeld, !hasMuchPending(client) { release(client) }
        if !client.isTouched { router.hub.touch(client) }
    }

    /// Answers consecutive publishes to one topic that have the same outcome.
    private func acknowledge(
        _ numbers: Range<UInt64>,
        with reply: PublishReply,
        _ client: NATSClient,
        _ sender: inout OwnSender
    ) {
        let (group, isDelayed) = client.acknowledgements.target(of: numbers.lowerBound)
        if let codec = client.codec, codec.server == nil {
            let run = StoredRun(
                numbers: numbers,
                outcome: reply,
                topic: name(of: group),
                isDelayed: isDelayed,
                isJob: isJobQueue(group)
            )
            return codec.didStore(run)
        }
        guard case .stored(let first, _) = reply, !isDelayed else {
            if client.leaf != nil { reportUnheard(reply, to: numbers, of: client, in: group) }
            return client.visitReplies(numbers) { number, inbox in
                // An unknown outcome gets no reply.
                var stream = name(of: group)
                let isDelayed = client.acknowledgements.target(of: number).isDelayed
                if isDelayed, !isJobQueue(group) { stream = DelayQueue.name(for: stream) }
                let offset = number - numbers.lowerBound
                let omitsClocks = client.acknowledgements.omitsClocks(number)
                let json = json(of: reply, at: offset, stream, omitsClocks: omitsClocks)
                guard !json.isEmpty else { return }
                json.withUnsafeBytes { json in
                    guard case .named(_, _, let job, _) = reply else {
                        return sender.reply(json, to: inbox, of: client)
                    }
                    // Strict clients reject an unknown field, but all ignore an unknown header.
                    job.text.withUnsafeBytes { JobIdentity.headers(nil, id: $0) }
                        .withUnsafeBytes { sender.reply(json, headers: $0, to: inbox, of: client) }
                }
            }
        }
        let start = acknowledgementStart(group)
        let capacity = start.count + NATSWriter.acknowledgementEndMax
        withUnsafeTemporaryAllocation(byteCount: capacity, alignment: 1) { buffer in
            start.withUnsafeBytes { buffer.copyMemory(from: $0) }
            client.visitReplies(numbers) { number, inbox in
                let sequence = Sequence(first.rawValue &+ (number - numbers.lowerBound))
                let json = NATSWriter.acknowledgement(sequence, in: buffer, after: start.count)
                sender.reply(json, to: inbox, of: client)
            }
        }
    }

    /// Logs the refused messages from a leaf link that have no reply subject.
    ///
    /// A topic on the other side may have acknowledged them to their publisher.
    private func reportUnheard(
        _ reply: PublishReply,
        to numbers: Range<UInt64>,
        of client: NATSClient,
        in group: GroupID
    ) {
        switch reply {
        case .failed(_, let text, _), .rejected(_, let text, _):
            guard let slot = groups.slotOfGroup[group] else { return }
            var unheard = numbers.count
            client.visitReplies(numbers) { _, _ in unheard -= 1 }
            for _ in 0..<unheard { publisher.reportUnstored(text, slot) }
        case .stored, .duplicate, .stamped, .named, .valued: break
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

    /// A switchover can close a queue between a publish and its acknowledgement.
    private func isJobQueue(_ group: GroupID) -> Bool {
        guard let slot = groups.slotOfGroup[group] else { return false }
        return groups.withSettings(slot) { $0.isJobQueue || $0.storedSettings?.isJobQueue == true }
    }

    /// The name of a topic, which is empty if it has just been deleted.
    private func name(of group: GroupID) -> ByteString {
        groups.slotOfGroup[group].map { groups[$0].configuration.name } ?? ""
    }

    private func json(
        of reply: PublishReply,
        at offset: UInt64,
        _ stream: ByteString,
        omitsClocks: Bool
    ) -> [UInt8] {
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
                stamp: omitsClocks ? nil : stamp,
                value: value,
                into: &json
            )
        }
        switch reply {
        case .stored(let first, _): write(first.rawValue &+ offset, isDuplicate: false)
        case .duplicate(let first, _): write(first.rawValue &+ offset, isDuplicate: true)
        case .stamped(let sequence, let isDuplicate, let stamp):
            write(sequence.rawValue, isDuplicate: isDuplicate, stamp: stamp)
        case .named(let sequence, let isDuplicate, _, let stamp):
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
        let (count, replyBytes) = client.acknowledgements.load
        let fastBytes = count == 0 ? 0 : client.batches?.fastBytes ?? 0
        return max(replyBytes, fastBytes) >= shard.limits.clients.publishBytesPerConnection
            || count >= shard.limits.clients.requestsPerConnection
            || replyBytes >= ClientMemory.allowance
                && sessions.clientMemory.throttlesPublishes(of: client.session.ledger)
            || client.session.hasManyRequests(shard.limits.clients, sessions.clientMemory)
    }
}
