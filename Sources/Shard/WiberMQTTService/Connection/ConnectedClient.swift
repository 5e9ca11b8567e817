import WiberBase
import WiberFrontend
import WiberMQTT
import WiberShardContext

/// A client whose CONNECT was accepted, with the rules that its publishes and deliveries share.
final class ConnectedClient {
    /// The result of a publish that the client may send.
    enum Admission {
        /// The message has reached its subscribers, and is on its way to a topic that captures it.
        case delivered
        /// The message has yet to be delivered; `nil` if a mapping discards it.
        case cleared(Clearance?)
    }

    /// The most topic aliases that the node assigns on one connection.
    private static let aliasMax = 64

    let client: RoutedClient
    let space: MQTTSpace
    let writer: PacketWriter
    let lease: SessionLease
    /// Closes the connection with an error.
    var fail: (MQTTError) -> Void = { _ in }
    /// Tells the connection that input which was waiting may continue.
    var didFinishWork: () -> Void = {}
    private(set) var aliasBytes = 0

    private let aliasLimit: Int
    private var aliases: [[UInt8]: UInt16] = [:]

    init(_ client: RoutedClient, _ connect: Connect, _ lease: SessionLease) {
        self.client = client
        self.lease = lease
        space = lease.space
        writer = PacketWriter(for: connect)
        aliasLimit = min(Int(connect.aliasMax), Self.aliasMax)
    }

    /// Calls `completion` once the changes of the record would survive a failure.
    ///
    /// That is at once for a session that ends with its connection, and never if the lease is lost.
    func saveProgress(_ completion: @escaping () -> Void) {
        guard lease.record.isPersistent else { return completion() }
        lease.save { if $0 { completion() } }
    }

    // MARK: Publishes

    /// Checks a publish.
    ///
    /// With a header `block`, it also delivers the message, unless that must wait for a SUBSCRIBE.
    /// Some of its `repeats` may then be delivered with it.
    func admit(
        _ publish: Publish,
        deliveringWith block: [UInt8]?,
        _ repeats: inout RepeatedPublishes,
        payloadMax: Int
    ) throws(MQTTError) -> Admission {
        let subject = try Self.subject(of: publish, space.context)
        let reply = publish.properties.responseTopic.flatMap(TopicMapping.subject) ?? []
        let outcome = subject.withUnsafeBytes { subject in
            reply.withUnsafeBytes { reply in
                (block ?? []).withUnsafeBytes { headers in
                    publish.payload.withUnsafeBytes { payload in
                        var message = NATSPublish(subject: subject, payload: payload)
                        if !reply.isEmpty { message.reply = reply }
                        if !headers.isEmpty { message.headers = headers }
                        return admit(message, &repeats, payloadMax: payloadMax)
                    }
                }
            }
        }
        switch outcome {
        case .success(nil): return .delivered
        case .success(let clearance?) where !MQTTTopic.isOwn(clearance.subject):
            return .cleared(clearance)
        case .failure(.discarded): return .cleared(nil)
        case .failure(.subject(let mapped)): throw Self.notAuthorized(mapped)
        case .success, .failure: throw Self.notAuthorized(subject)
        }
    }

    private func admit(
        _ message: NATSPublish,
        _ repeats: inout RepeatedPublishes,
        payloadMax: Int
    ) -> Result<Clearance?, Refusal> {
        let (pending, mayDeliver) = (space.pendingFilters, message.headers != nil)
        let isRepeated: Bool = mayDeliver && repeats.hasNext
        return Result { () throws(Refusal) in
            try client.admit(message, isRepeated: isRepeated) { lengthMax in
                repeats.next(lengthMax: min(lengthMax, payloadMax))
            } deliveringIf: { subject in
                mayDeliver && !MQTTTopic.isOwn(subject)
                    && (pending.isEmpty || !pending.matches(Array(subject)))
            }
        }
    }

    /// Throws unless the client may leave this will.
    static func check(
        will: Publish,
        of client: RoutedClient,
        _ context: MQTTContext
    ) throws(MQTTError) {
        let subject = try subject(of: will, context)
        if let denied = client.forbiddenSubject(ofWillOn: subject) { throw notAuthorized(denied) }
    }

    private static func notAuthorized(_ subject: [UInt8]) -> MQTTError {
        let text = String(decoding: subject.prefix(200), as: UTF8.self)
        return MQTTError(.notAuthorized, "This user may not publish to \(text).")
    }

    /// Returns the subject of a publish or a will, if its fields are valid.
    private static func subject(
        of publish: Publish,
        _ context: MQTTContext
    ) throws(MQTTError) -> [UInt8] {
        guard let subject = context.converter.subject(of: publish.topic) else {
            throw MQTTError(
                .invalidTopicName,
                "A topic name has at most \(TopicMapping.subjectLengthMax) bytes."
            )
        }
        guard !MQTTTopic.isOwn(subject) else { throw notAuthorized(subject) }
        // Encoding can make a byte three times as long.
        if publish.properties.byteCount > NATSHeaders.lengthMax / 4 {
            var headers = MessageHeaders()
            headers.properties = publish.properties
            guard headers.block().count <= NATSHeaders.lengthMax - 256 else {
                throw MQTTError(
                    .implementationSpecific,
                    "The properties of a message have at most 64 KiB as headers."
                )
            }
        }
        guard
            publish.properties.isText != true || publish.payload.withUnsafeBytes(UTF8Check.isValid)
        else {
            throw MQTTError(
                .invalidPayloadFormat,
                "The payload is not UTF-8, although its format indicator says so."
            )
        }
        return subject
    }

    // MARK: Deliveries

    /// Whether No Local keeps a message from a subscription.
    func skips(from origin: UInt64?, for subscription: Subscription) -> Bool {
        subscription.request.isNoLocal && origin == lease.record.id
    }

    /// Returns the PUBLISH for a message without its payload; `nil` if the client must not get it.
    ///
    /// Permissions are checked for each message, because they may have changed since it was stored.
    func publish(
        on subject: UnsafeRawBufferPointer,
        _ headers: MessageHeaders,
        for subscriptions: [Subscription]
    ) -> Publish? {
        guard mayReceive(subject, for: subscriptions), let topic = TopicMapping.topic(of: subject)
        else { return nil }
        var publish = Publish(topic: topic)
        publish.properties = headers.properties
        let isRetained: Bool = headers.retainedSequence != nil
        Self.apply(subscriptions, to: &publish, qos: headers.qos, isRetained: isRetained)
        return publish
    }

    func mayReceive(_ subject: UnsafeRawBufferPointer, for subscriptions: [Subscription]) -> Bool {
        !client.isRestricted || client.mayReceive(subject, queue: subscriptions.first?.filter.share)
    }

    /// Sets the fields that depend on the subscriptions; `qos` and `isRetained` are the publisher's.
    static func apply(
        _ subscriptions: [Subscription],
        to publish: inout Publish,
        qos: QoS,
        isRetained: Bool
    ) {
        for subscription in subscriptions {
            let request = subscription.request
            publish.qos = max(publish.qos, min(qos, request.qos))
            if request.keepsRetainFlag, isRetained { publish.isRetained = true }
            if request.identifier > 0 { publish.subscriptionIDs.append(request.identifier) }
        }
    }

    /// Writes a stored message, or returns `false` if it is too large for the client.
    func send(_ publish: inout Publish, expiresAt: UInt64?) -> Bool {
        var isWritten = false
        client.write { output in
            isWritten = writeHead(
                &publish,
                payloadLength: publish.payload.count,
                expiresAt: expiresAt,
                into: &output
            )
            if isWritten { output += publish.payload }
        }
        if isWritten { client.didWriteMessage(bytes: publish.payload.count) }
        return isWritten
    }

    /// Writes a message up to its payload, or returns `false` if it is too large for the client.
    func writeHead(
        _ publish: inout Publish,
        sharing properties: [UInt8] = [],
        payloadLength: Int,
        expiresAt: UInt64?,
        into output: inout [UInt8]
    ) -> Bool {
        publish.properties.expiry = expiresAt.map { end in
            let left = end - min(end, space.context.time)
            return UInt32(clamping: left / 1_000 + (left % 1_000 > 0 ? 1 : 0))
        }
        let known = aliasLimit > 0 ? aliases[publish.topic] : nil
        if let known {
            (publish.alias, publish.topic) = (known, [])
        } else if aliasLimit > 0, aliases.count < aliasLimit {
            publish.alias = UInt16(aliases.count + 1)
        }
        guard
            writer.publishHead(
                publish,
                sharing: properties,
                payloadLength: payloadLength,
                into: &output
            )
        else {
            return false
        }
        if known == nil, publish.alias > 0 {
            aliases[publish.topic] = publish.alias
            aliasBytes += 64 + publish.topic.count
        }
        space.context.counters.deliveries += 1
        return true
    }
}
