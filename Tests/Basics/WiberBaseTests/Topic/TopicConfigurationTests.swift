import Testing
import WiberBase

@Suite("A topic's configuration")
struct TopicConfigurationTests {
    @Test func `a new topic has the documented defaults`() {
        let topic = TopicConfiguration(name: "notifications", replicas: 3)
        #expect(topic.subjects == ["notifications", "notifications.>"])
        #expect(topic.retention.isUnlimited)
        #expect(topic.dedupKey == .id)
        #expect(topic.dedupWindow == 120_000_000_000)
    }

    @Test(arguments: ["a", "A-Z_09", String(repeating: "x", count: 255)])
    func `a name of letters, digits, dash and underscore is plain`(name: String) {
        #expect(TopicConfiguration.isPlainName(Array(name.utf8)))
    }

    @Test(arguments: ["größe", "a:b", "$x", "\"%\""])
    func `other names that NATS allows are valid, and are filtered for a path`(name: String) {
        #expect(TopicConfiguration.isValidName(name.utf8))
        #expect(!TopicConfiguration.isPlainName(name.utf8))
        #expect(TopicConfiguration.isPlainName(TopicConfiguration.pathComponent(for: name).utf8))
    }

    @Test(arguments: [
        "", "a b", "a.b", "a*", ">", "a/b", "a\\b", "a\0", String(repeating: "x", count: 256),
    ])
    func `any other name is invalid`(name: String) {
        #expect(!TopicConfiguration.isValidName(name.utf8))
        #expect(!TopicConfiguration.isPlainName(name.utf8))
    }

    @Test func `a single limit makes retention limited`() {
        #expect(!TopicConfiguration.Retention(maxAge: 1).isUnlimited)
        #expect(!TopicConfiguration.Retention(maxBytes: 1).isUnlimited)
        #expect(!TopicConfiguration.Retention(maxMessages: 0).isUnlimited)
    }
}
