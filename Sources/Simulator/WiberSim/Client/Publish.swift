import WiberBase
import WiberTopic

/// A client's publish and its outcome.
final class Publish {
    /// The reply that the client has received.
    enum Outcome: Equatable {
        /// No definite reply so far.
        ///
        /// The message may be stored once, or not at all.
        case unknown
        case stored(UInt64)
        /// The message must never be stored.
        case refused
    }

    let topic: String
    let text: String
    let bytes: [UInt8]
    /// The message ID, which makes a retry safe.
    let id: String?
    /// The topic's highest sequence that had been acknowledged to any client when this was sent.
    var acknowledgedBefore: UInt64 = 0
    var outcome = Outcome.unknown
    /// When it was sent, in nanoseconds of true time.
    ///
    /// Set only for topics that are deleted when idle.
    var sentAt: UInt64 = 0
    /// The connection of the latest attempt.
    ///
    /// `order` numbers the attempts of all clients.
    var connection = ""
    var order = 0

    /// The subject, if it is not the topic's name.
    let subject: String?
    /// The conditions and the rollup header.
    ///
    /// Only NATS clients set them.
    var conditions = PublishConditions()

    /// The value of `Wiber-Priority`, which only NATS clients set.
    var priority: String?

    /// When the client created it, in nanoseconds of true time.
    var createdAt: UInt64 = 0
    /// The producer's time, in nanoseconds since 1970.
    var eventTime: UInt64?
    /// The values of `Wiber-After` and `Wiber-Lamport`.
    ///
    /// Only NATS clients set them.
    var after: LogicalTime?
    /// The highest clocks of the messages that its node had seen; `nil` until it is sent.
    var past: LogicalTime?

    init(topic: String, text: String, id: String?, subject: String? = nil) {
        self.topic = topic
        self.subject = subject
        self.text = text
        bytes = Array(text.utf8)
        self.id = id
    }

    /// Whether the topic recognizes a retry as a duplicate.
    var isRepeatable: Bool { id != nil || topic == "same" }

    var line: String {
        if let eventTime { return "PUBAT \(topic) \(eventTime) \(text)\r\n" }
        guard let id else { return "PUB \(subject ?? topic) \(text)\r\n" }
        return "PUBID \(topic) \(id) \(text)\r\n"
    }
}
