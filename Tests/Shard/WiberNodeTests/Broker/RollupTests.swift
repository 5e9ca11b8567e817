import Testing
import WiberBase
import WiberLog
import WiberTopic

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

@Suite("A rollup whose removals exceed one chunk")
struct RollupTests {
    /// The number of messages per subject.
    ///
    /// The two subjects alternate, so each removal is a separate range.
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
        // The first rollup makes the leader build its subject index.
        let stored = "\"seq\":\(2 * Self.count + 1)"
        #expect(
            harness.run { harness.publish(client, "news.a", "Nats-Rollup: sub").contains(stored) }
        )
        try #require(messages(harness, leader) == 2 * Self.count + 1 - ChunkHeader.removalsMax)
        return (harness, leader)
    }

    private func messages(_ harness: NodeHarness, _ nodeIndex: Int) -> Int? {
        guard let core = harness.machines[nodeIndex].core,
            let slot = core.slotOfName[Array("news".utf8)]
        else { return nil }
        return Int(core.groups[slot].topic.liveMessages)
    }

    private func expectFinished(_ harness: NodeHarness, newer: Int = 0) {
        let left = Self.count + 1 + newer
        #expect(harness.run { (0..<3).allSatisfy { messages(harness, $0) == left } })
        harness.run(for: .seconds(3))
        for nodeIndex in 0..<3 {
            #expect(messages(harness, nodeIndex) == left)
            let oldest = harness.sequence(
                .next(subject: "news.a", from: Sequence(1)),
                at: nodeIndex
            )
            #expect(oldest == UInt64(2 * Self.count + 1))
        }
    }

    @Test func `the leader finishes it`() throws { expectFinished(try rolledUp().harness) }

    @Test func `the next leader finishes it, and keeps newer messages`() throws {
        let (harness, leader) = try rolledUp()
        harness.kill(leader)
        #expect(harness.run { harness.leader("news") != nil })
        #expect(harness.publish(node: (leader + 1) % 3, "news.a", "newer") != nil)
        harness.start(leader)
        expectFinished(harness, newer: 1)
    }

    @Test func `it is finished after repeated power cuts on all nodes`() throws {
        let (harness, _) = try rolledUp()
        for _ in 0..<3 {
            for nodeIndex in 0..<3 { harness.cutPower(nodeIndex) }
            for nodeIndex in 0..<3 { harness.start(nodeIndex) }
            #expect(harness.run { harness.isSettled("news") })
        }
        expectFinished(harness)
    }
}
