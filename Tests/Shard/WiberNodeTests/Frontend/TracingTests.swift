import Testing
import WiberAuth
import WiberBase
import WiberNode
import WiberShardContext
import WiberSubject

@Suite("Message tracing")
struct TracingTests {
    private let harness = NodeHarness.stream(nodes: 3)

    private func client(_ nodeIndex: Int, _ lines: String, options: String = "") -> TestClient {
        let client = harness.connect(to: nodeIndex)
        harness.say(
            client,
            #"CONNECT {"verbose":false,"headers":true\#(options)}"# + "\r\n" + lines
        )
        return client
    }

    /// Publishes a traced message, and returns the lines that the client then receives.
    private func trace(
        _ client: TestClient,
        _ subject: String,
        isDry: Bool = true,
        more: String = ""
    ) -> [String] {
        let block =
            "NATS/1.0\r\nNats-Trace-Dest: traces\r\nNats-Trace-Only: \(isDry)\r\n\(more)\r\n"
        let head = "HPUB \(subject) \(block.utf8.count) \(block.utf8.count)\r\n"
        let lines = harness.say(client, head + block).split(separator: "\n")
        return lines.filter { $0.hasPrefix("{") || $0.hasPrefix("-ERR") }.map { String($0) }
    }

    @Test(arguments: [true, false])
    func `each node reports its subscribers, and hops link the events`(isDry: Bool) throws {
        let receivers = [
            client(0, "SUB a.live 1\r\nUNSUB 1 1", options: #","name":"near""#),
            client(1, "SUB a.* 1\r\nUNSUB 1 1"), client(2, "SUB a.live pool 1"),
        ]
        let events = trace(
            client(0, "SUB traces 1"),
            "a.live",
            isDry: isDry,
            more: "Nats-Trace-Hop: 9\r\n"
        )
        try #require(events.count == 3)
        #expect(
            events[0].contains(#""hops":2"#) && events[0].contains(#""name":"near","sub":"a.live""#)
        )
        for (hop, subscription) in [(1, #""sub":"a.*""#), (2, #""sub":"a.live","queue":"pool""#)] {
            #expect(events[0].contains(#""hop":"\#(hop)""#))
            let event = try #require(events.first { $0.contains(subscription) })
            #expect(
                event.contains(#""Nats-Trace-Hop":["\#(hop)"]"#) && event.contains(#""kind":1"#)
            )
        }
        #expect(!events.joined().contains(#"["9"]"#))
        #expect(receivers.allSatisfy { $0.deliveries.count == (isDry ? 0 : 1) })
    }

    @Test func `a trace shows the mapping and the topic, which stores no destination`() throws {
        let mapping = try SubjectMapping(
            "old",
            to: [SubjectMapping.Destination("s.a", weight: 100)]
        )
        harness.handle(0, .mappingsReloaded([mapping]))
        let sender = client(0, "SUB traces 1")
        for isDry in [true, false] {
            let event = trace(sender, "old", isDry: isDry).joined()
            #expect(event.contains(#""subj":"old""#) && event.contains(#""to":"s.a""#))
            #expect(event.contains(#""stream":"S","subject":"s.a""#))
            #expect(harness.kept("S").count == (isDry ? 0 : 1))
        }
        #expect(harness.kept("S").allSatisfy { $0.headers.contains("Dest: trace disabled") })
    }

    @Test func `a message that only traces performs no JetStream request`() {
        #expect(trace(client(0, "SUB traces 1"), "$JS.API.STREAM.DELETE.S").count == 1)
        #expect(harness.streams("INFO.S").contains("config"))
    }

    @Test func `an event says why a subscriber does not get the message`() {
        let sender = client(0, "SUB live 1", options: #","echo":false"#)
        harness.say(sender, "SUB traces 2")
        #expect(trace(sender, "live").joined().contains("Not delivered because of no echo"))
    }

    @Test func `the publisher needs the permission for the destination`() {
        harness.restrict(Permissions(publish: .allowing(["live"])))
        let (root, bob) = (harness.logIn("root"), harness.logIn("bob"))
        harness.say(root, "SUB traces 1\r\nSUB live 2")
        #expect(trace(bob, "live", isDry: false).joined().contains(#"Publish to "traces""#))
        #expect(root.deliveries.isEmpty)
    }

    @Test func `a denied publish is reported, and reveals no subscriber`() {
        harness.restrict(Permissions(publish: .allowing(["traces"])))
        let (root, bob) = (harness.logIn("root"), harness.logIn("bob"))
        harness.say(root, "SUB live 1")
        harness.say(bob, "SUB traces 1")
        let event = trace(bob, "live").joined()
        #expect(event.contains(#""error":"Permissions Violation for Publish to \"live\"""#))
        #expect(!event.contains(#""type":"eg""#))
    }

    @Test func `an event is bounded, and still names every node`() throws {
        let subject = String(repeating: "x", count: 1_000)
        _ = client(0, (1...400).map { "SUB \(subject) \($0)" }.joined(separator: "\r\n"))
        _ = client(1, "SUB \(subject) 1")
        let padding = "Pad: \(String(repeating: "x", count: 60_000))\r\n"
        let events = trace(client(0, "SUB traces 1"), subject, more: padding)
        try #require(events.count == 2)
        #expect(events.allSatisfy { $0.utf8.count < 270 << 10 })
        #expect(events.contains { $0.contains("are not listed") && $0.contains(#""hop":"1""#) })
    }
}
