import Testing
import WiberBase

@testable import WiberShardContext

@Suite("Sources")
struct SourceTests {
    private let source = #""sources":[{"name":"S"}]"#

    @Test func `a source renames subjects, names its origin and ignores conditions`() throws {
        let harness = NodeHarness.stream()
        harness.stream("T", #""subjects":["t"]"#)
        let rules = #"[{"src":"s.a","dest":"x"},{"src":"s.b.*","dest":"y.$1"}]"#
        harness.stream(
            "D",
            #""sources":[{"name":"S","subject_transforms":\#(rules)},{"name":"T"}]"#
        )
        let client = harness.natsClient(0)
        _ = harness.publish(client, "s.c")
        _ = harness.publish(client, "s.b.1", "Nats-Expected-Stream: S", "Nats-Msg-Id: 1")
        #expect(harness.reaches("D", 1))
        _ = harness.publish(client, "t", "Nats-Msg-Id: 1")
        #expect(harness.reaches("D", 2))
        let copies = harness.kept("D")
        #expect(copies.map(\.subject) == ["y.1", "t"])
        let start = "NATS/1.0\r\nNats-Msg-Id: 1\r\nNats-Stream-Source: "
        #expect(copies[0].headers.hasPrefix(start + "S 2 s.a\u{c}s.b.* x\u{c}y.$1 s.b.1 "))
        #expect(copies[1].headers.hasPrefix(start + "T 1 > > t "))
    }

    /// The position must not depend on the stored messages (nats-server#3559).
    @Test(arguments: [false, true])
    func `the position survives a purge, trimmed segments and a restart`(hasConsumer: Bool) {
        let harness = NodeHarness.stream()
        harness.stream("D", source + #","subjects":["d"],"max_msgs":2"#)
        func consumer(_ subject: String, _ payload: String = "") {
            harness.administer(
                at: 0,
                .jetStream(subject: "CONSUMER." + subject, payload: Array(payload.utf8))
            )
        }
        consumer("CREATE.D.c", #"{"stream_name":"D","config":{"durable_name":"c"}}"#)
        harness.store(letters: "abc")
        #expect(harness.shows("D", #""last_seq":3"#))
        if !hasConsumer { consumer("DELETE.D.c") }
        let padding = String(repeating: "x", count: 2_000)
        for _ in 0..<100 { #expect(harness.publish(node: 0, "d", padding) != nil) }
        #expect(harness.streams("PURGE.D").contains("success"))
        #expect(
            harness.run { (harness.chunks("D", 0).first?.header.index ?? .zero) > LogIndex(20) }
        )
        harness.kill(0)
        harness.start(0)
        #expect(harness.run { harness.isSettled("S") && harness.isSettled("D") })
        harness.store(letters: "d")
        #expect(harness.shows("D", #""last_seq":104"#))
        #expect(harness.originSequences("D") == [4])
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `each message is copied once while leaders lose power`(seed: UInt64) throws {
        let harness = NodeHarness(nodes: 3, seed: seed)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        harness.stream("S", #""subjects":["s.>"],"num_replicas":3"#)
        harness.stream("D", source + #","num_replicas":3"#)
        for round in 0..<4 {
            let victim = try #require(harness.leader(round == 3 ? "S" : "D"))
            let client = harness.connect(to: (victim + 1) % 3)
            for _ in 0..<5 {
                harness.ask(client, "PUB s.a x", "PUB s.b x")
                harness.run(for: harness.microseconds(100...4_000))
            }
            harness.cutPower(victim)
            harness.run(for: .seconds(1))
            harness.start(victim)
            #expect(harness.run { harness.isSettled("S") && harness.isSettled("D") })
        }
        harness.run(for: .seconds(2))
        #expect(harness.originSequences("D") == harness.kept("S").map(\.sequence))
    }

    @Test func `a missing origin and a full target are reported, and lose nothing`() {
        let harness = NodeHarness.stream(nodes: 3)
        let settings = #""sources":[{"name":"T"}],"discard":"new","max_msgs":"#
        harness.stream("D", settings + "2")
        #expect(harness.shows("D", #""active":-1,"error":{"code":404,"err_code":10059"#))
        harness.stream("T", #""subjects":["t"]"#)
        for _ in 0..<5 { #expect(harness.publish(node: 0, "t", "x") != nil) }
        #expect(harness.shows("D", #""lag":3,"#) && harness.shows("D", "This topic is full"))
        for node in 0..<3 {
            #expect(
                harness.run { harness.streams("LIST", at: node).contains("This topic is full") }
            )
        }
        harness.stream("D", settings + "9", verb: "UPDATE")
        #expect(harness.reaches("D", 5) && !harness.streams("INFO.D").contains("error"))
        #expect(harness.originSequences("D") == [1, 2, 3, 4, 5])
    }

    @Test(
        arguments: [#""sources":[{"name":"S"}]"#, #""mirror":{"name":"S"}"#],
        ["workqueue", "interest"]
    )
    func `an origin removes a message only once its copy has it`(
        origin: String,
        policy: String
    ) throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3, #""retention":"\#(policy)""#)
        let settings = origin + #","num_replicas":3,"discard":"new","max_msgs":"#
        harness.stream("D", settings + "2")
        #expect(harness.shows("S", #""consumer_count":1"#))
        harness.store(letters: "abcde")
        #expect(harness.shows("D", "This topic is full") && harness.reaches("S", 3))
        #expect(harness.kept("S").map(\.sequence) == [3, 4, 5])
        // A backup accepts the origin's consumer.
        try harness.restore(harness.backUp("S", at: 0), as: "R", at: 0)
        harness.kill(try #require(harness.leader("S")))
        #expect(harness.run { harness.leader("S") != nil && harness.leader("D") != nil })
        harness.run(for: .seconds(2))
        harness.stream("D", settings + "9", verb: "UPDATE")
        #expect(harness.reaches("D", 5) && harness.reaches("S", 0))
        #expect(harness.streams("DELETE.D", at: harness.anyNode).contains("success"))
        #expect(harness.shows("S", #""consumer_count":0"#))
    }

    @Test func `a work queue refuses a second copy of the same messages`() {
        let harness = NodeHarness.stream(#""retention":"workqueue""#)
        harness.stream("D", source)
        #expect(harness.shows("S", #""consumer_count":1"#))
        harness.stream("E", source)
        #expect(harness.shows("E", "The origin refuses a consumer"))
    }

    @Test func `a source that is removed and added again continues`() {
        let harness = NodeHarness.stream()
        harness.stream("D", source)
        harness.store(letters: "ab")
        #expect(harness.reaches("D", 2))
        harness.stream("D", #""sources":[]"#, verb: "UPDATE")
        harness.store(letters: "c")
        harness.run(for: .seconds(1))
        #expect(harness.reaches("D", 2))
        harness.stream("D", source, verb: "UPDATE")
        #expect(harness.reaches("D", 3) && harness.originSequences("D") == [1, 2, 3])
    }

    @Test func `a cycle is refused unless the filters end it`() {
        let harness = NodeHarness.stream()
        func create(_ name: String, _ origin: String) -> String {
            harness.streams("CREATE.\(name)", #"{"name":"\#(name)","sources":[\#(origin)]}"#)
        }
        #expect(create("A", #"{"name":"A"}"#).contains("detected cycle"))
        #expect(create("A", #"{"name":"B","filter_subject":"b.*"}"#).contains("did_create"))
        #expect(create("B", #"{"name":"A"}"#).contains("detected cycle"))
        let renaming = #"{"name":"A","subject_transforms":[{"src":"b.1","dest":"b.2"}]}"#
        #expect(create("B", renaming).contains("detected cycle"))
        #expect(create("B", #"{"name":"A","filter_subject":"a.*"}"#).contains("did_create"))
    }
}
