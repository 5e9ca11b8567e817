import Testing
import WiberBase

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext
@testable import WiberStorage
@testable import WiberTransport

@Suite("Latency metrics of a node")
struct LatencyTests {
    private struct Latencies {
        let publish: LatencyHistogram
        let commit: LatencyHistogram
        let fsync: LatencyHistogram
    }

    private func count(_ histogram: LatencyHistogram) -> UInt64 { histogram.counts.reduce(0, +) }

    private func latencies(_ harness: NodeHarness, _ nodeIndex: Int) throws -> Latencies {
        let core = try #require(harness.machines[nodeIndex].core)
        return Latencies(
            publish: core.transport.clients.publishLatency,
            commit: core.replicas.consensus.commitLatency.histogram,
            fsync: core.storage.log.syncLatency
        )
    }

    @Test func `a publish counts on the client's node, and its commit on the leader`() throws {
        let harness = NodeHarness.news()
        let leader = try #require(harness.leader("news"))
        let follower = (leader + 1) % 3
        harness.ask(node: leader, "PUB news a", "PUB news b")
        harness.ask(node: follower, "PUB news c", "PUBID news id d", "PUBID news id d")
        let (onLeader, onFollower) = (
            try latencies(harness, leader), try latencies(harness, follower)
        )
        #expect(count(onLeader.publish) == 2)
        #expect(count(onFollower.publish) == 3)
        #expect(count(onLeader.commit) >= 2)
        #expect(count(onFollower.commit) == 0)
        #expect(count(onFollower.fsync) > 0)
        #expect((1..<300_000).contains(onFollower.publish.sumMicroseconds))
    }

    @Test func `a refused publish does not count`() throws {
        let harness = NodeHarness.news()
        let client = harness.natsClient(0)
        let refusal = harness.publish(client, "news", "Nats-Expected-Last-Sequence: 7")
        #expect(refusal.contains("wrong last sequence"))
        #expect(count(try latencies(harness, 0).publish) == 0)
        _ = harness.publish(client, "news", "Nats-Expected-Last-Sequence: 0")
        #expect(count(try latencies(harness, 0).publish) == 1)
    }

    @Test func `publish latency includes the wait for the disks`() throws {
        let harness = NodeHarness.news()
        for machine in harness.machines { machine.isDiskHung = true }
        let client = harness.connect(to: 0)
        harness.ask(client, "PUB news a")
        harness.run(for: .milliseconds(150))
        for machine in harness.machines { machine.isDiskHung = false }
        #expect(harness.answers(client) == ["OK 1"])
        #expect((145_000..<500_000).contains(try latencies(harness, 0).publish.sumMicroseconds))
    }
}
