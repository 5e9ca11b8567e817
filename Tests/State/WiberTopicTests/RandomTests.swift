import Testing
import WiberBase

@testable import WiberTopic

/// Compares the topic with a simple model under random publishes, elections and restarts.
@Suite("A topic against its model")
struct RandomTests {
    @Test(arguments: UInt64(1)...80)
    func `every replica matches the model after every step`(seed: UInt64) {
        var harness = TopicHarness(seed: seed)
        harness.elect(0)
        for _ in 0..<500 { harness.step() }
        harness.converge()
        let first = harness.replicas[0]
        for replica in harness.replicas {
            #expect(replica.lastIndex == replica.applied, "seed \(seed)")
            #expect(replica.topic.committed == first.topic.committed, "seed \(seed)")
            #expect(replica.topic.committed == replica.topic.tail, "seed \(seed)")
            replica.check("seed \(seed)")
        }
        guard let leader = harness.leader else { return }
        let replica = harness.replicas[leader]
        let firstSequence = replica.topic.firstSequence
        #expect(
            replica.firstSequence(expiry: replica.wall, after: firstSequence) == firstSequence,
            "seed \(seed)"
        )
        let gone = replica.rows.filter { $0.sequence < firstSequence || $0.goneAt != nil }
        #expect(replica.asked.isSubset(of: gone.map(\.sequence)), "seed \(seed)")
        let over = replica.live.filter { replica.hasExpired($0, replica.wall) }
        #expect(over.isEmpty || !replica.topic.wantsDeadlines, "seed \(seed): \(over)")
        guard let most = replica.topic.configuration.retention.maxPerSubject else { return }
        let limited = replica.live.filter { $0.sequence < replica.topic.floor }
        let counts = Dictionary(grouping: limited, by: \.subject).mapValues(\.count)
        #expect(counts.values.allSatisfy { $0 <= Int(most) }, "seed \(seed): \(counts)")
    }
}
