import Testing
import WiberShardContext

@testable import WiberConfig

@Suite("JetStream in a configuration")
struct JetStreamConfigurationTests {
    private static let nodes = "\nnodes: [{id: a, host: h, port: 1}, {id: b, host: i, port: 1}]\n"

    @Test func `the settings reach the node`() throws {
        let yaml = """
            jetstream: { enabled: false, domain: hub-1, default_replicas: 2 }
            consumer_memory: 8MiB
            """
        let node = try parse(yaml + Self.nodes).node("a")
        #expect(!node.jetStream.isEnabled)
        #expect(node.jetStream.domain == "hub-1")
        #expect(node.jetStream.defaultReplicas == 2)
        #expect(try parse(yaml + Self.nodes).memory.consumers == 8 << 20)
        #expect(try parse(Self.nodes).node("a").jetStream == JetStreamSettings())
    }

    @Test(arguments: [
        ("jetstream: true", "a mapping with the keys enabled"),
        ("jetstream: {domain: a.b}", "use 1 to 255 letters"),
        ("jetstream: {domain: '*'}", "use 1 to 255 letters"),
        ("jetstream: {domain: ACK}", "$JS.ACK are reserved"),
        ("jetstream: {default_replicas: 3}", "from 1 to 2"),
        ("topics: [{name: a, retention: {policy: workqueue}}]", "Invalid retention.policy"),
        (
            "topics: [{name: a, keep_from: 1, retention: {policy: interest}}]",
            "cannot have keep_from"
        ),
        ("consumer_memory: 1KiB", "at least 1MiB"),
    ])
    func `an invalid setting is reported with its position`(yaml: String, words: String) {
        let error = #expect(throws: ConfigurationError.self) { try parse(yaml + Self.nodes) }
        #expect(error?.problems.map(\.line) == [1])
        #expect(error?.description.contains(words) == true)
    }
}
