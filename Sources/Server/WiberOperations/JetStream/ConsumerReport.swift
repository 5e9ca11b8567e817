package import WiberBase
package import WiberConsumer
import WiberJSON
import WiberJetStream
import WiberNodeClient

/// A server's description of one consumer.
package struct ConsumerReport: Sendable {
    /// The server's JSON.
    package let json: String
    /// The topic's name.
    package let topic: String
    /// The settings and the state.
    package let info: ConsumerInfo
    /// The end of the pause; `nil` unless the consumer is paused.
    package let pausedUntil: Timestamp?
    /// A word for the state, such as `caught_up`; `nil` if the server is not Wiber.
    package let condition: String?
    /// Why the consumer is or is not delivering; `nil` if the server is not Wiber.
    package let explanation: String?

    /// Reads the response to `CONSUMER.INFO`, or an element of that to `CONSUMER.LIST`.
    ///
    /// - Throws: ``ClientError/unexpected(_:)``
    package init(_ bytes: [UInt8]) throws {
        json = String(decoding: bytes, as: UTF8.self)
        guard let object = JSONObject(bytes), let topic = object.text("stream_name"),
            let info = try? ConsumerInfo(json: bytes)
        else { throw ClientError.unexpected(json) }
        self.topic = topic
        self.info = info
        pausedUntil = object.flag("paused") == true ? info.configuration.pauseUntil : nil
        condition = object.text("wiber_condition")
        explanation = object.text("wiber_explanation")
    }
}
