import Testing
import WiberBase

/// Sends what a source on nats-server sends.
private struct Source {
    let worker: Worker
    private var harness: NodeHarness { worker.harness }

    init(_ harness: NodeHarness) { worker = Worker(harness, on: harness.anyNode) }

    /// Requests a consumer that delivers to `target`, and returns the headers and the response.
    func create(
        _ target: String,
        from start: UInt64 = 0,
        flags: String = #""direct":true,"sourcing":true"#,
        identity: String = ""
    ) -> String {
        let policy =
            start == 0 ? #""all""# : #""by_start_sequence","opt_start_seq":\#(start)"#
        let config = """
            "name":"JS_SRC_x","deliver_subject":"\(target)","deliver_policy":\(policy),\
            "ack_policy":"none","ack_wait":79200000000000,"max_deliver":1,"flow_control":true,\
            "idle_heartbeat":1000000000,"inactive_threshold":10000000000,\(flags)
            """
        let level = identity.isEmpty ? "4" : "5\r\nNats-Stream-Identity: \(identity)"
        return send(
            "$JS.API.CONSUMER.CREATE.S \(worker.inbox)",
            "Nats-Required-Api-Level: \(level)",
            #"{"stream_name":"S","config":{\#(config)}}"#
        )
    }

    func subscribe(_ target: String) { harness.say(worker.client, "SUB \(target) \(target)") }

    /// The subjects of the flow control requests so far.
    var flowRequests: [Substring] {
        worker.client.deliveries.flatMap { $0.split(separator: " ") }.filter {
            $0.hasPrefix("$JS.FC.")
        }
    }

    /// Waits for the flow control request with this position, and reports a sequence as stored.
    func confirm(_ index: Int, stored: UInt64) throws {
        try #require(harness.run { flowRequests.count > index })
        _ = send(String(flowRequests[index]), "Nats-Last-Stream: \(stored)", "")
    }

    private func send(_ subjects: String, _ headers: String, _ payload: String) -> String {
        let block = "NATS/1.0\r\n\(headers)\r\n\r\n"
        let sizes = "\(block.utf8.count) \(block.utf8.count + payload.utf8.count)"
        return harness.say(worker.client, "HPUB \(subjects) \(sizes)\r\n\(block)\(payload)")
    }
}

@Suite("Mirrors and sources on nats-server, with a Wiber origin")
struct SourcingTests {
    @Test func `each request gets a new consumer, which waits for its subscriber`() {
        let harness = NodeHarness.stream(#""consumer_limits":{"inactive_threshold":5000000000}"#)
        harness.store(letters: "abcd")
        let source = Source(harness)
        #expect(source.create("one").contains(#""name":"JS_SRC_x-"#))
        #expect(source.create("two", from: 3).contains(#""consumer_seq":0,"stream_seq":2"#))
        #expect(harness.shows("S", #""consumer_count":2"#))
        source.subscribe("two")
        #expect(source.worker.waitForMessages(2) && source.worker.sequences == [3, 4])
        #expect(harness.shows("S", #""consumer_count":1"#))
    }

    @Test func `a source learns that its origin was created again`() throws {
        let harness = NodeHarness.stream()
        let source = Source(harness)
        let header = try #require(source.create("one").firstMatch(of: /Identity: (\w+)/))
        let identity = String(header.1)
        #expect(source.create("two", from: 1, identity: identity).contains(header.0))
        _ = harness.streams("DELETE.S")
        harness.stream("S", #""subjects":["s.>"]"#)
        #expect(source.create("three", from: 1, identity: identity).contains("10225"))
        let fresh = source.create("four")
        #expect(fresh.contains("Nats-Stream-Identity") && !fresh.contains(identity))
    }

    @Test(arguments: ["workqueue", "interest"])
    func `a message stays until a flow control reply reports it as stored`(retention: String) throws
    {
        let harness = NodeHarness.stream(#""retention":"\#(retention)""#)
        let source = Source(harness)
        #expect(source.create("one").contains(#""ack_policy":"flow_control""#))
        source.subscribe("one")
        harness.store(letters: "abcd")
        try source.confirm(0, stored: 2)
        #expect(source.worker.sequences == [1, 2, 3, 4] && harness.reaches("S", 2))

        // The link was lost with the last two messages, so the source asks again.
        #expect(source.create("two", from: 3).contains(#""consumer_seq":0,"stream_seq":2"#))
        harness.store(letters: "e")
        #expect(harness.shows("S", #""consumer_count":1"#) && harness.reaches("S", 3))
        let asked = source.flowRequests.count
        source.subscribe("two")
        try source.confirm(asked, stored: .max)
        #expect(source.worker.sequences == [1, 2, 3, 4, 3, 4, 5] && harness.reaches("S", 0))
    }

    @Test func `flow control starts before max_ack_pending stops the consumer`() throws {
        let harness = NodeHarness.stream(
            #""retention":"workqueue","consumer_limits":{"max_ack_pending":4}"#
        )
        harness.store(letters: "abcdef")
        let source = Source(harness)
        _ = source.create("one")
        source.subscribe("one")
        #expect(source.worker.sequences == [1, 2, 3, 4] && source.flowRequests.count == 1)
        try source.confirm(0, stored: 2)
        #expect(source.worker.sequences == [1, 2, 3, 4, 5, 6])
    }

    @Test func `a new leader does not reuse the consumer sequences of the last one`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3, #""retention":"workqueue""#)
        harness.store(letters: "ab")
        _ = Source(harness).create("one")
        harness.kill(try #require(harness.leader("S")))
        #expect(harness.run { harness.leader("S") != nil })
        let source = Source(harness)
        source.subscribe("one")
        #expect(source.worker.waitForMessages(2))
        #expect(source.worker.ackSubjects.first?.contains(".1.1.\(1 << 32 + 1).") == true)
    }

    @Test(arguments: ["limits", "workqueue", "interest"])
    func `an older server may copy only from a stream that needs no acknowledgements`(
        retention: String
    ) {
        let harness = NodeHarness.stream(#""retention":"\#(retention)""#)
        let response = Source(harness).create("one", flags: #""direct":true"#)
        let expected = retention == "limits" ? #""name":"JS_SRC_x""# : "could lose the messages"
        #expect(response.contains(expected), "\(response)")
    }

    @Test func `a request does not take over a consumer with another ack policy`() {
        let harness = NodeHarness.stream(#""retention":"interest""#)
        harness.addConsumer("JS_SRC_x")
        #expect(Source(harness).create("one").contains("consumer already exists"))
    }
}
