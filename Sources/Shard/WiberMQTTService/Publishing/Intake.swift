import WiberBase
import WiberFrontend
import WiberMQTT
import WiberShardContext

/// Takes the publishes of one connection, and acknowledges them in order once they are stored.
///
/// A publish that needs neither an acknowledgement nor a retained copy is delivered at once, unless
/// earlier ones are still in progress.
///
/// A publish with QoS 2 gets its message ID, and a persistent session stores that ID, before the
/// message itself is stored. Any node then recognizes the publish when the client repeats it.
final class Intake {
    /// The facts that all publishes in one piece of input share.
    struct Conditions {
        /// In bytes.
        let payloadMax: Int
        /// Whether the account takes publishes.
        let isOpen: Bool
        /// The session's ID, if one of its subscriptions must skip its own messages.
        let origin: UInt64?
    }

    /// The highest topic alias that a client may use.
    static let aliasMax: UInt16 = 128
    /// The limits on the publishes that wait for the next burst.
    private static let waitingMax = (count: 1_024, bytes: 1 << 20)

    private let peer: ConnectedClient
    private var waiting: [IncomingMessage] = []
    private var waitingBytes = 0
    /// The size of the burst in progress; `nil` if there is none, and none is about to start.
    private var burstBytes: Int?
    /// The publishes with QoS 1 that have no PUBACK yet.
    private var unacknowledgedCount = 0
    /// The PUBREL packets that have no PUBCOMP yet.
    private var releaseCount = 0
    /// Whether a failure is ending the connection, so that no later publish may be passed on.
    private var isStopped = false
    private var aliases: [UInt16: [UInt8]] = [:]
    private var aliasBytes = 0

    init(_ peer: ConnectedClient) { self.peer = peer }

    var isIdle: Bool { burstBytes == nil }
    var isFull: Bool {
        waiting.count >= Self.waitingMax.count || waitingBytes >= Self.waitingMax.bytes
            || peer.client.isThrottled(holding: publishBytes)
    }
    var hasManyReleases: Bool { releaseCount >= Self.waitingMax.count }
    var publishBytes: Int { waitingBytes + (burstBytes ?? 0) }
    /// The memory for topic aliases and unreleased publishes, in bytes.
    var stateBytes: Int { aliasBytes + 32 * peer.lease.record.incoming.count }

    // MARK: Packets

    /// Delivers or queues a publish, and takes those of its `repeats` that it has delivered too.
    func accept(
        _ publish: inout Publish,
        _ repeats: inout RepeatedPublishes,
        _ conditions: Conditions
    ) throws(MQTTError) {
        guard !isStopped else { return }
        try resolveAlias(of: &publish)
        try checkLimits(of: publish, payloadMax: conditions.payloadMax)
        peer.client.didReceive(bytes: publish.payload.count)
        defer { peer.space.context.counters.publishes += UInt64(1 + repeats.count) }
        let admission: ConnectedClient.Admission
        do {
            admission = try peer.admit(
                publish,
                deliveringWith: dueBlock(of: publish, conditions),
                &repeats,
                payloadMax: conditions.payloadMax
            )
        } catch {
            return queue(publish, .failure(error), origin: conditions.origin)
        }
        guard case .cleared(let clearance) = admission else { return }
        queue(publish, .success(clearance), origin: conditions.origin)
    }

    /// Returns the header block of a publish that no stage of a burst would store or refuse.
    private func dueBlock(of publish: Publish, _ conditions: Conditions) -> [UInt8]? {
        guard publish.qos == .atMostOnce, !publish.isRetained, isIdle, conditions.isOpen,
            IncomingMessage.unsupportedFeature(of: publish.properties) == nil
        else { return nil }
        let context: MQTTContext = peer.space.context
        var headers: MessageHeaders = IncomingMessage.headers(of: publish, context)
        headers.origin = conditions.origin
        let block: [UInt8] = context.converter.block(of: headers)
        context.shard.work.charge(bytes: 4 * block.count)
        return block
    }

    private func queue(
        _ publish: Publish,
        _ clearance: Result<Clearance?, MQTTError>,
        origin: UInt64?
    ) {
        let (context, record) = (peer.space.context, peer.lease.record.id)
        let earlier =
            publish.qos == .exactlyOnce ? peer.lease.record.incoming[publish.packetID] : nil
        let hasCopies = publish.qos > .atMostOnce || publish.isRetained
        let number = earlier?.number ?? (hasCopies ? context.shard.random.next() : 0)
        let message = IncomingMessage(
            publish,
            with: try? clearance.get(),
            session: record,
            number: number,
            in: peer.space
        )
        message.headers.origin = origin
        (message.isRepetition, message.isStored) = (earlier != nil, earlier?.isStored == true)
        if !message.isStored { message.failure = clearance.failure }
        // Before version 5, only the end of the connection can withhold an acknowledgement.
        let isDiscarded =
            message.failure?.reason == .notAuthorized
            && context.settings.acknowledgesDeniedPublishes
        message.isRefusalFatal = message.isAnswered && peer.writer.version != .v5 && !isDiscarded
        isStopped = message.stopsSender
        if publish.qos == .atLeastOnce { unacknowledgedCount += 1 }
        if publish.qos == .exactlyOnce, earlier == nil, message.failure == nil {
            peer.lease.record.incoming[publish.packetID] = SessionRecord.Incoming(number: number)
        }
        waiting.append(message)
        waitingBytes += message.byteCount
        guard isIdle else { return }
        burstBytes = 0
        context.steps.add(for: peer.space.account) { self.startBurst() }
    }

    private func resolveAlias(of publish: inout Publish) throws(MQTTError) {
        guard publish.alias > 0 else { return }
        guard publish.alias <= Self.aliasMax else {
            throw MQTTError(.invalidTopicAlias, "The highest topic alias is \(Self.aliasMax).")
        }
        guard publish.topic.isEmpty else {
            aliasBytes +=
                publish.topic.count
                - (aliases.updateValue(publish.topic, forKey: publish.alias)?.count ?? -64)
            return
        }
        guard let topic = aliases[publish.alias] else {
            throw MQTTError(
                .protocolError,
                "The topic alias \(publish.alias) has not been set on this connection."
            )
        }
        publish.topic = topic
    }

    private func checkLimits(of publish: Publish, payloadMax: Int) throws(MQTTError) {
        guard publish.payload.count <= payloadMax else {
            throw MQTTError(
                .packetTooLarge,
                "The payload exceeds max_payload (\(payloadMax) bytes)."
            )
        }
        guard publish.qos > .atMostOnce else { return }
        let settings = peer.space.context.settings
        guard publish.qos < .exactlyOnce || !settings.rejectsQoS2Publish else {
            throw MQTTError(.unsupportedQoS, "This server does not accept QoS 2. Use QoS 1.")
        }
        let incoming = peer.lease.record.incoming
        guard peer.writer.version == .v5, incoming[publish.packetID] == nil,
            unacknowledgedCount + incoming.count >= settings.inFlightMax
        else { return }
        throw MQTTError(
            .receiveMaximumExceeded,
            "At most \(settings.inFlightMax) publishes may be unacknowledged."
        )
    }

    /// Handles PUBREL, after which the client may use the packet identifier for another message.
    func release(_ packetID: UInt16) {
        let isKnown = peer.lease.record.incoming.removeValue(forKey: packetID) != nil
        releaseCount += 1
        peer.saveProgress { [self] in
            releaseCount -= 1
            let error = isKnown ? nil : MQTTError(.packetIDNotFound, "")
            peer.client.write {
                peer.writer.acknowledge(.completed, packetID, error: error, into: &$0)
            }
            peer.client.resume()
        }
    }

    // MARK: Bursts

    private func startBurst(waitsLeft: Int = 100) {
        let (context, pending) = (peer.space.context, peer.space.pendingFilters)
        if waitsLeft > 0, !pending.isEmpty,
            waiting.prefix(16).contains(where: { $0.subject.map(pending.matches) == true })
        {
            context.steps.add(after: .milliseconds(2), for: peer.space.account) {
                self.startBurst(waitsLeft: waitsLeft - 1)
            }
            return
        }
        // A client may repeat its messages because one was refused. Unless each waits for the one
        // before, subscribers would get the others again on every connection.
        func isSuspect(_ message: IncomingMessage) -> Bool {
            message.isRefusalFatal && message.publish.isDuplicate
        }
        let isAlone = waiting.first.map(isSuspect) == true
        let messages = Array(isAlone ? waiting.prefix(1) : waiting.prefix { !isSuspect($0) })
        let bytes =
            messages.count == waiting.count
            ? waitingBytes : messages.reduce(0) { $0 + $1.byteCount }
        waiting = Array(waiting.dropFirst(messages.count))
        (burstBytes, waitingBytes) = (bytes, waitingBytes - bytes)
        peer.client.resume()
        let order: PublishBurst.Order = isAlone ? .storedFirst : .routedAtOnce
        let burst = PublishBurst(messages, of: peer.lease, from: peer.client, order: order) {
            self.finish(messages)
        }
        if Mutant.publishIDNotRecorded.isOn { return burst.start() }
        guard peer.lease.record.isPersistent,
            messages.contains(where: { $0.publish.qos == .exactlyOnce })
        else {
            return burst.start()
        }
        peer.lease.save { [self] isSaved in
            guard !isSaved else { return burst.start() }
            stop()
            finish([])
        }
    }

    private func finish(_ messages: [IncomingMessage]) {
        for message in messages {
            answer(message)
            guard message.stopsSender else { continue }
            stop()
            break
        }
        guard waiting.isEmpty else {
            return peer.space.context.steps.add(for: peer.space.account) { self.startBurst() }
        }
        burstBytes = nil
        peer.didFinishWork()
    }

    /// Forgets the publishes that have not started, because the client will send them again.
    private func stop() {
        for message in waiting where message.publish.qos == .exactlyOnce && !message.isRepetition {
            peer.lease.record.incoming[message.publish.packetID] = nil
        }
        (waiting, waitingBytes, isStopped) = ([], 0, true)
    }

    private func answer(_ message: IncomingMessage) {
        let (publish, context) = (message.publish, peer.space.context)
        if publish.qos == .atLeastOnce { unacknowledgedCount -= 1 }
        let isListed =
            publish.qos == .exactlyOnce
            && peer.lease.record.incoming[publish.packetID]?.number == message.number
        if let error = message.failure {
            context.counters.refusedPublishes += 1
            if message.stopsSender { return peer.fail(error) }
            if error.reason != .notAuthorized {
                context.warn(
                    "MQTT publish refused",
                    [("client", peer.client.label), ("reason", error.text)]
                )
            }
            if isListed {
                peer.lease.record.incoming[publish.packetID] = nil
                peer.saveProgress {}
            }
        } else if isListed {
            peer.lease.record.incoming[publish.packetID]?.isStored = true
        }
        guard publish.qos > .atMostOnce else { return }
        let kind: AcknowledgementKind = publish.qos == .atLeastOnce ? .acknowledged : .received
        peer.client.write {
            peer.writer.acknowledge(kind, publish.packetID, error: message.verdict, into: &$0)
        }
    }
}
