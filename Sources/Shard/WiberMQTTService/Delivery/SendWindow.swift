import WiberAuth
import WiberBase
import WiberConsumer
import WiberFrontend
import WiberJetStream
import WiberMQTT
import WiberShardContext

/// Sends the stored and the retained messages of one connection, within its receive maximum.
///
/// PUBREL follows only after the session has recorded PUBREC. No node then sends that message again,
/// which makes QoS 2 exactly-once through a failover.
final class SendWindow {
    /// A message that waits for its turn; it is a class because its many arrays make copies slow.
    private final class Item {
        /// `nil` if the client must not get the message.
        var publish: Publish?
        /// Whether a subscription still asks for the message.
        var isWanted = true
        let expiresAt: UInt64?
        let sequence: UInt64
        let origin: FlightTable.Origin
        let byteCount: Int

        init(
            _ publish: consuming Publish?,
            expiresAt: UInt64?,
            sequence: UInt64,
            origin: FlightTable.Origin
        ) {
            byteCount =
                384
                + (publish.map { $0.topic.count + $0.properties.byteCount + $0.payload.count } ?? 0)
            self.publish = publish
            self.expiresAt = expiresAt
            self.sequence = sequence
            self.origin = origin
        }
    }

    let retained: RetainedReader
    /// The subscriptions that are not shared.
    var subscriptions: SubscriptionIndex

    private let peer: ConnectedClient
    private let limit: Int
    private let wasInterrupted: Bool
    /// The retained messages that an earlier connection has delivered with QoS 2.
    private let receivedRetained: Set<UInt64>
    private var feeds: [Feed] = []
    private var waiting = RingBuffer<Item>()
    private var waitingBytes = 0
    private var flights: FlightTable
    /// The deliveries of the session's consumer that an earlier connection has left open, oldest first.
    private var inherited: ArraySlice<SessionRecord.Outgoing>
    private var isScheduled = false
    private var isClosed = false
    private var nextProgressReport = Instant.zero

    init(_ peer: ConnectedClient, receiveMax: UInt16, wasInterrupted: Bool) {
        self.peer = peer
        self.wasInterrupted = wasInterrupted
        let outgoing = peer.lease.record.outgoing
        limit = min(Int(receiveMax), peer.space.context.settings.inFlightMax)
        retained = RetainedReader(peer.space.store)
        subscriptions = SubscriptionIndex(seed: peer.space.context.shard.random.tableSeed)
        flights = FlightTable(outgoing)
        inherited = outgoing.filter { !$0.isReceived && !FlightTable.isRetained($0.packetID) }[...]
        receivedRetained = Set(
            outgoing.filter { $0.isReceived && FlightTable.isRetained($0.packetID) }.map(\.sequence)
        )
    }

    private var context: MQTTContext { peer.space.context }

    var memoryBytes: Int { waitingBytes + flights.memoryBytes }

    /// Repeats the PUBREL packets that an earlier connection has left open.
    func resume() {
        for (packetID, flight) in flights.sorted where flight.stage == .released {
            peer.client.write { peer.writer.acknowledge(.released, packetID, into: &$0) }
        }
    }

    /// Copies the open deliveries to the record.
    func updateRecord() {
        guard peer.lease.record.isPersistent else {
            peer.lease.record.outgoing = []
            return
        }
        let owesRetained = peer.lease.record.subscriptions.unordered.contains(where: \.owesRetained)
        peer.lease.record.outgoing = flights.unfinished(readsRetained: owesRetained)
    }

    // MARK: Sources

    func reads(_ share: Subscription?) -> Bool { feeds.contains { $0.share === share } }

    /// Starts to read the consumer of a shared subscription, or with `nil` the session's own.
    func startReading(_ consumer: String, for share: Subscription?) {
        guard !isClosed, !reads(share) else { return }
        feeds.append(
            Feed(
                consumer,
                share: share,
                batchMax: share == nil ? 256 : min(64, limit),
                peer.lease.writer,
                self
            )
        )
        wake()
    }

    func stopReading(for share: Subscription) {
        for feed in feeds where feed.share === share { feed.stop() }
        feeds.removeAll { $0.share === share }
    }

    /// The client's next connection creates the consumer again.
    func consumerWasDeleted() {
        context.steps.add(for: peer.space.account) { [peer] in
            peer.fail(
                MQTTError(
                    .serverUnavailable,
                    "The consumer of a subscription was deleted. Connect again."
                )
            )
        }
    }

    /// Queues a message of a consumer, in the middle of routing.
    func add(_ message: NATSPublish, _ delivery: Delivery, ack: [UInt8], from feed: Feed) {
        let subject = UnsafeRawBufferPointer(
            rebasing: message.subject.dropFirst(MQTTTopic.messages.prefix.count)
        )
        let wantsProperties = peer.writer.version == .v5
        let headers = MessageHeaders(
            message.headers,
            wantsProperties: wantsProperties,
            isStored: true
        )
        let sequence = delivery.sequence.rawValue
        var (matching, steps) =
            feed.share.map { ($0.matches(subject) ? [$0] : [], 1) }
            ?? subscriptions.matching(subject)
        matching.removeAll {
            $0.share == nil && $0.since >= sequence || peer.skips(from: headers.origin, for: $0)
        }
        // A subscription with QoS 0 only shares the copy of another one.
        if !matching.contains(where: \.usesConsumer) { matching = [] }
        steps += 16
        context.shard.work.charge(steps: steps)
        var publish = peer.publish(on: subject, headers, for: matching)
        publish?.payload = Array(message.payload)
        publish?.isDuplicate = wasInterrupted && delivery.count > 1 && feed.share == nil
        if let topic = publish?.topic {
            retained.noteLive(on: topic, retainedAt: headers.retainedSequence)
        }
        feed.heldCount += 1
        let item = Item(
            publish,
            expiresAt: headers.expiresAt,
            sequence: sequence,
            origin: .consumer(feed, ack: ack)
        )
        item.isWanted = !matching.isEmpty
        enqueue(item)
    }

    private func add(retained reply: JetStreamReply, for lookup: RetainedLookup) {
        guard !reply.payload.isEmpty, let sequence = reply.number(.sequence),
            let subject = reply.value(of: .subject)?.dropFirst(
                MQTTTopic.retained.prefix.count
            ),
            !lookup.isResumed || !receivedRetained.contains(sequence)
        else { return }
        let headers = reply.headers.withUnsafeBytes {
            MessageHeaders($0, wantsProperties: peer.writer.version == .v5, isStored: true)
        }
        context.shard.work.charge(steps: 48)
        let subscription = lookup.subscription
        let found = subject.withUnsafeBytes {
            subscription.filter.hides($0) ? nil : peer.publish(on: $0, headers, for: [subscription])
        }
        guard var publish = found else { return }
        (publish.isRetained, publish.payload) = (true, reply.payload)
        lookup.heldCount += 1
        enqueue(
            Item(
                publish,
                expiresAt: headers.expiresAt,
                sequence: sequence,
                origin: .retained(lookup)
            )
        )
    }

    private func enqueue(_ item: Item) {
        waiting.append(item)
        waitingBytes += item.byteCount
        wake()
    }

    // MARK: Sending

    /// Continues at the end of the turn.
    func wake(after delay: Instant.Span? = nil) {
        guard !isScheduled, !isClosed else { return }
        isScheduled = true
        let step = { [self] in
            isScheduled = false
            advance()
        }
        if let delay {
            context.steps.add(after: delay, for: peer.space.account, step)
        } else {
            context.steps.add(for: peer.space.account, step)
        }
    }

    /// Sends the waiting messages, and asks the sources for more once all are sent.
    func advance() {
        guard !isClosed, !peer.client.isClosing else { return }
        peer.client.memoryChanged()
        while let item = waiting.first {
            guard !peer.client.isCongested else { return wake(after: .milliseconds(5)) }
            guard send(item) else { return }
            waiting.popFirst()
            waitingBytes -= item.byteCount
            if waiting.isEmpty { waiting = RingBuffer() }
        }
        if retained.removeComplete() { peer.saveProgress {} }
        for feed in feeds { feed.requestMore() }
        retained.readMore { [self] lookup, result in
            switch result {
            case .success(let replies):
                if !isClosed { for reply in replies { add(retained: reply, for: lookup) } }
            case .failure(let error): peer.fail(error)
            }
            advance()
            peer.didFinishWork()
        }
    }

    /// Sends or skips a message, or returns `false` if it must wait for an acknowledgement.
    private func send(_ item: Item) -> Bool {
        var (packetID, isOwn): (UInt16, Bool) = (0, false)
        switch item.origin {
        case .consumer(let feed, _) where feed.share == nil:
            (packetID, isOwn) = (FlightTable.id(ofStored: item.sequence), true)
        case .consumer: packetID = flights.nextSharedID()
        case .retained: packetID = FlightTable.id(ofRetained: item.sequence)
        }
        if isOwn { endInherited(before: item.sequence) }
        let earlier = flights[packetID]
        let isSame = earlier?.sequence == item.sequence
        let isRepeat = isSame && earlier?.stage == .inherited
        if isOwn, !isRepeat, item.sequence <= peer.lease.record.sentThrough {
            // The consumer has repeated a message that is done, or is still in flight.
            if !isSame || earlier?.origin == nil { finish(item.origin) }
            return true
        }
        if var publish = item.publish, isRepeat || isWanted(item) {
            if isRepeat, let earlier { (publish.qos, publish.isDuplicate) = (earlier.qos, true) }
            if publish.qos > .atMostOnce {
                guard flights.count < limit, earlier == nil || earlier?.stage == .inherited else {
                    return false
                }
                publish.packetID = packetID
            } else {
                publish.isDuplicate = false
            }
            let qos = publish.qos
            if peer.send(&publish, expiresAt: item.expiresAt), qos > .atMostOnce {
                flights[packetID] = FlightTable.Flight(
                    sequence: item.sequence,
                    qos: qos,
                    stage: .sent,
                    origin: item.origin
                )
            } else {
                finish(item.origin)
            }
        } else {
            finish(item.origin)
        }
        if isOwn {
            peer.lease.record.sentThrough = max(peer.lease.record.sentThrough, item.sequence)
        }
        return true
    }

    /// Ends the open deliveries that the consumer has passed, because their messages are gone.
    private func endInherited(before sequence: UInt64) {
        while let old = inherited.first, old.sequence < sequence {
            inherited = inherited.count > 1 ? inherited.dropFirst() : []
            guard flights[old.packetID]?.stage == .inherited else { continue }
            // Without PUBREL, the client would take the next message with this identifier for a repetition.
            if old.qos == .exactlyOnce {
                release(old.packetID)
            } else {
                flights[old.packetID] = nil
            }
        }
    }

    private func isWanted(_ item: Item) -> Bool {
        guard item.isWanted, item.expiresAt ?? .max >= context.time else { return false }
        guard case .retained = item.origin, let topic = item.publish?.topic else { return true }
        return !retained.isSuperseded(topic, at: item.sequence)
    }

    /// Tells the source of a message that the session no longer needs it.
    private func finish(_ origin: FlightTable.Origin?, verdict: String = "") {
        switch origin {
        case .consumer(let feed, let ack):
            feed.heldCount -= 1
            peer.space.inbox.acknowledge(ack, verdict)
        case .retained(let lookup): lookup.heldCount -= 1
        case nil: break
        }
    }

    // MARK: Acknowledgements

    /// Handles PUBACK, PUBREC or PUBCOMP.
    func receive(_ kind: AcknowledgementKind, _ packetID: UInt16, isFailure: Bool) throws(MQTTError)
    {
        guard let flight = flights[packetID], flight.stage != .completed else {
            guard kind == .received, !isFailure else { return }
            let error = MQTTError(.packetIDNotFound, "")
            return peer.client.write {
                peer.writer.acknowledge(.released, packetID, error: error, into: &$0)
            }
        }
        guard (kind == .acknowledged) == (flight.qos == .atLeastOnce) else {
            throw MQTTError(
                .protocolError,
                "The acknowledgement does not match the QoS of its message."
            )
        }
        let isOpen = flight.stage == .sent || flight.stage == .inherited
        if kind == .acknowledged || kind == .received && isFailure && isOpen {
            flights[packetID] = nil
            finish(flight.origin)
        } else if kind == .received, isOpen {
            flights[packetID]?.stage = .received
            if Mutant.releasedBeforeRecorded.isOn { return release(packetID) }
            peer.saveProgress { self.release(packetID) }
        } else if kind == .received, flight.stage == .released {
            release(packetID)
        } else if kind == .completed, flight.stage == .released {
            flights[packetID]?.stage = .completed
            peer.saveProgress { [self] in
                flights[packetID] = nil
                wake()
            }
        }
        wake()
    }

    private func release(_ packetID: UInt16) {
        let origin = flights[packetID]?.origin
        flights[packetID]?.stage = .released
        flights[packetID]?.origin = nil
        finish(origin)
        peer.client.write { peer.writer.acknowledge(.released, packetID, into: &$0) }
    }

    // MARK: Timeouts and the end

    func sweep() {
        for feed in feeds { feed.sweep() }
        guard feeds.contains(where: { $0.share != nil && $0.heldCount > 0 }),
            nextProgressReport <= context.shard.now
        else { return }
        // Otherwise the group would give a slow member's messages to another one too.
        nextProgressReport =
            context.shard.now + Instant.Span(nanoseconds: context.settings.ackWait.nanoseconds / 3)
        for case .consumer(_, let ack) in sharedOrigins {
            peer.space.inbox.acknowledge(ack, "+WPI")
        }
    }

    private var sharedOrigins: [FlightTable.Origin] {
        let origins =
            flights.sorted.compactMap(\.flight.origin)
            + (0..<waiting.count).map { waiting[$0].origin }
        return origins.filter {
            if case .consumer(let feed, _) = $0 { feed.share != nil } else { false }
        }
    }

    /// Stops all sources, and returns the messages of shared subscriptions to the other members.
    func close() {
        isClosed = true
        for feed in feeds { feed.stop() }
        if reads(nil), peer.lease.record.isPersistent, !peer.lease.isEvicted {
            peer.lease.consumers.stopReadingOwn(of: peer.lease.record.id)
        }
        for origin in sharedOrigins { finish(origin, verdict: "-NAK") }
        (feeds, waiting, waitingBytes) = ([], RingBuffer(), 0)
    }
}
