import WiberBase
import WiberConsumer
import WiberJetStream

/// The facts that a message gives about its copies, for an erasure (decision 145).
struct CopyTrail {
    /// A deleted message cannot be read, so it may have had any history.
    static var ofDeletedMessage: CopyTrail {
        var trail = CopyTrail()
        trail.mayHaveEarlierForms = true
        trail.original = "the original, if the message was a dead letter"
        return trail
    }

    /// Whether the delay queue may have the message under other sequences, which are deleted.
    private(set) var mayHaveEarlierForms = false
    private var isWaiting = false
    /// The description of the message of which this one is a dead letter.
    private var original: String?

    /// Creates the trail of a message that is not a copy.
    init() {}

    init(_ body: MessageBody, isInDelayQueue: Bool) {
        isWaiting =
            isInDelayQueue && body.subject?.starts(with: DelayQueue.waitingPrefix.utf8) == true
        mayHaveEarlierForms =
            NATSHeaders.bytes(of: isWaiting ? .replaces : .delayID, in: body.headers) != nil
        guard let death = DeadLetterID.Death(body) else { return }
        let topic = ByteString(bytes: Array(death.sender.utf8.prefix { $0 != UInt8(ascii: ".") }))
        original = "the original, which is message \(death.sequence) of topic \(topic)"
    }

    /// Returns the warning for an erasure in a delay queue, which is empty for a waiting message.
    func warning(inQueue queue: TopicConfiguration, _ id: Sequence) -> String {
        guard !isWaiting else { return "" }
        let topic = queue.delayTarget ?? "TOPIC"
        return "Message \(id) was no longer waiting. If it was due, topic \(topic) has a copy with"
            + " the header `\(Header.delayID): \(id)`. Erase it with `wiber topic rmm \(topic)"
            + " SEQUENCE --erase`. If it was rescheduled, erase its new ID too."
    }

    /// Returns the warning that names the copies that an erasure does not reach; empty if none.
    func warning(
        in topic: TopicConfiguration,
        _ consumers: ConsumerState,
        _ mqttTopics: [ByteString]
    ) -> String {
        var places: [String] = []
        if let original, !topic.stream.inheritedSubjects.isEmpty { places.append(original) }
        let letters = Set(consumers.all.compactMap(\.definition.configuration.deadLetterTopic))
        if !letters.isEmpty {
            places.append("dead letters in \(Self.list(letters.sorted())), and redriven messages")
        }
        if topic.stream.allowsSchedules || topic.isJobQueue {
            places.append("a schedule and its runs")
        }
        if topic.kind == .mqtt, mqttTopics.contains(topic.name) {
            places.append("the message in each other topic that has stored its subject")
        } else if !mqttTopics.isEmpty, topic.kind == .plain || topic.isJobQueue {
            places.append("the copies of an MQTT publish in \(Self.list(mqttTopics))")
        }
        guard !places.isEmpty else { return "" }
        return
            "The erasure does not reach these possible copies: \(places.joined(separator: "; "))."
            + " Erase each with `wiber topic rmm TOPIC SEQUENCE --erase`."
    }

    /// Names the first few topics, because a reply has a limited size.
    private static func list(_ topics: [ByteString]) -> String {
        topics.prefix(2).map(\.text).joined(separator: " and ")
            + (topics.count > 2 ? " and \(topics.count - 2) more" : "")
    }
}
