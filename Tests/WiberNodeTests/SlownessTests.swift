import Testing
import WiberBase
import WiberLog

@testable import WiberNode

@Suite("Slow disks and links")
struct SlownessTests {
    static let speeds: [ClosedRange<UInt64>] = [1_000...5_000, 4_900...5_000]

    private func term(_ lab: NodeLab, _ place: Int) -> Term? {
        lab.machines[place].core?.view(of: "news")?.term
    }

    private func isStored(_ lab: NodeLab, at place: Int, topic: String = "news") -> Bool {
        let client = lab.connect(to: place)
        lab.ask(client, "PUB \(topic) text")
        defer { lab.disconnect(client) }
        return lab.answers(client, within: .seconds(45)).first?.hasPrefix("OK") == true
    }

    /// Waits for a leader that lasts for 30 seconds.
    ///
    /// With five nodes, a rival's term can still be on its way to the disk when a leader is elected.
    private func lastingLeader(_ lab: NodeLab) -> Int? {
        for _ in 0..<6 {
            guard lab.run(within: .seconds(90), until: { lab.leader("news") != nil }),
                let leader = lab.leader("news")
            else { return nil }
            if !lab.run(within: .seconds(30), until: { !lab.leads("news", leader) }) {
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
        var options = NodeLab.Options()
        (options.nodes, options.seed) = cluster
        options.topics = [TopicConfiguration(name: "news", replicas: cluster.nodes)]
        let lab = NodeLab(options)
        lab.slowWrites = speed
        lab.kill(try #require(lastingLeader(lab)))
        let leader = try #require(lastingLeader(lab))
        let elected = term(lab, leader)
        let follower = try #require(lab.replicas("news").first { $0 != leader })
        for _ in 0..<4 { #expect(isStored(lab, at: follower)) }
        #expect(lab.leader("news") == leader)
        #expect(term(lab, leader) == elected)
    }

    @Test func `commands and transfers under load finish on slow disks`() throws {
        let lab = NodeLab.news()
        lab.slowWrites = 3_000...4_000
        #expect(isStored(lab, at: 0))
        let topic = TopicConfiguration(name: "more", replicas: 3)
        #expect(lab.administer(at: 1, within: .seconds(45), .createTopic(topic)) == .done)

        let leader = try #require(lab.leader("news"))
        let client = lab.connect(to: leader)
        for second in 0..<40 as Range<UInt64> {
            lab.after(.seconds(second)) { $0.ask(client, "PUB news load") }
        }
        lab.run(for: .seconds(5))
        let transfer = AdminCommand.transfer(topic: "news", node: "n\((leader + 1) % 3 + 1)")
        #expect(lab.administer(at: leader, within: .seconds(45), transfer) == .done)
    }

    @Test func `failover is fast again once the disks are`() throws {
        let lab = NodeLab.news()
        lab.slowWrites = 2_000...3_000
        #expect(isStored(lab, at: 0))
        lab.slowWrites = nil
        lab.run(for: .seconds(6))
        lab.cutPower(try #require(lab.leader("news")))
        #expect(lab.run(within: .seconds(2)) { lab.leader("news") != nil })
    }

    @Test func `a follower fetches segments from replicas whose reads are slow`() throws {
        var options = NodeLab.Options()
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        options.log.segmentSize = 4 << 10
        options.limits.catchUpBytes = 1
        options.limits.catchUpPatience = .seconds(600)
        let lab = NodeLab(options)
        #expect(lab.run { lab.isSettled("news") })
        lab.kill(2)
        #expect(lab.run { lab.leader("news") != nil })
        lab.fill("news", rounds: 30)
        lab.slowReads = .seconds(2)
        lab.start(2)
        #expect(lab.run(within: .seconds(120)) { lab.isSettled("news") })
        #expect(lab.machines[2].core?.counters.catchUpBytes ?? 0 > 0)
    }
}
