import Testing
import WiberBase
import WiberConsumer
import WiberJetStream

@Suite("The destinations of settings")
struct DestinationTests {
    /// The texts that never become the subject or the topic of a message that the node sends.
    private static let harmless: Set = [
        "topic.name", "topic.description", "topic.subjects", "topic.ownSubject",
        "topic.stream.inheritedSubjects", "topic.stream.copying.transform.source",
        "topic.stream.copying.transform.destination",
        "topic.stream.copying.republish.transform.source",
        "origin.filter", "origin.consumer.deliverSubject",
        "consumer.name", "consumer.description", "consumer.filterSubject",
        "consumer.filterSubjects",
        "consumer.sampleFrequency", "consumer.priority.groups", "consumer.push.group",
    ]

    /// Returns the paths and the values of all texts in a value.
    private func texts(in value: Any, at path: String) -> [(path: String, text: String)] {
        let kind = type(of: value)
        if kind == ByteString.self || kind == ByteString?.self || kind == [ByteString].self {
            return [(path, "\(value)")]
        }
        let mirror = Mirror(reflecting: value)
        guard mirror.displayStyle == .struct || mirror.displayStyle == .optional,
            kind != AccountName.self
        else { return [] }
        return mirror.children.flatMap {
            texts(in: $0.value, at: $0.label == "some" ? path : "\(path).\($0.label ?? "")")
        }
    }

    @Test
    func
        `every text of a topic or a consumer is declared as a destination, or is known to be none`()
    {
        var origin = TopicConfiguration.Origin(name: "to1")
        origin.remote = "to2"
        origin.importPrefix = "to8"
        origin.deliverPrefix = "to3"
        origin.consumer = .init(name: "to4")
        var topic = TopicConfiguration(name: "t", replicas: 1)
        topic.stream.copying.sources = [origin]
        topic.stream.copying.transform = .init()
        topic.stream.copying.republish = .init(.init(source: "t", destination: "to5"))
        var consumer = ConsumerConfiguration()
        consumer.push.subject = "to6"
        consumer.deadLetterTopic = "to7"
        let declared = (StreamConfiguration(topic).destinations + consumer.destinations).map {
            if case .api(let origin, _) = $0 { origin.fullName.text } else { "\($0)" }
        }.joined()
        #expect(declared.contains("to7"))
        let all =
            texts(in: topic, at: "topic") + texts(in: origin, at: "origin")
            + texts(in: consumer, at: "consumer")
        for (path, text) in all where !Self.harmless.contains(path) {
            #expect(
                text.hasPrefix("to") && declared.contains(text),
                "declare \(path) with FieldKind.sending(to:) and set it above, or list it as harmless"
            )
        }
    }
}
