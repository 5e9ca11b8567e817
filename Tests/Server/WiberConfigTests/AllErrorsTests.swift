import Testing

@testable import WiberConfig

@Suite("One configuration error neither hides nor causes another")
struct AllErrorsTests {
    private let oneNode = "nodes: [{id: a, host: h, port: 1}]\n"

    /// Expects exactly one error for each fragment, in this order.
    private func expectErrors(_ yaml: String, _ fragments: [String]) {
        let error = #expect(throws: ConfigurationError.self) { try parse(yaml) }
        let texts: [String] = error?.problems.map { $0.text } ?? []
        #expect(texts.count == fragments.count, "\(texts)")
        for (text, fragment) in zip(texts, fragments) { #expect(text.contains(fragment)) }
    }

    @Test func `advertised addresses must be reachable and have no scheme`() {
        expectErrors(
            "nodes: [{id: a, host: h, port: 1, advertise: 0.0.0.0, http_advertise: 'http://h'}]",
            ["Invalid advertise '0.0.0.0'", "Invalid http_advertise 'http://h'"]
        )
    }

    @Test func `a topic without a valid name has its other fields checked`() {
        expectErrors(
            oneNode + """
                topics:
                  - { name: a b, replicas: 3, retention: { max_age: 5 } }
                  - { subjects: [a..b], rollup: maybe }
                """,
            [
                "Invalid topic name 'a b'", "Cannot place 3 replicas", "Invalid max_age",
                "has no `name`", "Invalid subject 'a..b'", "Invalid rollup",
            ]
        )
    }

    @Test func `overlaps are found for topics with an invalid or duplicate name`() {
        expectErrors(
            oneNode + """
                topics:
                  - { name: t }
                  - { name: a b, subjects: [t.x] }
                  - { name: u }
                  - { name: u, subjects: [t.y] }
                """,
            [
                "'t.x' of the topic at line 4", "Invalid topic name", "Duplicate topic 'u'",
                "'t.y' of topic u overlaps",
            ]
        )
    }

    @Test func `default subjects that do not apply cause no overlap`() {
        expectErrors(oneNode + "topics: [{name: t}, {name: t.x}]", ["Invalid topic name"])
        expectErrors(
            oneNode + "topics: [{name: t, subjects: 3}, {name: u, subjects: [t.x]}]",
            ["Invalid subjects"]
        )
    }

    @Test func `an incomplete node is checked for conflicts`() {
        expectErrors(
            """
            nodes:
              - { id: a, host: h, port: 1 }
              - { id: a, host: h }
              - { host: h, port: 1, tags: [a b] }
              - { id: d, port: 65000, http_port: 65000 }
            """,
            [
                "has no `port`", "Duplicate node ID 'a'", "has no `id`",
                "the port of a and the port of node 3", "Invalid tag", "has no `host`",
                "the port of d and the http_port of d", "default rpc_port",
            ]
        )
    }

    @Test func `an invalid port is not replaced by its default`() {
        expectErrors(
            "nodes: [{id: a, host: h, port: 1, rpc_port: x}, {id: b, host: h, port: 1001}]",
            ["Invalid rpc_port"]
        )
    }

    @Test func `every bad tag is reported`() {
        expectErrors(
            "nodes: [{id: a, host: h, port: 1, tags: [a b, ssd, c d, ssd]}]",
            ["Invalid tag", "Invalid tag", "Duplicate tag 'ssd'"]
        )
    }

    @Test func `the entries of a list that is too long are checked`() {
        let nodes = (1...15).map { "{id: n\($0), host: h\($0), port: 1}" }.joined(separator: ", ")
        expectErrors(
            "nodes: [\(nodes), {id: z, host: z, port: 0}]",
            ["`nodes` has 16 entries", "Invalid port"]
        )
        let subjects = (1...64).map { "s\($0)" }.joined(separator: ", ")
        expectErrors(
            oneNode + "topics: [{name: t, subjects: [\(subjects), a..b]}]",
            ["`subjects` has 65 entries", "Invalid subject 'a..b'"]
        )
    }

    @Test func `duplicate keys do not hide other errors`() {
        expectErrors(
            """
            cluster: one
            nodes:
              - { id: a, host: h, "port": 1, port: 2, listen: 'h:1' }
            cluster: two
            durability: never
            """,
            [
                "Duplicate key 'cluster'", "Duplicate key 'port'", "Invalid listen",
                "Invalid durability",
            ]
        )
    }

    @Test func `checks that depend on an invalid value are skipped`() {
        let topics = "topics: [{name: t, replicas: 3}]"
        expectErrors(topics, ["`nodes` is missing"])
        expectErrors("nodes: []\n" + topics, ["`nodes` has 0 entries"])
        expectErrors(oneNode + "lame_duck: {duration: 5s, grace: 1}", ["Invalid lame_duck.grace"])
        expectErrors(oneNode + "durability: intervall\nsync_interval: 1s", ["Invalid durability"])
    }
}
