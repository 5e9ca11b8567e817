import Testing
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberShardContext

@Suite("Pausing and limiting one key on a cluster")
struct KeyRequestTests {
    private static let keyed = #""metadata":{"wiber.key":"subject:2"}"#
    private static let key = #"{"key":"a"}"#

    @Test func `a pause survives a reset and a failover`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        harness.addConsumer(more: Self.keyed)
        harness.store(letters: "aab")
        let old = try #require(harness.leader("S"))
        let other = (old + 1) % 3
        let reply = harness.consumerAPI("KEY.PAUSE.S.C", Self.key, at: other)
        #expect(reply.contains(#""paused":true"#))
        #expect(harness.consumerAPI("RESET.S.C").contains("reset_seq"))
        harness.kill(old)
        #expect(harness.run { harness.leader("S").map { $0 != old } == true })
        harness.run(for: .seconds(1))
        let worker = Worker(harness, on: other)
        worker.pull("9")
        harness.run(for: .seconds(1))
        #expect(worker.sequences == [3])
        #expect(harness.consumerAPI("KEY.INFO.S.C", Self.key, at: other).number(of: "waiting") == 2)
        harness.consumerAPI("KEY.RESUME.S.C", Self.key, at: other)
        #expect(worker.waitForMessages(2))
    }

    @Test func `invalid requests are refused with a reason`() {
        let harness = NodeHarness.stream()
        harness.addConsumer(more: Self.keyed)
        let cases = [
            ("PAUSE", #"{"key":""}"#, "1 to 255 bytes"),
            ("PAUSE", #"{"key":"a","rate":"1/s"}"#, "Only CONSUMER.KEY.LIMIT"),
            ("LIMIT", Self.key, "Give the key a rate"),
            ("LIMIT", #"{"key":"a","rate":"0/s"}"#, "Invalid rate"),
            ("LIMIT", #"{"key":"a","in_flight":"2"}"#, "The keys are ordered"),
            ("LIMIT", #"{"key":"a","weight":"0"}"#, "Invalid weight"),
            ("LIMIT", #"{"key":"a","weight":"101"}"#, "Invalid weight"),
            ("RESUME", #"{"key":"a","weight":"3"}"#, "Only CONSUMER.KEY.LIMIT"),
            ("INFO", Self.key, #""own_limits":false"#),
        ]
        for (verb, payload, text) in cases {
            #expect(harness.consumerAPI("KEY.\(verb).S.C", payload).contains(text))
        }
    }

    @Test func `a queue also counts a key's delayed jobs`() {
        let harness = NodeHarness.queue(["key": "subject:2"])
        let client = harness.natsClient(0)
        _ = harness.publish(client, "mail.a.x", "Wiber-Delay: 1h")
        _ = harness.publish(client, "mail.b.x", "Wiber-Delay: 1h")
        _ = harness.publish(client, "mail.a.x", "Nats-Msg-Id: 1")
        let reply = harness.consumerAPI("KEY.INFO.mail.workers", Self.key)
        #expect(reply.number(of: "delayed") == 1)
        #expect(reply.number(of: "waiting") == 1)
    }
}
