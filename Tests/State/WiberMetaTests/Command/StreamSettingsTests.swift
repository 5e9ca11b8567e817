import Testing
import WiberBase
import WiberMeta

@Suite("The JetStream settings of a topic")
struct StreamSettingsTests {
    private static var topic: TopicConfiguration {
        var topic = TopicConfiguration(name: "a:b", replicas: 1)
        var stream = TopicConfiguration.Stream()
        (stream.isMemory, stream.discardsNew, stream.discardsNewPerSubject) = (true, true, true)
        (stream.sendsNoAcks, stream.isSealed, stream.storesSubjects) = (true, true, true)
        (stream.deniesDelete, stream.deniesPurge) = (true, true)
        (stream.messageSizeMax, stream.firstSequence, stream.overhead) = (1, 2, 3)
        (stream.consumersMax, stream.consumerInactiveThreshold) = (4, 5)
        stream.consumerAckPendingMax = 6
        stream.metadata = ["k": "v", "": ""]
        topic.stream = stream
        return topic
    }

    @Test func `all settings survive encoding, and no prefix decodes`() throws {
        let bytes = MetaCommand.encode(Self.topic)
        #expect(try MetaCommand.decodeTopic(bytes) == Self.topic)
        for count in bytes.indices {
            #expect(throws: CodecError.self) { try MetaCommand.decodeTopic(Array(bytes[..<count])) }
        }
    }

    @Test func `an unknown setting is refused`() {
        var topic = TopicConfiguration(name: "a", replicas: 1)
        topic.stream.isSealed = true
        var bytes = MetaCommand.encode(topic)
        bytes[bytes.count - 5] = 63
        #expect(throws: CodecError.invalid(field: "setting", value: 63)) {
            try MetaCommand.decodeTopic(bytes)
        }
    }
}
