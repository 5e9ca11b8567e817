import Testing
import WiberBase
import WiberLog
import WiberTopic

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShard

@Suite("A rollup that takes more along than one chunk can name")
struct RollupTests {
    /// The messages of each of two subjects, which take turns: each is a removal of its own.
    private static let count = 2 * ChunkHeader.removalsMax + 100

    /// A cluster whose leader has just acknowledged a rollup of `news.a`, and has more to remove.
    private func rolledUp() throws -> (harness: NodeHarness, leader: Int) {
        var options = NodeHarness.Options()
        options.log.walFileSize = 1 << 20
        options.log.firstWALFileSize = 1 << 20
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        options.topics[0].allowsRollup = true
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        let leader = try #require(harness.leader("news"))
        let lines = harness.connect(to: leader)
        harness.ask(
            lines,
            (0..<2 * Self.count).map { "PUB news.\($0.isMultiple(of: 2) ? "b" : "a") x" }
        )
        #expect(harness.answers(lines).last == "OK \(2 * Self.count)")
        let client = harness.natsClient(leader)
        // The first one makes the leader read which subjects there are.
        let stored = "\"seq\":\(2 * Self.count + 1)"
        #expect(
            harness.run { harness.publish(client, "news.a", "Nats-Rollup: sub").contains(stored) }
        )
        try #require(messages(harness, leader) == 2 * Self.count + 1 - ChunkHeader.removalsMax)
        return (harness, leader)
    }

    private func messages(_ harness: NodeHarness, _ place: Int) -> Int? {
        guard let core = harness.machines[place].core,
            let slot = core.slotOfName[Array("news".utf8)]
        else { return nil }
        return Int(core.groups[slot].topic.liveMessages)
    }

    private func expectFinished(_ harness: NodeHarness, newer: Int = 0) {
        let left = Self.count + 1 + newer
        #expect(harness.run { (0..<3).allSatisfy { messages(harness, $0) == left } })
        harness.run(for: .seconds(3))
        for place in 0..<3 {
            #expect(messages(harness, place) == left)
            let oldest = harness.sequence(.next(subject: "news.a", from: Sequence(1)), at: place)
            #expect(oldest == UInt64(2 * Self.count + 1))
        }
    }

    @Test func `is finished by its leader`() throws { expectFinished(try rolledUp().harness) }

    @Test func `is finished by the next leader, and what came after it stays`() throws {
        let (harness, leader) = try rolledUp()
        harness.kill(leader)
        #expect(harness.run { harness.leader("news") != nil })
        #expect(harness.publish(node: (leader + 1) % 3, "news.a", "newer") != nil)
        harness.start(leader)
        expectFinished(harness, newer: 1)
    }

    @Test func `is finished after all nodes have lost their power, again and again`() throws {
        let (harness, _) = try rolledUp()
        for _ in 0..<3 {
            for place in 0..<3 { harness.cutPower(place) }
            for place in 0..<3 { harness.start(place) }
            #expect(harness.run { harness.isSettled("news") })
        }
        expectFinished(harness)
    }
}
