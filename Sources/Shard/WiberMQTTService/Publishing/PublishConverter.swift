import WiberBase
import WiberMQTT
import WiberSubject

/// Converts the topic names and the headers of publishes, and remembers the last of each.
///
/// The publishes of one read from a socket mostly share both.
final class PublishConverter {
    private var lastTopic: [UInt8] = []
    private var lastSubject: [UInt8]?
    private var lastHeaders = MessageHeaders()
    private var lastBlock: [UInt8] = MessageHeaders().block()

    /// Returns the subject of a topic name; `nil` if it has none that a publish can use.
    func subject(of topic: [UInt8]) -> [UInt8]? {
        guard topic != lastTopic else { return lastSubject }
        let subject: [UInt8]? = TopicMapping.subject(of: topic)
        lastTopic = topic
        lastSubject = subject?.withUnsafeBytes(Subject.isLiteral) == true ? subject : nil
        return lastSubject
    }

    func block(of headers: MessageHeaders) -> [UInt8] {
        if headers != lastHeaders { (lastHeaders, lastBlock) = (headers, headers.block()) }
        return lastBlock
    }
}
