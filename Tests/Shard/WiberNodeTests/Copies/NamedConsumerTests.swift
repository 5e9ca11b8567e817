import Testing
import WiberAuth
import WiberBase
import WiberShardContext

@Suite("Mirrors and sources that name their own consumer")
struct NamedConsumerTests {
    private static let origin = #"{"name":"S","consumer":{"name":"C","deliver_subject":"out"}}"#
    private let source = #""sources":[\#(Self.origin)]"#

    @discardableResult
    private func call(_ harness: NodeHarness, _ subject: String, _ json: String = "") -> String {
        let command = AdminCommand.jetStream(
            subject: "CONSUMER.\(subject)",
            payload: Array(json.utf8)
        )
        guard case .message(let reply) = harness.administer(at: harness.anyNode, command) else {
            return ""
        }
        return String(decoding: reply, as: UTF8.self)
    }

    private func create(
        _ harness: NodeHarness,
        policy: String = "flow_control",
        _ more: String = ""
    ) {
        let config =
            #""durable_name":"C","ack_policy":"\#(policy)","deliver_subject":"out"\#(more)"#
        let reply = call(harness, "CREATE.S.C", #"{"stream_name":"S","config":{\#(config)}}"#)
        #expect(reply.contains(#""ack_policy":"\#(policy)""#), "\(reply)")
    }

    @Test(arguments: ["workqueue", "interest"])
    func `the origin keeps messages until the copy has them, also after a failover`(
        retention: String
    ) throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3, #""retention":"\#(retention)""#)
        create(harness)

        harness.store(letters: "abc")
        #expect(harness.reaches("S", 3))
        harness.stream("D", source + #","num_replicas":3"#)
        #expect(harness.reaches("D", 3) && harness.reaches("S", 0))
        #expect(harness.shows("D", Self.origin) && harness.shows("S", #""consumer_count":1"#))

        harness.kill(try #require(harness.leader("S")))
        #expect(harness.run { harness.leader("S") != nil && harness.leader("D") != nil })
        #expect(harness.publish(harness.natsClient(harness.anyNode), "s.d").contains(#""seq":4"#))
        #expect(harness.reaches("D", 4) && harness.reaches("S", 0))
        #expect(harness.originSequences("D") == [1, 2, 3, 4])
    }

    @Test func `the consumer's filter and start select the messages of a mirror`() {
        let harness = NodeHarness.stream()
        harness.store(letters: "aabab")
        create(
            harness,
            #","filter_subject":"s.a","deliver_policy":"by_start_sequence","opt_start_seq":2"#
        )
        harness.stream("M", #""mirror":\#(Self.origin)"#)
        #expect(harness.reaches("M", 2) && harness.kept("M").map(\.sequence) == [2, 4])
        harness.run(for: .seconds(1))
        #expect(call(harness, "INFO.S.C").contains(#""ack_floor":{"consumer_seq":2,"#))
    }

    @Test func `a waiting request notices a new filter`() {
        let harness = NodeHarness.stream(#""retention":"workqueue""#)
        create(harness, #","filter_subject":"s.a""#)
        harness.stream("D", source)
        harness.store(letters: "a")
        #expect(harness.reaches("D", 1) && harness.reaches("S", 0))
        create(harness, #","filter_subject":"s.*""#)
        harness.store(letters: "ba")
        #expect(harness.reaches("D", 3) && harness.reaches("S", 0))
    }

    @Test func `copying stops while the consumer is missing, unsuitable or paused`() {
        let harness = NodeHarness.stream()
        harness.store(letters: "a")
        harness.stream("D", source)
        #expect(harness.shows("D", "10014"))
        create(harness, policy: "explicit")
        #expect(harness.shows("D", "10217"))
        #expect(call(harness, "INFO.S.C").number(of: "num_pending") == 1)
        call(harness, "DELETE.S.C")
        create(harness)
        #expect(harness.reaches("D", 1))
        call(harness, "DELETE.S.C")
        harness.store(letters: "b")
        #expect(harness.shows("D", "lacks the consumer") && harness.kept("D").count == 1)
        create(harness, #","pause_until":"2200-01-01T00:00:00Z""#)
        #expect(harness.shows("D", "is paused") && harness.kept("D").count == 1)
        call(harness, "PAUSE.S.C", "{}")
        #expect(harness.reaches("D", 2) && harness.originSequences("D") == [1, 2])
    }

    @Test func `a consumer does not expire while an idle copy follows it`() {
        let harness = NodeHarness.stream()
        create(harness, #","inactive_threshold":3000000000"#)
        harness.stream("D", source)
        harness.run(for: .seconds(20))
        #expect(harness.shows("S", #""consumer_count":1"#))
        _ = harness.streams("DELETE.D")
        #expect(harness.shows("S", #""consumer_count":0"#))
    }

    @Test func `a user needs the permission to acknowledge the consumer`() {
        let harness = NodeHarness.stream()
        for (consumer, expected) in [("OTHER", #""code":403"#), ("C", #""did_create":true"#)] {
            harness.restrict(
                Permissions(publish: .allowing(["$JS.API.>", "$JS.ACK.S.\(consumer).>"]))
            )
            let reply = harness.call(
                harness.logIn("bob"),
                "STREAM.CREATE.D",
                #"{"name":"D",\#(source)}"#
            )
            #expect(reply.contains(expected), "\(reply)")
        }
    }
}
