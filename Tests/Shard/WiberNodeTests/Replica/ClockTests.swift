import Testing
import WiberBase
import WiberClientProtocols
import WiberTime

@testable import WiberNode
@testable import WiberShardContext

@Suite("Wrong clocks")
struct ClockTests {
    private static let second: UInt64 = 1_000_000_000
    private static let year = 365 * 86_400 * second

    private func single(_ change: (inout TopicConfiguration) -> Void) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = 1
        options.topics = ["news", "other"].map { name in
            var topic = TopicConfiguration(name: name, replicas: 1)
            change(&topic)
            return topic
        }
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") && harness.isSettled("other") })
        return harness
    }

    @Test func `an outlier hands its leadership over and is not elected again`() throws {
        let harness = NodeHarness.news()
        let wrong = try #require(harness.leader("news"))
        harness.machines[wrong].clockAhead = 300_000_000
        #expect(
            harness.run(within: .seconds(2)) { ![nil, wrong].contains(harness.leader("news")) }
        )
        let transferee = try #require(harness.leader("news"))
        harness.run(for: .milliseconds(200))
        harness.kill(transferee)
        #expect(harness.run { harness.leader("news") != nil })
        #expect(harness.leader("news") == 3 - wrong - transferee)
    }

    @Test func `an outlier is elected if no other replica can be`() throws {
        let harness = NodeHarness.news()
        let leader = try #require(harness.leader("news"))
        let (wrong, behind) = ((leader + 1) % 3, (leader + 2) % 3)
        harness.machines[wrong].clockAhead = Self.year
        harness.run(for: .seconds(1))
        harness.kill(behind)
        #expect(harness.publish(node: leader, "news", "kept") == 1)
        harness.kill(leader)
        harness.start(behind)
        #expect(harness.run(within: .seconds(8)) { harness.leader("news") != nil })
        #expect(harness.publish(node: behind, "news", "next") == 2)
        let stamp = try #require(harness.chunks("news", wrong).last).lastTime
        #expect(stamp.rawValue < harness.time(behind).wall.rawValue + Self.second)
    }

    @Test func `outliers elect a leader without delay if no other voter is up`() throws {
        let harness = NodeHarness.news()
        let good = try #require(harness.leader("news"))
        harness.machines[good].clockAhead = Self.year
        harness.machines[(good + 1) % 3].clockAhead = 2 * Self.year
        harness.run(for: .seconds(3))
        #expect(harness.leader("news") == good)
        harness.kill(good)
        #expect(harness.run(within: .milliseconds(1_900)) { harness.leader("news") != nil })
    }

    @Test func `limits age by elapsed time after a single node stamped the future`() {
        let harness = single { topic in
            topic.retention.maxAge = 20 * Self.second
            topic.allowsTimeToLive = true
        }
        let client = harness.natsClient(0)
        _ = harness.publish(client, "news")
        _ = harness.publish(client, "news", "Nats-TTL: 8s")
        harness.machines[0].clockAhead = Self.year
        _ = harness.publish(client, "news")
        harness.run(for: .seconds(1))
        harness.machines[0].clockAhead = 0
        _ = harness.publish(client, "news", "Nats-TTL: 2s")
        #expect(harness.sequences(0) == [1, 2, 3, 4])
        harness.run(for: .seconds(3))
        #expect(harness.sequences(0) == [1, 2, 3])
        harness.run(for: .seconds(5))
        #expect(harness.sequences(0) == [1, 3])
        #expect(harness.machines[0].core?.inspector.timeStatus.topicsAhead.map(\.name) == ["news"])
        #expect(harness.publish(node: 0, "other", "right") == 1)
        #expect(harness.chunks("other", 0).allSatisfy { $0.lastTime <= harness.time(0).wall })
        harness.run(for: .seconds(12))
        #expect(harness.sequences(0).isEmpty)
    }

    @Test func `acknowledgements carry the stored clocks, and order other topics`() throws {
        var options = NodeHarness.Options()
        options.topics = ["news", "other"].map { TopicConfiguration(name: $0, replicas: 3) }
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") && harness.isSettled("other") })
        for nodeIndex in 0..<3 {
            let client = harness.natsClient(nodeIndex)
            let after = harness.time(0).wall.rawValue + 400_000_000
            let lamport = UInt64(nodeIndex + 1) * 1_000_000
            let ack = harness.publish(
                client,
                "other",
                "Wiber-After: \(after)",
                "Wiber-Lamport: \(lamport)"
            )
            let leader = try #require(harness.leader("other"))
            let chunk = try #require(harness.chunks("other", leader).last { $0.header.count > 0 })
            let stamp = try #require(chunk.logicalTime(of: Sequence(UInt64(nodeIndex + 1))))
            #expect(
                ack.hasSuffix(#""hlc":"\#(stamp.hlc.rawValue)","lamport":"\#(stamp.lamport)"}"#)
            )
            #expect(stamp.hlc.rawValue > after && stamp.lamport > lamport)
            #expect(
                harness.publish(client, "news") == #"{"stream":"news","seq":\#(nodeIndex + 1)}"#
            )
            let writer = try #require(harness.leader("news"))
            let next = try #require(harness.chunks("news", writer).last).header
            #expect(next.baseTime > stamp.hlc && next.baseLamport > stamp.lamport)
        }
    }

    @Test func `a client for Ruby gets clocks only if it asks for them`() {
        let harness = NodeHarness.news()
        let client = harness.connect(to: 0)
        let greeting = #"CONNECT {"headers":true,"lang":"ruby3.3.8"}"#
        harness.send(client, Array("\(greeting)\r\nSUB ack.\(client.name) 1\r\n".utf8))
        let delayed = harness.publish(client, "news", "Wiber-Delay: 1h")
        #expect(delayed == #"{"stream":"DELAYED_news","seq":1}"#)
        #expect(!harness.publish(client, "news", "Wiber-Priority: high").contains("hlc"))
        #expect(harness.publish(client, "news", "Wiber-Lamport: 0").contains("hlc"))
    }

    @Test(arguments: [
        "Wiber-After: 9000000000000000000", "Wiber-After: soon", "Wiber-Lamport: -1",
        "Wiber-Lamport: 4611686018427387904", "Wiber-Event-Time: yesterday", "Wiber-Event-Time:",
    ])
    func `a bad time header is refused`(header: String) {
        let harness = single { _ in }
        #expect(harness.publish(harness.natsClient(0), "news", header).contains(#""code":400"#))
        #expect(harness.messages("news", 0).isEmpty)
    }
}
