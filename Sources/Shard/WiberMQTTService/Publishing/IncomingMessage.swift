import WiberBase
import WiberClientProtocols
import WiberFrontend
import WiberMQTT
import WiberShardContext

/// A publish or a will on its way to the subscribers and the topics, with its progress.
final class IncomingMessage {
    /// The names of the headers on which a topic acts, except for the message ID.
    private static let features = Set(
        (PublishOptions.Option.allCases.filter { $0 != .id }.map(\.header)
            + [.priority, .uniqueID, .expires, .attemptsMax, .step, .always])
            .map { Array($0.utf8) }
    )

    let publish: Publish
    /// `nil` if there is nothing to deliver.
    var clearance: Clearance?
    var headers: MessageHeaders
    let number: UInt64
    /// The time of receipt of a retained message with QoS 0; `nil` for any other.
    let receivedAt: Timestamp?
    /// Whether the copy for sessions has an ID too, so that it is never stored twice.
    var isUnique: Bool
    /// Whether the sender learns of a refusal; otherwise the node logs it, and does the other steps.
    var isAnswered: Bool
    /// Whether a refusal ends the connection, after which the client repeats all later messages too.
    var isRefusalFatal = false
    var failure: MQTTError?

    /// Whether an earlier connection has brought the message, and so has routed it.
    var isRepetition = false
    /// Whether the queue and the topics that capture the subject already have the message.
    var isStored = false
    /// `false` once the message is known to have no connected subscriber, topic or retained copy.
    var mayBeHeard = true
    /// `false` once the message is known to be in the queue of no session.
    var mayBeQueued = true

    private let session: UInt64

    init(
        _ publish: Publish,
        with clearance: Clearance?,
        session: UInt64,
        number: UInt64,
        in space: MQTTSpace
    ) {
        self.publish = publish
        self.session = session
        self.number = number
        self.clearance = clearance
        let isReading: Bool = publish.isRetained && publish.qos == .atMostOnce
        receivedAt = isReading ? space.context.shard.clock.stampReceipt() : nil
        (isUnique, isAnswered) = (publish.qos == .exactlyOnce, publish.qos > .atMostOnce)
        headers = Self.headers(of: publish, space.context)
        if publish.isRetained || publish.qos > .atMostOnce { headers.id = number }
    }

    /// Returns the headers that follow from the fields of a publish that arrives now.
    static func headers(of publish: Publish, _ context: MQTTContext) -> MessageHeaders {
        var headers = MessageHeaders()
        (headers.qos, headers.properties) = (publish.qos, publish.properties)
        headers.expiresAt = publish.properties.expiry.map { context.time + 1_000 * UInt64($0) }
        if publish.isRetained { headers.retainedSequence = 0 }
        return headers
    }

    /// The subject after the account's mappings; `nil` if there is nothing to deliver.
    var subject: [UInt8]? { clearance?.subject }

    /// The error or the remark for the acknowledgement; `nil` for a plain success.
    var verdict: MQTTError? {
        let isDropped: Bool = clearance == nil ? !isStored : !mayBeHeard && !mayBeQueued
        return failure ?? (isDropped ? MQTTError(.noMatchingSubscribers, "") : nil)
    }

    /// Whether the message has failed in a way after which no later one may be passed on.
    var stopsSender: Bool {
        failure.map { isRefusalFatal || [.serverBusy, .sessionTakenOver].contains($0.reason) }
            ?? false
    }

    /// The memory that the message uses, in bytes.
    var byteCount: Int {
        512 + 2 * publish.topic.count + publish.properties.byteCount + publish.payload.count
    }

    /// The ID by which a topic recognizes another copy.
    var id: [UInt8] {
        var id = Array("mqtt-".utf8)
        id.appendDecimal(session)
        id.appendLiteral("-")
        id.appendDecimal(number)
        return id
    }

    /// The ID that the publisher has chosen for the topic that captures the subject, if any.
    var chosenID: [UInt8]? {
        publish.properties.user.first { $0.name.elementsEqual(Header.id.utf8) }.flatMap {
            (1...LineLimits.idLengthMax).contains($0.value.count) ? $0.value : nil
        }
    }

    /// The reason why no topic may store the message, if a user property asks for a feature.
    ///
    /// MQTT passes such a property on as data, so the topic would silently ignore it.
    static func unsupportedFeature(of properties: MessageProperties) -> MQTTError? {
        guard let property = properties.user.first(where: { features.contains($0.name) })
        else { return nil }
        return MQTTError(
            .implementationSpecific,
            "A topic stores this message, and does not support the user property"
                + " \(String(decoding: property.name, as: UTF8.self)) over MQTT. Remove it, or"
                + " publish with a NATS client."
        )
    }
}
