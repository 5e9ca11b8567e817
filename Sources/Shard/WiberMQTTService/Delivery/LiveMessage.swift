import WiberBase
import WiberMQTT

/// A core message as MQTT subscribers get it, which is converted once for all of them.
final class LiveMessage {
    /// `nil` if MQTT cannot name the subject.
    let topic: [UInt8]?
    /// The headers without any properties.
    let headers: MessageHeaders

    private var encodedProperties: [UInt8]?

    private init(_ message: NATSPublish) {
        topic = TopicMapping.topic(of: message.subject)
        var headers = MessageHeaders(message.headers, wantsProperties: false)
        headers.qos = .atMostOnce
        self.headers = headers
    }

    /// Returns the conversion that an earlier subscriber has left in `cache`, or else a new one.
    static func of(_ message: NATSPublish, cache: inout AnyObject?) -> LiveMessage {
        let live = cache as? LiveMessage ?? LiveMessage(message)
        cache = live
        return live
    }

    /// Returns the encoded properties of the same message, for a subscriber with version 5.
    func properties(of message: NATSPublish) -> [UInt8] {
        if let encodedProperties { return encodedProperties }
        var properties = MessageHeaders(message.headers, wantsProperties: true).properties
        properties.responseTopic =
            properties.responseTopic ?? message.reply.flatMap(TopicMapping.topic)
        let encoded = PacketWriter.encode(properties)
        encodedProperties = encoded
        return encoded
    }
}
