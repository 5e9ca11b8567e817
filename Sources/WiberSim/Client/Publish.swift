import WiberBase
import WiberTopic

/// A message that a client wants stored, and what became of it.
final class Publish {
    /// What its client was told.
    enum Outcome: Equatable {
        /// Nothing, so far or for ever: it may be stored once, or not.
        case unknown
        case stored(UInt64)
        /// It must not be stored, now or ever.
        case refused
    }

    let topic: String
    let text: String
    let bytes: [UInt8]
    /// Under which it may be sent again.
    let id: String?
    /// The highest sequence of the topic that anybody had been told when it was sent.
    var acknowledgedBefore: UInt64 = 0
    var outcome = Outcome.unknown
    /// When it was sent, in nanoseconds of true time; for topics that end without use.
    var sentAt: UInt64 = 0
    /// The connection on which it was sent last, and its place among everything that was sent.
    var connection = ""
    var order = 0

    /// The subject, if it is not the topic's name.
    let subject: String?
    /// On what it depends, and what it takes along; for clients that speak NATS.
    var conditions = PublishConditions()

    /// When its client made it, in nanoseconds of true time.
    var createdAt: UInt64 = 0
    /// The producer's time, in nanoseconds since 1970.
    var eventTime: UInt64?
    /// The values of `Wiber-After` and `Wiber-Lamport`; for clients that speak NATS.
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

    /// Whether a repeat is recognised as one.
    var isRepeatable: Bool { id != nil || topic == "same" }

    var line: String {
        if let eventTime { return "PUBAT \(topic) \(eventTime) \(text)\r\n" }
        guard let id else { return "PUB \(subject ?? topic) \(text)\r\n" }
        return "PUBID \(topic) \(id) \(text)\r\n"
    }
}
