import Foundation
import Testing

@testable import WiberConfig

@Suite("Errors in a configuration")
struct ConfigurationErrorTests {
    /// The error lines for an invalid file.
    private func errorLines(_ yaml: String) -> [String] {
        do {
            _ = try parse(yaml)
            return []
        } catch {
            return error.description.split(separator: "\n").map(String.init)
        }
    }

    @Test func `all errors are listed in file order, with their positions`() {
        let lines = errorLines(
            """
            clusterr: demo
            nodes:
              - { id: n1, host: 127.0.0.1, port: 70000 }
              - { id: n2, host: 127.0.0.1 }
              - { id: n1, host: 127.0.0.1, port: 9103, prot: 1 }
            durability: interval
            topics:
              - name: a b
              - name: good
                retention: { max_age: 5 }
            """
        )
        #expect(
            lines == [
                "c.yaml:1:1: Unknown key 'clusterr' in the configuration. Did you mean 'cluster'?",
                "c.yaml:3:38: Invalid port: expected a whole number from 1 to 65535.",
                "c.yaml:4:5: The node has no `port`. Example: { id: n1, host: 127.0.0.1,"
                    + " port: 9101 }",
                "c.yaml:5:5: Duplicate node ID 'n1'. Each node needs its own ID.",
                "c.yaml:5:44: Unknown key 'prot' in a node. Did you mean 'port'?",
                "c.yaml:6:13: `durability: interval` is not supported in this version. Use fsync.",
                "c.yaml:8:11: Invalid topic name 'a b': use 1 to 255 bytes without spaces, dots,"
                    + " slashes, `*` or `>`.",
                "c.yaml:10:27: Invalid max_age: expected a duration with a unit, such as"
                    + " 100ms, 2m or 24h.",
            ]
        )
    }

    @Test(arguments: [
        (
            "nodes: [{id: a, host: h, port: 1}, {id: a, host: i, port: 1}]",
            "Duplicate node ID 'a'"
        ),
        (
            "nodes: [{id: a, host: h, port: 1}, {id: b, host: h, port: 1}]",
            "Port 1 is both the port of a"
        ),
        ("nodes: [{id: a, host: h, port: 1, tags: [a b]}]", "Invalid tag: use 1 to 63"),
        ("nodes: [{id: a, host: h, port: 1, tags: [z:a, z:b]}]", "Duplicate tag 'z'"),
        ("nodes: [{id: a, host: h, port: 1, tags: ssd}]", "Invalid tags: expected a list"),
        (
            "ttl_memory: 1KiB\nnodes: [{id: a, host: h, port: 1}]",
            "`ttl_memory` must be at least 1MiB"
        ),
        (
            "io_threads: many\nnodes: [{id: a, host: h, port: 1}]",
            "`io_threads` must be auto, or a number from 0 to 64"
        ),
        (
            "disk_quota: 1MiB\nnodes: [{id: a, host: h, port: 1}]",
            "`disk_quota` must be at least 512MiB"
        ),
        (
            "nodes: [{id: a, host: h, port: 1}]\ntopics: [{name: t, placement: {spread: 'a:b'}}]",
            "Invalid tag key 'a:b'"
        ),
        (
            "nodes: [{id: a, host: h, port: 1}]\ntopics: [{name: t, quota: {bytes: 0}}]",
            "Invalid quota.bytes: expected a size"
        ),
        (
            "nodes: [{id: a, host: h, port: 9000}, {id: b, host: h, port: 10000}]",
            "Port 10000 is both the rpc_port of a and the port of b"
        ),
        (
            "nodes: [{id: a, host: localhost, port: 9}, {id: b, host: 127.0.0.1, port: 9}]",
            "Port 9 is both the port of a and the port of b"
        ),
        ("nodes: [{id: a, host: h, port: 9, http_port: 9}]", "http_port of a"),
        ("nodes: [{id: a, host: h, port: 65000}]", "default rpc_port (port + 1000 = 66000)"),
        ("nodes: [{id: a, host: 0.0.0.0, port: 1}]", "cannot connect to 0.0.0.0"),
        ("nodes: [{id: a, host: 'http://h', port: 1}]", "expected a host name"),
        ("nodes: [{id: a, host: 'h:12', port: 1}]", "expected a host name"),
        ("nodes: [{id: a/b, host: h, port: 1}]", "Invalid node ID: use 1 to 63"),
        ("nodes: []", "`nodes` has 0 entries"),
        ("nodes:", "`nodes` has 0 entries"),
        ("nodes: 3", "Invalid nodes: expected a list"),
        ("nodes: [3]", "Expected a node to be a mapping"),
        ("cluster: x", "`nodes` is missing"),
        ("[1, 2]", "Expected the configuration to be a mapping"),
        ("", "The file is empty"),
        ("nodes: [", "Invalid YAML"),
        ("nodes: \"", "Invalid YAML"),
        ("nodes: [{id: a, id: b, host: h, port: 1}]", "Duplicate key 'id'. Keep only one."),
        ("nodes: *nowhere", "Invalid YAML"),
    ])
    func `errors in the list of nodes are reported`(yaml: String, text: String) {
        let lines = errorLines(yaml)
        #expect(lines.contains { $0.contains(text) }, "\(lines)")
        #expect(lines.allSatisfy { $0.hasPrefix("c.yaml:") }, "\(lines)")
    }

    @Test(arguments: [
        ("durability: fsinc", "Invalid durability 'fsinc'. Did you mean 'fsync'?"),
        ("sync_interval: 100ms", "`sync_interval` requires `durability: interval`"),
        ("auto_create_topics: maybe", "Invalid auto_create_topics: expected true or false"),
        ("clock: { policy: protec }", "Did you mean 'protect'?"),
        ("clock: { assumed_error: -1ms }", "Invalid clock.assumed_error: expected a duration"),
        ("clock: { assumed_error: 1m }", "`clock.assumed_error` must be from 1us to 10s"),
        ("clock: { assumed_error: 5ns }", "`clock.assumed_error` must be from 1us to 10s"),
        ("lame_duck: { duration: 5s }", "`lame_duck.grace` must not be longer than"),
        ("lame_duck: { duration: 48h }", "`lame_duck.duration` must be at most 24h"),
        ("lame_duck: { durations: 5s }", "Did you mean 'duration'?"),
        ("cluster: \"a\\nb\"", "Invalid cluster: expected one line"),
        ("topics: [{ name: t }, { name: t }]", "Duplicate topic 't'"),
        ("topics: [{ replicas: 1 }]", "The topic has no `name`"),
        (
            "topics: [{ name: t, replicas: 2 }]",
            "Cannot place 2 replicas: the configuration has only 1 node."
        ),
        ("topics: [{ name: t, replicas: .nan }]", "Invalid replicas: expected a whole number"),
        (
            "topics: [{ name: t, retention: { max_bytes: -5 } }]",
            "Invalid max_bytes: expected a size"
        ),
        (
            "topics: [{ name: t, retention: { max_messages: 1e3 } }]",
            "max_messages: expected a whole"
        ),
        ("topics: [{ name: t, retention: { max_agee: 1h } }]", "Did you mean 'max_age'?"),
        ("topics: [{ name: t, dedup: { by: contents } }]", "Did you mean 'content'?"),
        (
            "topics: [{ name: t, subjects: [\(Array(repeating: "a", count: 65).joined(separator: ","))] }]",
            "`subjects` has 65 entries"
        ),
        ("topics: [{ name: t, subjects: }]", "`subjects` has no value"),
        ("topics: [{ name: t, subjects: ['a..b'] }]", "Invalid subject 'a..b'"),
        ("topics: [{ name: t, subjects: ['>.a'] }]", "Invalid subject '>.a'"),
        (
            "topics: [{ name: t, subjects: ['a.*.c'] }, { name: u, subjects: ['a.b.*'] }]",
            "Subject 'a.b.*' of topic u overlaps 'a.*.c' of topic t"
        ),
    ])
    func `errors in other settings are reported`(yaml: String, text: String) {
        let lines = errorLines("nodes: [{id: a, host: h, port: 1}]\n" + yaml)
        #expect(lines.count == 1, "\(lines)")
        #expect(lines.contains { $0.hasPrefix("c.yaml:2:") && $0.contains(text) }, "\(lines)")
    }

    @Test func `control characters of the file do not reach the terminal`() {
        let lines = errorLines("\"a\\e[31m\\r\": 1\nnodes: [{id: a, host: h, port: 1}]")
        #expect(lines.count == 1)
        #expect(lines.allSatisfy { $0.utf8.allSatisfy { $0 >= 32 } })
    }

    @Test func `the number of errors shown is limited, and the rest are counted`() {
        let keys = (0..<5_000).map { "key\($0): 1" }.joined(separator: "\n")
        let lines = errorLines("nodes: [{id: a, host: h, port: 1}]\n" + keys)
        #expect(lines.count == ConfigurationReader.errorsMax + 1)
        #expect(lines.last?.contains("4000 more not shown") == true)
    }

    @Test func `a missing file is reported`() {
        let error = #expect(throws: ConfigurationError.self) {
            try ClusterConfiguration.read("/nowhere/c.yaml")
        }
        #expect(error?.description.contains("/nowhere/c.yaml:0:0: The file does not exist") == true)
        #expect(throws: ConfigurationError.self) { try ClusterConfiguration.read("/tmp") }
    }
}
