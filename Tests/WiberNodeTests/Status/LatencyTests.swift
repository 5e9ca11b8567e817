import Testing
import WiberBase
import WiberWire

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShard
@testable import WiberStorage
@testable import WiberTransport

@Suite("Latency histograms")
struct LatencyTests {
    private struct Latencies {
        let publish: LatencyHistogram
        let commit: LatencyHistogram
        let fsync: LatencyHistogram
    }

    private func count(_ histogram: LatencyHistogram) -> UInt64 { histogram.counts.reduce(0, +) }

    private func latencies(_ harness: NodeHarness, _ place: Int) throws -> Latencies {
        let core = try #require(harness.machines[place].core)
        return Latencies(
            publish: core.transport.clients.publishLatency,
            commit: core.replicas.consensus.commitLatency.histogram,
            fsync: core.storage.log.syncLatency
        )
    }

    @Test func `buckets include their bound, and are cumulative only for Prometheus`() {
        var histogram = LatencyHistogram()
        histogram.record(Instant.Span(nanoseconds: 100_000))
        histogram.record(Instant.Span(nanoseconds: 101_000), count: 2)
        histogram.record(.seconds(11))
        var json = JSONWriter()
        json.object(histogram.write)
        #expect(
            String(decoding: json.bytes, as: UTF8.self)
                == #"{"bounds":[0.0001,0.00025,0.0005,0.001,0.0025,0.005,0.01,0.025,0.05,0.1,0.25,"#
                + #"0.5,1,2.5,5,10],"counts":[1,2,0,0,0,0,0,0,0,0,0,0,0,0,0,0,1],"sum":11.000302}"#
        )
        let lines = histogram.metrics(name: "x", help: "").map {
            "\($0.suffix) \($0.labels.first?.1 ?? "-") \($0.value)"
        }
        #expect(lines.prefix(2) == ["_bucket 0.0001 1.0", "_bucket 0.00025 3.0"])
        #expect(
            lines.suffix(4) == [
                "_bucket 10 3.0", "_bucket +Inf 4.0", "_sum - 11.000302", "_count - 4.0",
            ]
        )
    }

    @Test func `entries are timed until their commit, but not across a role change`() {
        var latencies = CommitLatency()
        latencies.appended(LogIndex(1), inGroupAt: 2, at: .zero)
        latencies.appended(LogIndex(2), inGroupAt: 2, at: .zero)
        latencies.committed(through: LogIndex(9), inGroupAt: 1, at: .zero + .seconds(1))
        latencies.committed(through: LogIndex(1), inGroupAt: 2, at: .zero + .milliseconds(3))
        latencies.forgetAppends(inGroupAt: 2)
        latencies.committed(through: LogIndex(2), inGroupAt: 2, at: .zero + .seconds(1))
        #expect(count(latencies.histogram) == 1)
        #expect(latencies.histogram.sumMicroseconds == 3_000)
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
