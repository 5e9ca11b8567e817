import Testing
import WiberBase

@Suite("Subject transforms and republishing")
struct RepublishTests {
    @Test func `a transform applies before the limits and the conditions`() {
        let transform = #""subject_transform":{"src":"s.*.*","dest":"k.$2"}"#
        let harness = NodeHarness.stream(nodes: 3, transform + #","max_msgs_per_subject":1"#)
        for node in 0..<3 {
            let condition = "Nats-Expected-Last-Subject-Sequence: \(node)"
            let reply = harness.publish(harness.natsClient(node), "s.\(node).a", condition)
            #expect(reply.number(of: "seq") == UInt64(node + 1))
        }
        harness.store(letters: "b")
        #expect(harness.kept("S").map(\.subject) == ["k.a", "s.b"])
    }

    @Test(arguments: [false, true])
    func `committed messages are republished with their headers`(isHeadersOnly: Bool) {
        let setting = #""republish":{"src":"s.*","dest":"r.$1","headers_only":\#(isHeadersOnly)}"#
        let harness = NodeHarness.stream(
            nodes: 3,
            replicas: 3,
            setting + #","max_msgs_per_subject":1"#
        )
        let listener = harness.connect(to: ((harness.leader("S") ?? 0) + 1) % 3)
        harness.send(listener, Array("CONNECT {\"headers\":true}\r\nSUB r.* 1\r\n".utf8))
        harness.run(for: .milliseconds(100))
        let client = harness.natsClient(0)
        for subject in ["s.a", "s.b.c", "s.a"] { _ = harness.publish(client, subject, "A: b") }
        harness.run(for: .milliseconds(100))
        let lines = listener.replies.filter { !$0.isEmpty && !$0.hasPrefix("Nats-Time-Stamp: 2") }
        #expect(lines.count { $0.hasPrefix("HMSG r.a ") } == 2)
        let expected = [
            "NATS/1.0", "A: b", "Nats-Stream: S", "Nats-Subject: s.a", "Nats-Sequence: 3",
            "Nats-Last-Sequence: 1", isHeadersOnly ? "Nats-Msg-Size: 1" : "x",
        ]
        #expect(lines.suffix(7) == expected[...])
    }

    @Test func `streams capture republished messages, and a loop ends`() {
        let harness = NodeHarness.stream(#""republish":{"src":"s.>","dest":"t.>"}"#)
        harness.stream("T", #""subjects":["t.>"],"republish":{"src":"t.>","dest":"s.>"}"#)
        harness.store(letters: "a")
        harness.run(for: .seconds(1))
        #expect(harness.kept("S").count == 5 && harness.kept("T").count == 4)
    }

    @Test(
        arguments: [
            ("Nats-Stream-Source: S 1", 10_227), ("Nats-Batch-Id: 1", 10_174),
            ("Nats-Incr: +1", 10_168),
            ("Nats-Schedule: @hourly", 10_188),
        ] as [(String, UInt64)]
    )
    func `a publish with a header that it may not have is refused`(header: String, code: UInt64) {
        let harness = NodeHarness.stream()
        #expect(
            harness.publish(harness.natsClient(0), "s.a", header).number(of: "err_code") == code
        )
        #expect(harness.kept("S").isEmpty)
    }
}
