import Testing
import WiberBase
import WiberLog

@testable import WiberNode
@testable import WiberShardContext

@Suite("Slow disks and links")
struct SlownessTests {
    static let speeds: [ClosedRange<UInt64>] = [1_000...5_000, 4_900...5_000]

    private func term(_ harness: NodeHarness, _ nodeIndex: Int) -> Term? {
        harness.machines[nodeIndex].core?.inspector.view(of: "news")?.term
    }

    private func isStored(_ harness: NodeHarness, at nodeIndex: Int, topic: String = "news") -> Bool
    {
        let client = harness.connect(to: nodeIndex)
        harness.ask(client, "PUB \(topic) text")
        defer { harness.disconnect(client) }
        return harness.answers(client, within: .seconds(45)).first?.hasPrefix("OK") == true
    }

    /// Waits for a leader that lasts for 30 seconds.
    ///
    /// With five nodes, a rival's term can still be on its way to the disk when a leader is elected.
    private func lastingLeader(_ harness: NodeHarness) -> Int? {
        for _ in 0..<6 {
            guard harness.run(within: .seconds(90), until: { harness.leader("news") != nil }),
                let leader = harness.leader("news")
            else { return nil }
            if !harness.run(within: .seconds(30), until: { !harness.leads("news", leader) }) {
                return leader
            }
        }
        return nil
    }

    @Test(arguments: speeds, [(3, 1), (3, 2), (5, 3)] as [(Int, UInt64)])
    func `slow disks elect a leader and keep it`(
        speed: ClosedRange<UInt64>,
        cluster: (nodes: Int, seed: UInt64)
    ) throws {
        var options = NodeHarness.Options()
        (options.nodes, options.seed) = cluster
        options.topics = [TopicConfiguration(name: "news", replicas: cluster.nodes)]
        let harness = NodeHarness(options)
        harness.slowWrites = speed
        harness.kill(try #require(lastingLeader(harness)))
        let leader = try #require(lastingLeader(harness))
        let elected = term(harness, leader)
        let follower = try #require(harness.replicas("news").first { $0 != leader })
        for _ in 0..<4 { #expect(isStored(harness, at: follower)) }
        #expect(harness.leader("news") == leader)
        #expect(term(harness, leader) == elected)
    }

    @Test func `commands and transfers under load finish on slow disks`() throws {
        let harness = NodeHarness.news()
        harness.slowWrites = 3_000...4_000
        #expect(isStored(harness, at: 0))
        let topic = TopicConfiguration(name: "more", replicas: 3)
        #expect(harness.administer(at: 1, within: .seconds(45), .createTopic(topic)) == .done)

        let leader = try #require(harness.leader("news"))
        let client = harness.connect(to: leader)
        for second in 0..<40 as Range<UInt64> {
            harness.after(.seconds(second)) { $0.ask(client, "PUB news load") }
        }
        harness.run(for: .seconds(5))
        let transfer = AdminCommand.transfer(topic: "news", node: "n\((leader + 1) % 3 + 1)")
        #expect(harness.administer(at: leader, within: .seconds(45), transfer) == .done)
    }

    @Test func `failover is fast again once the disks are`() throws {
        let harness = NodeHarness.news()
        harness.slowWrites = 2_000...3_000
        #expect(isStored(harness, at: 0))
        harness.slowWrites = nil
        harness.run(for: .seconds(6))
        harness.cutPower(try #require(harness.leader("news")))
        #expect(harness.run(within: .seconds(2)) { harness.leader("news") != nil })
    }

    @Test func `a follower fetches segments from replicas whose reads are slow`() throws {
        var options = NodeHarness.Options()
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        options.log.segmentSize = 4 << 10
        options.limits.catchUpBytes = 1
        options.limits.catchUpPatience = .seconds(600)
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        harness.kill(2)
        #expect(harness.run { harness.leader("news") != nil })
        harness.fill("news", rounds: 30)
        harness.slowReads = .seconds(2)
        harness.start(2)
        #expect(harness.run(within: .seconds(120)) { harness.isSettled("news") })
        #expect(harness.machines[2].core?.metric("wiber_catch_up_bytes_total") ?? 0 > 0)
    }
}
