import Testing
import WiberBase

@Suite("Publishing to a stream")
struct StreamPublishTests {
    private static func error(_ status: Int, _ code: Int, _ text: String) -> String {
        #"{"error":{"code":\#(status),"err_code":\#(code),"description":"\#(text)"},"stream":"S","seq":0}"#
    }

    @Test func `refusals have nats-server's codes and texts on every node`() {
        let harness = NodeHarness.stream(
            nodes: 3,
            replicas: 3,
            #""max_msg_size":60,"allow_rollup_hdrs":true"#
        )
        #expect(
            harness.publish(harness.natsClient(0), "s.a", "Nats-Msg-Id: one").contains(#""seq":1"#)
        )
        let cases = [
            ("Nats-Expected-Stream: T", Self.error(400, 10_060, "expected stream does not match")),
            ("Nats-Expected-Last-Msg-Id: two", Self.error(400, 10_070, "wrong last msg ID: one")),
            ("Nats-TTL: 5", Self.error(400, 10_166, "per-message TTL is disabled")),
            ("Nats-Rollup: x", Self.error(500, 10_111, #"rollup value invalid: \"x\""#)),
            (
                "A: " + String(repeating: "x", count: 43),
                Self.error(400, 10_054, "message size exceeds maximum allowed")
            ),
        ]
        for node in 0..<3 {
            let client = harness.natsClient(node)
            for (header, expected) in cases {
                #expect(harness.publish(client, "s.a", header) == expected)
            }
        }
        let largest = "A: " + String(repeating: "x", count: 42)
        #expect(harness.publish(harness.natsClient(0), "s.a", largest).contains(#""seq":2"#))
    }

    @Test(arguments: [
        (#""max_msgs":2"#, "messages"), (#""max_bytes":149"#, "bytes"),
        (#""max_msgs_per_subject":2,"discard_new_per_subject":true"#, "messages per subject"),
    ])
    func `discard new refuses the message over the limit`(limit: String, unit: String) {
        let harness = NodeHarness.stream(#""discard":"new","# + limit)
        let client = harness.natsClient(0)
        // Each message counts 30 bytes, 3 for its subject, 16 for its headers and 1 for its payload.
        for sequence: UInt64 in [1, 2] {
            #expect(harness.publish(client, "s.a").number(of: "seq") == sequence)
        }
        #expect(
            harness.publish(client, "s.a") == Self.error(503, 10_077, "maximum \(unit) exceeded")
        )
        #expect(harness.streams("PURGE.S", #"{"keep":1}"#).number(of: "purged") == 1)
        #expect(harness.publish(client, "s.a").number(of: "seq") == 3)
    }

    @Test func `max_bytes counts the overhead of each message`() {
        let harness = NodeHarness.stream(#""max_bytes":68"#)
        harness.store(letters: "abcd")
        #expect(harness.streams("INFO.S").contains(#""messages":2,"bytes":68,"first_seq":3"#))
    }

    @Test func `a stream with no_ack stores a message without a reply`() {
        let harness = NodeHarness.stream(#""no_ack":true"#)
        let client = harness.natsClient(0)
        harness.begin(client, "s.a", [])
        #expect(harness.run { harness.streams("INFO.S").number(of: "messages") == 1 })
        harness.run(for: .milliseconds(200))
        #expect(client.messages.isEmpty)
    }

    @Test(arguments: 0..<2)
    func `a publish waits for the subject index that it needs`(node: Int) {
        let harness = NodeHarness.stream(nodes: 2)
        harness.store(letters: "ab")
        harness.fill("S", rounds: 20)
        let reply = harness.publish(
            harness.natsClient(node),
            "s.b",
            "Nats-Expected-Last-Subject-Sequence: 2"
        )
        #expect(!reply.contains("error"), "\(reply)")
    }
}
