import Foundation
import Testing
import WiberAuth
import WiberBase
import WiberSettings

@testable import WiberNode
@testable import WiberShardContext

@Suite("Delayed messages and schedules")
struct DelayTests {
    private func count(_ harness: NodeHarness, _ stream: String = "S", at node: Int = 0) -> UInt64?
    {
        harness.streams("INFO.\(stream)", at: node).number(of: "messages")
    }

    private func cancel(_ id: UInt64, _ harness: NodeHarness) -> String {
        harness.streams("MSG.DELETE.DELAYED_S", #"{"seq":\#(id)}"#)
    }

    @Test func `a message waits longer than max_age, and holds back no other`() {
        let harness = NodeHarness.stream(#""max_age":2000000000,"max_msgs":2"#)
        let client = harness.natsClient(0)
        let reply = harness.publish(client, "s.late", "Wiber-Delay: 10s", "Nats-Expected-Stream: S")
        #expect(reply.contains(#"{"stream":"DELAYED_S","seq":1,"#))
        harness.store(letters: "abc")
        harness.run(for: .seconds(9))
        #expect(count(harness) == 0 && count(harness, "DELAYED_S") == 1)
        harness.run(for: .milliseconds(1_200))
        #expect(harness.streams("MSG.GET.S", #"{"seq":4}"#).contains(#""subject":"s.late""#))
        #expect(harness.run { count(harness, "DELAYED_S") == 0 })
    }

    @Test(arguments: ["S", "DELAYED_S"])
    func `each message arrives once, although a leader fails as they become due`(
        topic: String
    ) throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        let client = harness.natsClient(0)
        for number in 0..<40 {
            harness.begin(client, "s.a", ["Wiber-Delay: \(3_000 + 10 * number)ms"])
        }
        #expect(harness.run { client.messages.count == 40 && harness.isSettled("DELAYED_S") })
        let leader = try #require(harness.leader(topic))
        #expect(harness.run { harness.messages("S", leader).count >= 10 })
        harness.cutPower(leader)
        harness.run(for: .seconds(10))
        harness.start(leader)
        harness.run(for: .seconds(10))
        #expect(count(harness) == 40 && count(harness, "DELAYED_S") == 0)
    }

    @Test func `a cancelled or replaced message never arrives`() {
        let harness = NodeHarness.stream()
        let client = harness.natsClient(0)
        for _ in 1...3 { _ = harness.publish(client, "s.a", "Wiber-Delay: 5s") }
        #expect(cancel(1, harness).contains(#""success":true"#))
        func replace(_ id: Int, on subject: String = "s.a", as name: String) -> String {
            harness.publish(
                client,
                subject,
                "Wiber-Delay: 1m",
                "Wiber-Replaces: \(id)",
                "Nats-Msg-Id: \(name)"
            )
        }
        #expect(replace(2, on: "s.b", as: "other subject").number(of: "err_code") == 10_071)
        #expect(replace(1, as: "cancelled").number(of: "err_code") == 10_071)
        #expect(replace(2, as: "first").number(of: "seq") == 4)
        #expect(replace(2, as: "first").contains(#""seq":4,"duplicate":true"#))
        harness.run(for: .seconds(30))
        #expect(count(harness) == 1 && cancel(3, harness).contains("error"))
        harness.run(for: .seconds(31))
        #expect(count(harness) == 2)
    }

    @Test func `a delay has the units of an option`() {
        let harness = NodeHarness.stream()
        let reply = harness.publish(harness.natsClient(0), "s.a", "Wiber-Delay: 3d")
        #expect(!reply.contains("err_code"))
        #expect(reply.contains("seq"))
    }

    @Test func `limits refuse a message at once, and never when it is due`() {
        let harness = NodeHarness.stream(#""discard":"new","max_msgs":2"#)
        let client = harness.natsClient(0)
        func code(_ headers: String...) -> UInt64? {
            let count = client.messages.count
            harness.begin(client, "s.a", headers)
            #expect(harness.run { client.messages.count > count })
            return client.replies.last?.number(of: "err_code")
        }
        #expect(code("Wiber-Delay: soon") == 10_003 && code("Wiber-Delay: 999999h") == 10_003)
        #expect(code("Wiber-Delay: 1s", "Nats-Expected-Last-Sequence: 0") == 10_003)
        #expect(code("Wiber-Delay: 1s", "Nats-Expected-Stream: T") == 10_060)
        #expect(code("Wiber-Delay: 1s", "Nats-TTL: 5s") == 10_166)
        #expect(
            [code("Wiber-Delay: 5s"), code("Wiber-Delay: 5s"), code("Wiber-Delay: 5s")] == [
                nil, nil, 10_077,
            ]
        )
        harness.store(letters: "ab")
        harness.run(for: .seconds(6))
        #expect(count(harness) == 4)
    }

    @Test func `the queue ends with its topic, and takes no consumers or settings`() {
        let harness = NodeHarness.stream()
        _ = harness.publish(harness.natsClient(0), "s.a", "Wiber-Delay: 5s")
        let update = harness.streams(
            "UPDATE.DELAYED_S",
            #"{"name":"DELAYED_S","subjects":["due.>"]}"#
        )
        #expect(update.number(of: "err_code") == 10_052)
        #expect(harness.streams("DELETE.S").contains(#""success":true"#))
        #expect(harness.configure("CREATE", #""num_replicas":1"#).contains(#""did_create":true"#))
        harness.run(for: .seconds(10))
        #expect(count(harness) == 0 && count(harness, "DELAYED_S") == nil)
    }

    @Test func `the queue follows the replicas and the compression of its topic`() {
        let harness = NodeHarness.stream(nodes: 3, replicas: 1)
        _ = harness.publish(harness.natsClient(0), "s.a", "Wiber-Delay: 1m")
        #expect(harness.replicas("DELAYED_S").count == 1)
        #expect(
            !harness.configure("UPDATE", #""num_replicas":3,"compression":"s2""#).contains("error")
        )
        #expect(
            harness.run {
                harness.replicas("DELAYED_S") == [0, 1, 2] && harness.isSettled("DELAYED_S")
            }
        )
        #expect(harness.streams("INFO.DELAYED_S").contains(#""compression":"s2""#))
        harness.run(for: .seconds(61))
        #expect(count(harness) == 1)
    }

    @Test func `no later setting deletes or strands a waiting message`() {
        let harness = NodeHarness.stream()
        _ = harness.publish(harness.natsClient(0), "s.a", "Wiber-Delay: 1m")
        for setting in [#""sealed":true"#, #""metadata":{"wiber.delete_after_idle":"2s"}"#] {
            #expect(harness.configure("UPDATE", setting).contains("may have delayed messages"))
        }
        var changes = TopicChanges()
        changes["retention.max_age"] = .number(1_000_000_000)
        #expect(harness.administer(at: 0, .updateTopic(name: "DELAYED_S", changes)) != .done)
        let mirror = harness.streams("CREATE.M", #"{"name":"M","mirror":{"name":"DELAYED_S"}}"#)
        #expect(mirror.contains("cannot be copied"))
        harness.run(for: .seconds(61))
        #expect(count(harness) == 1)
    }

    @Test func `a replacement needs a delay, and keeps the message's ID`() {
        let harness = NodeHarness.stream()
        let client = harness.natsClient(0)
        _ = harness.publish(client, "s.a", "Wiber-Delay: 1h", "Nats-Msg-Id: order-1")
        #expect(
            harness.publish(client, "s.a", "Wiber-Replaces: 1").number(of: "err_code") == 10_003
        )
        _ = harness.publish(
            client,
            "s.a",
            "Wiber-Delay: 0",
            "Wiber-Replaces: 1",
            "Nats-Msg-Id: retry"
        )
        #expect(harness.run { count(harness) == 1 })
        let reply = harness.streams("MSG.GET.S", #"{"seq":1}"#)
        let encoded = reply.components(separatedBy: #""hdrs":""#).last?.prefix { $0 != "\"" } ?? ""
        let headers = String(
            decoding: Data(base64Encoded: String(encoded)) ?? Data(),
            as: UTF8.self
        )
        #expect(headers.contains("Nats-Msg-Id: order-1") && !headers.contains("retry"))
    }

    @Test func `a user who may not cancel a message cannot replace it`() {
        let harness = NodeHarness.stream()
        _ = harness.publish(harness.natsClient(0), "s.a", "Wiber-Delay: 1h")
        harness.restrict(Permissions(publish: .allowing(["s.>"])))
        let client = harness.logIn("bob")
        func publish(_ lines: String) -> String {
            let block = "NATS/1.0\r\nWiber-Delay: 1h\r\n\(lines)\r\n"
            let size = block.utf8.count
            return harness.say(client, "HPUB s.a _INBOX.\(client.name) \(size) \(size)\r\n\(block)")
        }
        #expect(publish("").number(of: "seq") == 2)
        #expect(publish("Wiber-Replaces: 1\r\n").number(of: "code") == 403)
    }

    @Test func `a user who is denied a subject cannot read it in the queue`() {
        let harness = NodeHarness.stream()
        _ = harness.publish(harness.natsClient(0), "s.secret", "Wiber-Delay: 1h")
        let rules = SubjectRules(deny: ["s.secret"].compactMap { SubjectRule($0) })
        let permissions = Permissions(publish: SubjectRules(), subscribe: rules)
        for query in [#"{"seq":1}"#, #"{"last_by_subj":"waiting.s.secret"}"#] {
            let get = AdminCommand.jetStream(
                subject: "STREAM.MSG.GET.DELAYED_S",
                payload: Array(query.utf8)
            )
            guard
                case .failed(.forbidden, _) = harness.administer(
                    at: 0,
                    .restricted(permissions, get)
                )
            else {
                Issue.record("\(query) was not refused")
                continue
            }
        }
    }

    @Test func `a queue with more timers than memory reads the later ones again`() {
        let harness = NodeHarness.single { $0.memory.timesToLive = 64 << 10 }
        let client = harness.natsClient(0)
        for number in 0..<6_000 {
            harness.begin(client, "s.a", ["Wiber-Delay: \(60_000 + number * 7_919 % 6_000)ms"])
        }
        #expect(harness.run { client.messages.count == 6_000 })
        #expect(harness.machines[0].core?.budget("ttl_memory", "used") ?? .max < 100 << 10)
        harness.run(for: .seconds(90))
        #expect(count(harness) == 6_000 && count(harness, "DELAYED_S") == 0)
    }

    @Test func `a repeating schedule runs once after an outage, and ends with its TTL`() {
        let harness = NodeHarness.stream(#""allow_msg_schedules":true,"allow_msg_ttl":true"#)
        _ = harness.publish(
            harness.natsClient(0),
            "s.a",
            "Nats-Schedule: @every 10s",
            "Nats-Schedule-Target: s.b",
            "Nats-TTL: 85s"
        )
        func restart(after seconds: UInt64) {
            harness.kill(0)
            harness.run(for: .seconds(seconds))
            harness.start(0)
            harness.run(for: .seconds(3))
        }
        harness.run(for: .seconds(22))
        restart(after: 0)
        #expect(count(harness) == 1 + 2)
        restart(after: 37)
        #expect(count(harness) == 1 + 3)
        harness.run(for: .seconds(60))
        #expect(count(harness) == 5)
    }

    @Test func `a counter continues after a restart, also with many increments at once`() {
        let harness = NodeHarness.stream(#""allow_msg_counter":true"#)
        func increment() -> String {
            let client = harness.natsClient(0)
            let line = "HPUB s.a ack.\(client.name) 26 26\r\nNATS/1.0\r\nNats-Incr: 2\r\n\r\n\r\n"
            harness.send(client, Array(String(repeating: line, count: 50).utf8))
            #expect(harness.run { client.messages.count == 50 })
            return client.replies.last ?? ""
        }
        #expect(increment().contains(#""val":"100""#))
        harness.kill(0)
        harness.start(0)
        #expect(harness.becomesReady(0) && increment().contains(#""val":"200""#))
    }
}
