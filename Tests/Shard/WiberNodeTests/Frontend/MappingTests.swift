import Testing
import WiberAuth
import WiberBase
import WiberNode
import WiberShardContext
import WiberSubject

@Suite("Subject mappings on a node")
struct MappingTests {
    private static let connect = #"CONNECT {"verbose":false,"headers":true,"no_responders":true}"#

    private func map(_ harness: NodeHarness, _ rules: (String, String, Int)...) throws {
        let mappings = try rules.map {
            try SubjectMapping($0, to: [SubjectMapping.Destination($1, weight: $2)])
        }
        for index in harness.machines.indices { harness.handle(index, .mappingsReloaded(mappings)) }
    }

    private func client(_ harness: NodeHarness, at index: Int = 0, _ lines: String) -> TestClient {
        let client = harness.connect(to: index)
        harness.say(client, Self.connect + "\r\n" + lines)
        return client
    }

    private func subjects(_ client: TestClient) -> [Substring] {
        client.deliveries.map { $0.split(separator: " ")[1] }
    }

    @Test func `the first rule applies once, also across nodes, until a reload`() throws {
        let harness = NodeHarness.stream(nodes: 3)
        try map(harness, ("a", "b", 100), ("b", "c", 100), ("*", "other", 100))
        let reader = client(harness, at: 1, "SUB * 1")
        let sender = client(harness, "PUB a 0\r\n\r\nPUB b 0\r\n\r\nPUB x 0\r\n")
        try map(harness)
        harness.say(sender, "PUB a 0\r\n")
        #expect(subjects(reader) == ["b", "c", "other", "a"])
    }

    @Test func `STATS finds the topic that stores a mapped subject`() throws {
        let harness = NodeHarness.stream()
        try map(harness, ("s.away", "elsewhere", 100), ("in.*", "s.$1", 100))
        let replies = harness.ask(
            node: 0,
            "STATS in.a MAPPED",
            "STATS s.a MAPPED",
            "STATS s.away MAPPED",
            "STATS in.a"
        )
        #expect(replies.map { $0.contains(#""name":"S""#) } == [true, true, false, false])
    }

    @Test func `a mapped publish does not join the run of a topic`() throws {
        let harness = NodeHarness.stream()
        try map(harness, ("s.away", "elsewhere", 100), ("in.*", "s.$1", 100))
        let lines = ["s.a", "s.away", "s.b", "in.c", "s.away"].map {
            "PUB \($0) 1\r\n\($0.suffix(1))"
        }
        let sender = client(harness, "SUB elsewhere 1\r\n" + lines.joined(separator: "\r\n"))
        #expect(subjects(sender) == ["elsewhere", "elsewhere"])
        #expect(harness.messages("S", 0).map(\.text) == ["a", "b", "c"])
    }

    @Test func `each message of a burst draws its destination, and a seed repeats the draws`()
        throws
    {
        let runs = try (0..<2).map { _ in
            let harness = NodeHarness.stream()
            try map(harness, ("a", "b", 30))
            let burst = String(repeating: "\r\nPUB a 0\r\n", count: 400)
            return subjects(client(harness, "SUB * 1" + burst))
        }
        #expect(runs[0] == runs[1] && runs[0].count == 400)
        #expect((80...160).contains(runs[0].count { $0 == "b" }))
        #expect(runs[0][200...].contains("a") && runs[0][200...].contains("b"))
    }

    @Test func `permissions apply to the new subject, in both protocols`() throws {
        let harness = NodeHarness.stream()
        try map(harness, ("in.open", "s.open", 100), ("in.secret", "s.secret", 100))
        harness.restrict(Permissions(publish: .allowing(["s.open", "in.secret"])))
        let bob = harness.logIn("bob")
        #expect(harness.say(bob, "PUB in.open 1\r\na") == "")
        let violation = #"-ERR 'Permissions Violation for Publish to "s.secret"'"#
        #expect(harness.say(bob, "PUB in.secret 1\r\nb") == violation)
        let replies = harness.ask(node: 0, "AUTH bob pw", "PUB in.open c", "PUB in.secret d")
        #expect(replies[1] == "OK 2" && replies[2].hasPrefix("ERR FORBIDDEN"))
        #expect(harness.messages("S", 0).map(\.text) == ["a", "c"])
    }

    @Test func `a dropped message is not stored, and its publisher is told`() throws {
        let harness = NodeHarness.stream()
        try map(harness, ("s.lost", "s.lost", 0))
        let sender = client(harness, "SUB > 1\r\nPUB s.lost reply 0\r\n")
        #expect(subjects(sender) == ["reply"] && sender.replies.contains("NATS/1.0 503"))
        #expect(harness.ask(node: 0, "PUB s.lost x")[0].hasPrefix("ERR NO_TOPIC"))
        #expect(harness.messages("S", 0).isEmpty)
    }

    @Test func `HTTP finds a topic only if it captures every result`() throws {
        let harness = NodeHarness.stream()
        try map(harness, ("in", "s.in", 100), ("half", "s.half", 50), ("s.out", "out", 100))
        let core = try #require(harness.machines[0].core)
        #expect(
            ["in", "half", "s.out", "s.a"].map { core.topicName(capturing: $0, in: .global) } == [
                "S", nil, nil, "S",
            ]
        )
    }
}
