import Testing
import WiberBase
import WiberTime
import WiberWire

@testable import WiberNode

@Suite("Wrong clocks")
struct ClockTests {
    private static let second: UInt64 = 1_000_000_000
    private static let year = 365 * 86_400 * second

    private func single(_ change: (inout TopicConfiguration) -> Void) -> NodeLab {
        var options = NodeLab.Options()
        options.nodes = 1
        options.topics = ["news", "other"].map { name in
            var topic = TopicConfiguration(name: name, replicas: 1)
            change(&topic)
            return topic
        }
        let lab = NodeLab(options)
        #expect(lab.run { lab.isSettled("news") && lab.isSettled("other") })
        return lab
    }

    @Test func `an outlier hands its leadership over and is not elected again`() throws {
        let lab = NodeLab.news()
        let wrong = try #require(lab.leader("news"))
        lab.machines[wrong].clockAhead = 300_000_000
        #expect(lab.run(within: .seconds(2)) { ![nil, wrong].contains(lab.leader("news")) })
        let heir = try #require(lab.leader("news"))
        lab.run(for: .milliseconds(200))
        lab.kill(heir)
        #expect(lab.run { lab.leader("news") != nil })
        #expect(lab.leader("news") == 3 - wrong - heir)
    }

    @Test func `an outlier is elected if no other replica can be`() throws {
        let lab = NodeLab.news()
        let leader = try #require(lab.leader("news"))
        let (wrong, behind) = ((leader + 1) % 3, (leader + 2) % 3)
        lab.machines[wrong].clockAhead = Self.year
        lab.run(for: .seconds(1))
        lab.kill(behind)
        #expect(lab.publish(node: leader, "news", "kept") == 1)
        lab.kill(leader)
        lab.start(behind)
        #expect(lab.run(within: .seconds(8)) { lab.leader("news") != nil })
        #expect(lab.publish(node: behind, "news", "next") == 2)
        let stamp = try #require(lab.chunks("news", wrong).last).lastTime
        #expect(stamp.rawValue < lab.time(behind).wall.rawValue + Self.second)
    }

    @Test func `outliers elect a leader without delay if no other voter is up`() throws {
        let lab = NodeLab.news()
        let good = try #require(lab.leader("news"))
        lab.machines[good].clockAhead = Self.year
        lab.machines[(good + 1) % 3].clockAhead = 2 * Self.year
        lab.run(for: .seconds(3))
        #expect(lab.leader("news") == good)
        lab.kill(good)
        #expect(lab.run(within: .milliseconds(1_900)) { lab.leader("news") != nil })
    }

    @Test func `limits age by elapsed time after a single node stamped the future`() {
        let lab = single { topic in
            topic.retention.maxAge = 20 * Self.second
            topic.allowsTimeToLive = true
        }
        let client = lab.natsClient(0)
        _ = lab.publish(client, "news")
        _ = lab.publish(client, "news", "Nats-TTL: 8s")
        lab.machines[0].clockAhead = Self.year
        _ = lab.publish(client, "news")
        lab.run(for: .seconds(1))
        lab.machines[0].clockAhead = 0
        _ = lab.publish(client, "news", "Nats-TTL: 2s")
        #expect(lab.sequences(0) == [1, 2, 3, 4])
        lab.run(for: .seconds(3))
        #expect(lab.sequences(0) == [1, 2, 3])
        lab.run(for: .seconds(5))
        #expect(lab.sequences(0) == [1, 3])
        #expect(lab.machines[0].core?.timeStatus.topicsAhead.map(\.name) == ["news"])
        #expect(lab.publish(node: 0, "other", "right") == 1)
        #expect(lab.chunks("other", 0).allSatisfy { $0.lastTime <= lab.time(0).wall })
        lab.run(for: .seconds(12))
        #expect(lab.sequences(0).isEmpty)
    }

    @Test func `acknowledgements carry the stored clocks, and order other topics`() throws {
        var options = NodeLab.Options()
        options.topics = ["news", "other"].map { TopicConfiguration(name: $0, replicas: 3) }
        let lab = NodeLab(options)
        #expect(lab.run { lab.isSettled("news") && lab.isSettled("other") })
        for place in 0..<3 {
            let client = lab.natsClient(place)
            let after = lab.time(0).wall.rawValue + 400_000_000
            let lamport = UInt64(place + 1) * 1_000_000
            let ack = lab.publish(
                client,
                "other",
                "Wiber-After: \(after)",
                "Wiber-Lamport: \(lamport)"
            )
            let leader = try #require(lab.leader("other"))
            let chunk = try #require(lab.chunks("other", leader).last { $0.header.count > 0 })
            let stamp = try #require(chunk.logicalTime(of: Sequence(UInt64(place + 1))))
            #expect(
                ack.hasSuffix(#""hlc":"\#(stamp.hlc.rawValue)","lamport":"\#(stamp.lamport)"}"#)
            )
            #expect(stamp.hlc.rawValue > after && stamp.lamport > lamport)
            #expect(lab.publish(client, "news") == #"{"stream":"news","seq":\#(place + 1)}"#)
            let writer = try #require(lab.leader("news"))
            let next = try #require(lab.chunks("news", writer).last).header
            #expect(next.baseTime > stamp.hlc && next.baseLamport > stamp.lamport)
        }
    }

    @Test(arguments: [
        "Wiber-After: 9000000000000000000", "Wiber-After: soon", "Wiber-Lamport: -1",
        "Wiber-Lamport: 4611686018427387904", "Wiber-Event-Time: yesterday", "Wiber-Event-Time:",
    ])
    func `a bad time header is refused`(header: String) {
        let lab = single { _ in }
        #expect(lab.publish(lab.natsClient(0), "news", header).contains(#""code":400"#))
        #expect(lab.messages("news", 0).isEmpty)
    }
}
