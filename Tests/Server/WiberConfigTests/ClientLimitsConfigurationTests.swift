import Testing
import WiberNode
import WiberShardContext

@testable import WiberConfig

@Suite("Limits on clients in a configuration")
struct ClientLimitsConfigurationTests {
    private static let nodes = "\nnodes: [{id: a, host: h, port: 1}]\n"

    @Test func `the limits are read, and shown as the file could state them`() throws {
        let lines = [
            "client_memory: 1GiB", "max_payload: 1000", "max_connections: 100000",
            "max_pending: 8MiB", "ping_interval: 1500ms", "max_topics: 7",
        ]
        let limits = try parse(lines.joined(separator: "\n") + Self.nodes).limits
        #expect(limits.settings.map { "\($0.key): \($0.value)" } == lines)
        #expect(try parse(Self.nodes).limits == ClientLimits())
    }

    @Test(arguments: [
        ("client_memory: 1000", "at least 1MiB"), ("max_payload: 65MiB", "at most 64MiB"),
        ("max_payload: 0", "expected a size"), ("max_connections: 0", "from 1 to"),
        ("max_pending: 5", "at least 1KiB"), ("ping_interval: 5", "with a unit"),
        ("ping_interval: 1ms", "from 100ms to 24h"), ("max_topics: -1", "from 1 to"),
        ("max_topics: 1\ntopics: [{name: a}, {name: b}]", "`topics` lists 2"),
    ])
    func `an invalid limit is reported with its position`(yaml: String, words: String) {
        let error = #expect(throws: ConfigurationError.self) { try parse(yaml + Self.nodes) }
        #expect(error?.problems.map(\.line) == [1])
        #expect(error?.description.contains(words) == true)
    }

    @Test func `only settings that a reload cannot change are compared`() throws {
        let before = try parse("cluster: a" + Self.nodes).startupSettings
        let same = "max_topics: 5\ncluster: a\nnodes:\n  - {port: 1, id: a, host: h}\n"
        #expect(try parse(same).startupSettings == before)
        let moved = try parse("cluster: a\nnodes: [{id: a, host: h, port: 2}]").startupSettings
        #expect(moved["cluster"] == before["cluster"] && moved["nodes"] != before["nodes"])
    }
}
