import WiberBase
import WiberClientProtocols
import WiberFrontend
import WiberMQTT
import WiberShardContext

/// A publish or a will on its way to the subscribers and the topics, with its progress.
final class IncomingMessage {
    let publish: Publish
    /// The subject after the account's mappings; `nil` if there is nothing to deliver.
    var subject: [UInt8]?
    var headers = MessageHeaders()
    let number: UInt64
    /// Whether the copy for sessions has an ID too, so that it is never stored twice.
    var isUnique: Bool
    /// Whether the response topic also becomes the reply subject.
    var hasReplySubject = true
    var failure: MQTTError?

    var isRetainedStored = false
    /// Whether the core subscribers have had their chance.
    var isRouted = false
    var isQueued = false
    /// The topic that captures the subject, until it has the message.
    var capture: GroupID?

    private let session: UInt64

    init(
        _ publish: Publish,
        to subject: [UInt8]?,
        session: UInt64,
        number: UInt64,
        in space: MQTTSpace
    ) {
        self.publish = publish
        self.session = session
        self.number = number
        self.subject = subject.flatMap { space.context.routing.map($0, in: space.account) }
        isUnique = publish.qos == .exactlyOnce
        (headers.qos, headers.properties) = (publish.qos, publish.properties)
        headers.expiresAt = publish.properties.expiry.map {
            space.context.time + 1_000 * UInt64($0)
        }
        if publish.isRetained { headers.retainedSequence = 0 }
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
        publish.properties.user.first { $0.name.elementsEqual("Nats-Msg-Id".utf8) }.flatMap {
            (1...LineLimits.idLengthMax).contains($0.value.count) ? $0.value : nil
        }
    }

    /// Lends the message as NATS subscribers get it.
    func withCoreMessage<Value>(
        on subject: [UInt8],
        headers block: [UInt8],
        _ body: (NATSPublish) -> Value
    ) -> Value {
        let reply =
            hasReplySubject ? publish.properties.responseTopic.flatMap(TopicMapping.subject) : nil
        return subject.withUnsafeBytes { subject in
            block.withUnsafeBytes { headers in
                publish.payload.withUnsafeBytes { payload in
                    var message = NATSPublish(subject: subject, headers: headers, payload: payload)
                    guard let reply else { return body(message) }
                    return reply.withUnsafeBytes { reply in
                        message.reply = reply
                        return body(message)
                    }
                }
            }
        }
    }
}
