import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberJSON
import WiberJetStream
import WiberJetStreamService
import WiberReplica
import WiberShardContext
import WiberSubject
import WiberTransport

/// The open batches of one client, and the envelopes that await the leader's reply.
final class ClientBatches {
    fileprivate enum Sent {
        case atomic(BatchKey, reply: [UInt8])
        case fast(FastIngest)
    }

    fileprivate var atomic = AtomicBatches()
    fileprivate var fast: [BatchKey: FastIngest] = [:]
    /// The batch that was used last, which spares most messages a lookup.
    fileprivate var lastFast: FastIngest?
    /// The envelopes by their number among the client's publishes.
    fileprivate var sent: [UInt64: Sent] = [:]
    fileprivate var answered: [(Sent, PublishReply)] = []
    /// The memory of fast ingest in bytes, which the leader's replies will free.
    fileprivate(set) var fastBytes = 0

    var byteCount: Int { atomic.byteCount + fastBytes }
    fileprivate var isEmpty: Bool { atomic.isEmpty && fast.isEmpty && sent.isEmpty }

    /// Notes the reply to the client's publishes with these numbers, of which some may be envelopes.
    func note(_ reply: PublishReply, to numbers: Range<UInt64>) {
        for number in numbers where !sent.isEmpty {
            if let envelope = sent.removeValue(forKey: number) {
                answered.append((envelope, reply))
            }
        }
    }
}

/// Collects the messages of atomic batches and of fast ingest, and sends them on in envelopes.
final class BatchIntake {
    private let shard: ShardContext
    private let groups: GroupTable
    private let publisher: Publisher
    private unowned let router: NATSRouter

    private static let idleMax = Instant.Span.seconds(10)
    private static let fastMax = 1_000

    init(_ lower: FrontendDependencies, _ router: NATSRouter) {
        shard = lower.shard
        groups = lower.replicas.groups
        publisher = lower.broker.publisher
        self.router = router
    }

    // MARK: Messages

    /// Takes a message with the header `Nats-Batch-Id`.
    func addAtomic(
        _ body: MessageBody,
        reply: UnsafeRawBufferPointer?,
        _ slot: GroupSlot,
        from client: NATSClient
    ) {
        let (group, inbox) = (groups[slot], reply.map { Array($0) } ?? [])
        guard group.configuration.stream.allowsAtomicBatches || group.configuration.isJobQueue
        else {
            return refuse(.atomicDisabled, to: inbox, group.id, client)
        }
        let id = ByteString(bytes: NATSHeaders.bytes(of: .batchID, in: body.headers) ?? [])
        let (key, batches) = (BatchKey(group: group.id, id: id), batches(of: client))
        switch batches.atomic.add(body, to: key, at: shard.now) {
        case .staged: send([], to: inbox, group.id, client)
        case .complete(let envelope):
            envelope.withPublish(of: envelope.count) {
                submit($0, as: .atomic(key, reply: inbox), slot, client)
            }
        case .failed(let error, let detail, let reason):
            if let reason { announceAbandoned(key, reason: reason) }
            refuse(error, detail, to: inbox, group.id, client)
        }
        router.hub.touch(client)
    }

    /// Takes a message whose reply subject asks for fast ingest.
    func addFast(
        _ body: MessageBody,
        reply: UnsafeRawBufferPointer,
        _ slot: GroupSlot,
        from client: NATSClient
    ) {
        let batches = batches(of: client)
        do {
            let (batch, subject) = try fastIngest(reply, body.headers, slot, batches)
            update(batch, client) { batch.receive(body, subject, reply: reply, at: shard.now) }
        } catch {
            refuse(error, to: Array(reply), groups[slot].id, client)
        }
    }

    /// Returns the batch that a reply subject names, and begins it if the message is the first.
    private func fastIngest(
        _ reply: UnsafeRawBufferPointer,
        _ headers: UnsafeRawBufferPointer?,
        _ slot: GroupSlot,
        _ batches: ClientBatches
    ) throws(FeatureError) -> (FastIngest, FastIngestSubject) {
        let group = groups[slot]
        guard group.configuration.stream.allowsFastIngest else { throw .fastIngestDisabled }
        guard let subject = FastIngestSubject(reply) else { throw .fastPatternInvalid }
        guard subject.id.count <= BatchKey.lengthMax else { throw .fastIDInvalid }
        guard headers.map(APILevel.isRequiredAbove) != true else { throw .levelRequired }
        if let last = batches.lastFast, last.key.group == group.id,
            last.key.id.utf8.withUnsafeBytes(subject.id.isEqual)
        {
            return (last, subject)
        }
        let key = BatchKey(group: group.id, id: ByteString(bytes: subject.id))
        if batches.fast[key] == nil {
            guard subject.sequence == 1 else { throw .fastIDUnknown }
            guard batches.fast.count < Self.fastMax else { throw .fastTooMany }
            let domain = shard.configuration.jetStream.domain
            let batch = FastIngest(key, subject, stream: group.configuration.name, domain: domain)
            (batches.fast[key], batches.fastBytes) = (batch, batches.fastBytes + batch.byteCount)
        }
        guard let batch = batches.fast[key] else { throw .fastIDUnknown }
        batches.lastFast = batch
        return (batch, subject)
    }

    /// Changes a fast ingest, and then sends its replies and its next envelope.
    private func update(_ batch: FastIngest, _ client: NATSClient, _ change: () -> Void) {
        let (batches, before) = (batches(of: client), batch.byteCount)
        change()
        batches.fastBytes += batch.byteCount - before
        if !batch.replies.isEmpty {
            for reply in batch.replies { send(reply, to: batch.inbox, batch.key.group, client) }
            batch.replies = []
        }
        guard !batch.hasEnded, let slot = groups.slotOfGroup[batch.key.group] else {
            return remove(batch, from: batches)
        }
        batch.sendNext { submit($0, as: .fast(batch), slot, client) }
    }

    private func remove(_ batch: FastIngest, from batches: ClientBatches) {
        guard batches.fast.removeValue(forKey: batch.key) != nil else { return }
        (batches.lastFast, batches.fastBytes) = (nil, batches.fastBytes - batch.byteCount)
    }

    private func batches(of client: NATSClient) -> ClientBatches {
        let batches = client.batches ?? ClientBatches()
        client.batches = batches
        return batches
    }

    private func submit(
        _ envelope: MessageBody,
        as sent: ClientBatches.Sent,
        _ slot: GroupSlot,
        _ client: NATSClient
    ) {
        let number = client.acknowledgements.appendEnvelope(groups[slot].id)
        batches(of: client).sent[number] = sent
        publisher.publish(to: slot, from: client.connection) {
            $0.append(envelope, PublishOptions(nil))
        }
    }

    // MARK: Replies

    /// Answers the batches whose envelopes have an outcome.
    func finish(_ client: NATSClient) {
        guard let batches = client.batches, !batches.answered.isEmpty else { return }
        let answered = batches.answered
        batches.answered = []
        for (sent, reply) in answered {
            switch sent {
            case .fast(let batch): update(batch, client) { batch.complete(reply, at: shard.now) }
            case .atomic(let key, let inbox):
                let json = json(of: reply, key)
                // An unknown outcome gets no reply.
                if !json.isEmpty { send(json, to: inbox, key.group, client) }
            }
        }
    }

    private func json(of reply: PublishReply, _ key: BatchKey) -> [UInt8] {
        var json: [UInt8] = []
        switch reply {
        case .valued(let last, let text, let stamp):
            NATSWriter.acknowledgement(
                name(of: key.group),
                last,
                isDuplicate: false,
                domain: shard.configuration.jetStream.domain,
                stamp: stamp,
                batch: (key.id, text),
                into: &json
            )
        case .rejected(let error, let text, _):
            json = NATSWriter.Refusal(error, text).acknowledgement(name(of: key.group))
        case .failed(let code, let text, _):
            NATSWriter.refusal(name(of: key.group), code, text, into: &json)
        case .stored, .duplicate, .stamped, .named: break
        }
        return json
    }

    private func refuse(
        _ error: FeatureError,
        _ detail: String = "",
        to inbox: [UInt8],
        _ group: GroupID,
        _ client: NATSClient
    ) {
        let refusal = NATSWriter.Refusal(error, error.text(detail))
        send(refusal.acknowledgement(name(of: group)), to: inbox, group, client)
    }

    private func send(_ payload: [UInt8], to inbox: [UInt8], _ group: GroupID, _ client: NATSClient)
    {
        let isSilent = groups.slotOfGroup[group].map { groups[$0].configuration.stream.sendsNoAcks }
        if !inbox.isEmpty, isSilent != true { route(payload, to: inbox, in: client.space) }
    }

    private func route(_ payload: [UInt8], to subject: [UInt8], in space: AccountSpace) {
        subject.withUnsafeBytes { subject in
            payload.withUnsafeBytes {
                _ = router.routeOwn(NATSPublish(subject: subject, payload: $0), in: space)
            }
        }
    }

    private func name(of group: GroupID) -> ByteString {
        groups.slotOfGroup[group].map { groups[$0].configuration.name } ?? ""
    }

    // MARK: Expiry

    /// Abandons the batches of a client that has not continued them for a while.
    func sweep(_ client: NATSClient) {
        guard let batches = client.batches, !client.isHeld, !client.isStalled,
            shard.now.nanoseconds > Self.idleMax.nanoseconds
        else { return }
        let time = Instant(nanoseconds: shard.now.nanoseconds - Self.idleMax.nanoseconds)
        for key in batches.atomic.expire(before: time) { announceAbandoned(key, reason: "timeout") }
        for batch in batches.fast.values where batch.isIdle && batch.lastUse < time {
            remove(batch, from: batches)
        }
        if batches.isEmpty { client.batches = nil }
    }

    private func announceAbandoned(_ key: BatchKey, reason: String) {
        guard let slot = groups.slotOfGroup[key.group] else { return }
        let stream = name(of: key.group)
        let json = Advisory.json(
            type: "advisory.v1.stream_batch_abandoned",
            id: "\(shard.selfID)-\(shard.token())",
            time: shard.clock.estimate,
            domain: shard.configuration.jetStream.domain
        ) { json in
            json.field("stream", stream)
            json.field("batch", key.id)
            json.field("reason", reason)
        }
        guard !stream.isEmpty else { return }
        route(
            json,
            to: Array("$JS.EVENT.ADVISORY.STREAM.BATCH_ABANDONED.".utf8) + stream.utf8,
            in: router.hub.spaces[groups[slot].account]
        )
    }
}
