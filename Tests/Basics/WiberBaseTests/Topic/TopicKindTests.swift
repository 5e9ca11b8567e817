import Testing
import WiberBase

@Suite("The kind of a topic")
struct TopicKindTests {
    @Test(arguments: [
        ("orders", "plain"), ("KV_a", "kv"), ("OBJ_a", "object"), ("$MQTT_msgs", "mqtt"),
        ("KV_", "plain"), ("KV_a$", "plain"), ("kv_a", "plain"), ("DELAYED_a", "plain"),
    ])
    func `the name decides, unless Wiber has created the topic`(name: String, kind: String) {
        #expect(TopicConfiguration(name: ByteString(name), replicas: 1).kind.rawValue == kind)
    }

    @Test func `a delay queue is known by its settings`() {
        let target = TopicConfiguration(name: "a", replicas: 1)
        #expect(DelayQueue.configuration(for: target).kind == .delayQueue)
    }

    @Test(arguments: [(TopicKind.keyValue, ["$KV.a.>"]), (.objects, ["$O.a.C.>", "$O.a.M.>"])])
    func `a bucket has the subjects that NATS clients use`(kind: TopicKind, subjects: [String]) {
        var topic = TopicConfiguration(name: kind.topic("a"), replicas: 1)
        kind.applyDefaults(to: &topic)
        #expect(topic.subjects.map(\.text) == subjects)
        #expect(TopicKind.bucket(of: topic.name)?.name == "a")
    }
}
