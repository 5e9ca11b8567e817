import WiberBase
import WiberFrontend
import WiberMQTT
import WiberShardContext

/// One MQTT connection: parses its packets, and passes them to the parts of its session.
///
/// A packet takes effect after those before it, so the input pauses while an earlier one is being
/// stored. The object outlives its socket until its publishes are stored and its session is released.
final class MQTTConnection: ClientCodec {
    /// The size of the largest CONNECT, in bytes.
    static let connectSizeMax = 128 << 10
    /// The bytes that a packet may have besides its payload.
    private static let overheadMax = 72 << 10
    static let clientIDLengthMax = 1_024
    private static let connectTimeout = Instant.Span.seconds(10)

    private final class Parts {
        let peer: ConnectedClient
        let intake: Intake
        let window: SendWindow
        let subscriptions: SubscriptionSet

        init(_ peer: ConnectedClient, _ window: SendWindow, isBridge: Bool) {
            self.peer = peer
            self.window = window
            intake = Intake(peer)
            subscriptions = SubscriptionSet(peer, window, isBridge: isBridge)
        }
    }

    private enum Stage {
        case awaitingConnect(deadline: Instant)
        /// The session is being taken.
        case opening(PacketWriter)
        case open(Parts)
        case finished
    }

    private let client: RoutedClient
    private let space: MQTTSpace
    private var stage: Stage
    /// The silence after which the connection is closed; `nil` for no limit.
    private var silenceMax: Instant.Span?
    /// The reason why this class is closing the connection.
    private var error: MQTTError?
    private var hasEnded = false

    init(_ client: RoutedClient, _ space: MQTTSpace) {
        self.client = client
        self.space = space
        stage = .awaitingConnect(deadline: space.context.shard.now + Self.connectTimeout)
    }

    private var context: MQTTContext { space.context }
    private var parts: Parts? { if case .open(let parts) = stage { parts } else { nil } }

    var memoryBytes: (publishes: Int, deliveries: Int, subscriptions: Int) {
        guard let parts else { return (0, 0, 0) }
        let will = parts.peer.lease.record.will?.publish.payload.count ?? 0
        let state =
            parts.subscriptions.memoryBytes + parts.intake.stateBytes + parts.peer.aliasBytes + will
        return (parts.intake.publishBytes, parts.window.memoryBytes, state)
    }

    // MARK: Input

    func announcedSize(of bytes: UnsafeRawBufferPointer) -> Int? {
        try? PacketReader.size(of: bytes)
    }

    func perform(_ bytes: UnsafeRawBufferPointer) -> Int {
        var offset = 0
        let work: WorkMeter = context.shard.work
        let (start, payloadMax) = (work.used, client.payloadMax)
        var conditions: Intake.Conditions?
        while offset < bytes.count, !client.isClosing {
            let rest = UnsafeRawBufferPointer(rebasing: bytes[offset...])
            guard !mustWait(forType: rest[0] >> 4) else {
                client.hold()
                return offset
            }
            guard !client.yields(isPublish: rest[0] >> 4 == 3, since: start) else { return offset }
            do {
                let parts: Parts? = parts
                let sizeMax = parts == nil ? Self.connectSizeMax : payloadMax + Self.overheadMax
                guard
                    let (packet, size) = try PacketReader.next(
                        in: rest,
                        version: parts?.peer.writer.version,
                        sizeMax: sizeMax
                    )
                else { return offset }
                offset += size
                work.charge(bytes: 1_024 + 2 * size)
                guard case .publish(var publish) = packet, let parts else {
                    conditions = nil
                    try perform(packet)
                    continue
                }
                let current = conditions ?? self.conditions(of: parts, payloadMax: payloadMax)
                conditions = current
                var repeats = RepeatedPublishes(after: publish, size: size, in: rest)
                try parts.intake.accept(&publish, &repeats, current)
                offset += repeats.size
            } catch {
                if case .awaitingConnect = stage {
                    client.write { $0 += Self.refusal(ofFirstPacket: rest, error) }
                }
                fail(error)
            }
        }
        return bytes.count
    }

    private func conditions(of parts: Parts, payloadMax: Int) -> Intake.Conditions {
        Intake.Conditions(
            payloadMax: payloadMax,
            isOpen: space.closedText == nil,
            origin: parts.subscriptions.hasNoLocal ? parts.peer.lease.record.id : nil
        )
    }

    /// Whether a packet of this type must wait for earlier ones.
    private func mustWait(forType type: UInt8) -> Bool {
        if case .opening = stage { return true }
        guard let parts else { return false }
        let isSubscribing = parts.subscriptions.isBusy || parts.window.retained.isReading
        switch type {
        case 3: return isSubscribing || parts.intake.isFull  // PUBLISH
        case 6: return parts.intake.hasManyReleases  // PUBREL
        // SUBSCRIBE, UNSUBSCRIBE and PINGREQ
        case 8, 10, 12: return isSubscribing || !parts.intake.isIdle
        case _: return false
        }
    }

    private func perform(_ packet: ClientPacket) throws(MQTTError) {
        if case .connect(let connect) = packet { return try open(connect) }
        guard let parts else { return }
        switch packet {
        case .connect, .publish: break
        case .acknowledgement(.released, let packetID, _): parts.intake.release(packetID)
        case .acknowledgement(let kind, let packetID, let isFailure):
            try parts.window.receive(kind, packetID, isFailure: isFailure)
        case .subscribe(let packetID, let requests):
            try parts.subscriptions.subscribe(packetID, requests)
        case .unsubscribe(let packetID, let filters):
            try parts.subscriptions.unsubscribe(packetID, filters)
        case .ping: client.write(parts.peer.writer.pong)
        case .disconnect(let keepsWill, let expiry):
            let lease = parts.peer.lease
            guard lease.record.isPersistent || expiry ?? 0 == 0 else {
                throw MQTTError(
                    .protocolError,
                    "DISCONNECT cannot extend a session whose expiry interval was 0."
                )
            }
            if let expiry { lease.record.expiry = limited(expiry) }
            if !keepsWill { lease.record.will = nil }
            client.close(.clientClosed)
        }
    }

    // MARK: CONNECT

    /// Returns the CONNACK for a first packet that cannot be parsed, if its version has one.
    static func refusal(ofFirstPacket bytes: UnsafeRawBufferPointer, _ error: MQTTError) -> [UInt8]
    {
        var out: [UInt8] = []
        let version =
            PacketReader.version(in: bytes) ?? (error.reason == .unsupportedVersion ? .v311 : nil)
        guard let version, version == .v5 || error.reason == .unsupportedVersion else { return [] }
        PacketWriter(for: Connect(version: version)).refuse(error, into: &out)
        return out
    }

    private func limited(_ expiry: UInt32) -> UInt32 {
        context.settings.sessionExpiryMax.map {
            min(expiry, UInt32(clamping: max(1, $0.nanoseconds / 1_000_000_000)))
        } ?? expiry
    }

    private func open(_ packet: Connect) throws(MQTTError) {
        stage = .opening(PacketWriter(for: packet))
        var (connect, welcome) = (packet, PacketWriter.Welcome())
        try check(&connect)
        if connect.clientID.isEmpty {
            let id = UniqueID(high: context.shard.random.next(), low: context.shard.random.next())
            connect.clientID = Array("wiber\(id)".utf8.prefix(23))
            welcome.assignedClientID = connect.clientID
        }
        connect.sessionExpiry = limited(packet.sessionExpiry)
        if connect.sessionExpiry != packet.sessionExpiry {
            welcome.sessionExpiry = connect.sessionExpiry
        }
        welcome.receiveMax = UInt16(clamping: context.settings.inFlightMax)
        welcome.packetSizeMax = UInt32(clamping: client.payloadMax + Self.overheadMax)
        welcome.aliasMax = Intake.aliasMax
        if context.settings.rejectsQoS2Publish { welcome.qosMax = .atLeastOnce }
        SessionOpening(connect, of: client.session, in: space) { [client] in
            !client.isClosing
        } completion: { [self, connect, welcome] result in
            switch result {
            case .success(let outcome): begin(outcome, connect, welcome)
            case .failure(let error): fail(error)
            }
        }.start()
    }

    private func check(_ connect: inout Connect) throws(MQTTError) {
        guard !connect.hasAuthenticationMethod else {
            throw MQTTError(
                .badAuthenticationMethod,
                "Enhanced authentication is not available. Send a user name and a password."
            )
        }
        guard connect.clientID.count <= Self.clientIDLengthMax,
            !connect.clientID.isEmpty || connect.version == .v5
                || connect.version == .v311 && connect.isCleanStart
        else {
            throw MQTTError(
                .invalidClientID,
                "A persistent session needs a client ID, of at most \(Self.clientIDLengthMax) bytes."
            )
        }
        guard let will = connect.will else { return }
        do { try ConnectedClient.check(will: will, of: client, context) } catch {
            guard error.reason == .notAuthorized, context.settings.acknowledgesDeniedPublishes
            else {
                throw error
            }
            context.warn("MQTT will ignored", [("client", client.label), ("reason", error.text)])
            connect.will = nil
        }
        guard will.payload.count <= client.payloadMax else {
            throw MQTTError(.packetTooLarge, "The will exceeds max_payload.")
        }
        guard will.qos < .exactlyOnce || !context.settings.rejectsQoS2Publish else {
            throw MQTTError(
                .unsupportedQoS,
                "This server does not accept QoS 2. Use QoS 1 for the will."
            )
        }
    }

    private func begin(
        _ outcome: SessionOpening.Outcome,
        _ connect: Connect,
        _ offer: PacketWriter.Welcome
    ) {
        let lease = outcome.lease
        if let error = lease.failure ?? (lease.isEvicted ? SessionLease.takenOver : nil) {
            fail(error)
        }
        guard !client.isClosing else {
            // A will belongs only to a connection that was accepted.
            (lease.record.will, lease.record.endedAt) = (nil, context.time)
            return lease.release()
        }
        let peer = ConnectedClient(client, connect, lease)
        let window = SendWindow(
            peer,
            receiveMax: connect.receiveMax,
            wasInterrupted: outcome.wasInterrupted
        )
        let parts = Parts(peer, window, isBridge: connect.isBridge)
        stage = .open(parts)
        peer.fail = fail
        peer.didFinishWork = didFinishWork
        (lease.interrupt, lease.willSave) = (fail, window.updateRecord)
        silenceMax = connect.keepAlive == 0 ? nil : .milliseconds(1_500 * UInt64(connect.keepAlive))
        var welcome = offer
        welcome.isSessionPresent = outcome.isResumed
        client.write { peer.writer.accept(welcome, into: &$0) }
        client.didConnect(
            name: String(decoding: connect.clientID, as: UTF8.self),
            version: connect.version.name
        )
        window.resume()
        parts.subscriptions.resume()
        client.resume()
    }

    // MARK: Core messages

    func writeHead(
        of message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        sid: [UInt8],
        cache: inout AnyObject?,
        into output: inout [UInt8]
    ) -> Bool {
        guard let parts else { return false }
        let peer = parts.peer
        let converted: Int = cache == nil ? message.headers?.count ?? 0 : 0
        context.shard.work.charge(bytes: 4 * WorkMeter.step + 16 * converted)
        let live = context.liveMessages.conversion(of: message, cache: &cache)
        let marks: LiveMessage.Marks = live.marks
        let receivers = parts.subscriptions.receivers(of: live, on: target, offeredTo: sid)
        guard !receivers.isEmpty, let topic = live.topic,
            peer.mayReceive(message.subject, for: receivers)
        else { return false }
        var publish = Publish(topic: topic)
        let isRetained: Bool = marks.retainedSequence != nil
        ConnectedClient.apply(receivers, to: &publish, qos: .atMostOnce, isRetained: isRetained)
        parts.window.retained.noteLive(on: topic, retainedAt: marks.retainedSequence)
        return peer.writeHead(
            &publish,
            sharing: peer.writer.version == .v5 ? live.properties(of: message) : [],
            payloadLength: message.payload.count,
            expiresAt: marks.expiresAt,
            into: &output
        )
    }

    // MARK: The end

    func sweep() {
        guard !client.isClosing else { return }
        if case .awaitingConnect(let deadline) = stage, deadline <= context.shard.now {
            return client.close(.stale)
        }
        if let silenceMax, client.silence > silenceMax {
            return fail(
                MQTTError(
                    .keepAliveTimeout,
                    "No packet has arrived within 1.5 times the keep alive."
                )
            )
        }
        parts?.window.sweep()
    }

    private func fail(_ error: MQTTError) {
        guard !client.isClosing else { return }
        self.error = error
        if error.reason == .sessionTakenOver {
            context.counters.takeovers += 1
        } else if error.reason != .keepAliveTimeout, error.reason != .administrativeAction {
            context.counters.failures += 1
            context.warn(
                "MQTT client disconnected",
                [("client", client.label), ("reason", error.text)]
            )
        }
        client.close(error.closeReason)
    }

    func end(_ notice: CloseNotice, into output: inout [UInt8]) {
        let isConnected = parts != nil
        if let error = error?.fitting(isConnected: isConnected)
            ?? MQTTError(notice, isConnected: isConnected)
        {
            if case .opening(let writer) = stage { writer.refuse(error, into: &output) }
            parts?.peer.writer.disconnect(error, into: &output)
        }
        context.steps.add(for: space.account) { [self] in
            hasEnded = true
            parts?.window.close()
            didFinishWork()
        }
    }

    private func didFinishWork() {
        guard hasEnded else { return client.resume() }
        guard let parts, parts.intake.isIdle, !parts.subscriptions.isBusy else { return }
        stage = .finished
        (parts.peer.fail, parts.peer.didFinishWork) = ({ _ in }, {})
        parts.peer.lease.record.endedAt = context.time
        parts.peer.lease.release()
        parts.subscriptions.discard()
    }
}
