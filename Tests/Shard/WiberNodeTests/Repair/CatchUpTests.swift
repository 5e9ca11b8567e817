import Testing
import WiberBase
import WiberLog

@testable import WiberNode
@testable import WiberShardContext

@Suite("Catch-up by fetching closed segments")
struct CatchUpTests {
    private func harness(
        seed: UInt64 = 1,
        catchUpBytes: Int = 1,
        stepBytes: Int = 1 << 20
    ) -> NodeHarness {
        var options = NodeHarness.Options()
        options.seed = seed
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        options.log.segmentSize = 4 << 10
        options.limits.catchUpBytes = catchUpBytes
        options.limits.catchUpPatience = .seconds(1)
        options.limits.catchUpStepBytes = stepBytes
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        return harness
    }

    /// Stops a node while the others fill some segments, and returns their leader.
    private func leaveBehind(
        _ harness: NodeHarness,
        _ nodeIndex: Int,
        rounds: Int = 40
    ) throws -> Int {
        harness.fill("news", rounds: 5)
        harness.kill(nodeIndex)
        harness.fill("news", rounds: rounds)
        #expect(harness.run { harness.leader("news") != nil })
        return try #require(harness.leader("news"))
    }

    private func expectEqual(_ harness: NodeHarness) {
        #expect(harness.machines.compactMap(\.failure) == [])
        #expect(harness.run(within: .seconds(60)) { harness.isSettled("news") })
        for nodeIndex in 1..<3 {
            #expect(harness.history("news", nodeIndex) == harness.history("news", 0))
        }
        #expect(harness.publish(node: 2, "news", "more") != nil)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `a lagging replica fetches from a follower, not from the leader`(seed: UInt64) throws {
        let harness = harness(seed: seed)
        let leader = try leaveBehind(harness, 2)
        let other = 1 - leader
        harness.start(2)
        expectEqual(harness)
        #expect(harness.counter("catch_ups", 2) >= 1)
        #expect(harness.counter("catch_up_bytes", 2) > 4 << 10)
        #expect(harness.counter("repairs_served", other) > 0)
        #expect(harness.counter("repairs_served", leader) == 0)
        // The fetched segments are durable.
        harness.cutPower(2)
        harness.start(2)
        expectEqual(harness)
    }

    @Test func `a replica that lags only slightly gets entries instead`() throws {
        let harness = harness(catchUpBytes: 1 << 20)
        _ = try leaveBehind(harness, 2)
        harness.start(2)
        expectEqual(harness)
        #expect(harness.counter("catch_ups", 2) == 0)
    }

    @Test func `a replica fetches from the leader if the other follower is down`() throws {
        let harness = harness()
        let leader = try leaveBehind(harness, 2)
        harness.start(2)
        harness.kill(1 - leader)
        #expect(
            harness.run(within: .seconds(60)) {
                harness.applied("news", 2) == harness.applied("news", leader)
            }
        )
        #expect(harness.counter("catch_ups", 2) >= 1)
        harness.start(1 - leader)
        expectEqual(harness)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `fetching is paced only while clients publish`(seed: UInt64) throws {
        let harness = harness(seed: seed, stepBytes: 2 << 10)
        _ = try leaveBehind(harness, 2, rounds: 300)
        harness.start(2)
        harness.fill("news", rounds: 200)
        #expect((0..<2).contains { harness.counter("catch_up_paced_offers", $0) > 0 })
        expectEqual(harness)
        #expect(harness.counter("catch_up_bytes", 2) > 0)
        harness.kill(2)
        harness.fill("news", rounds: 80)
        harness.run(for: .seconds(2))
        let paced = (0..<2).map { harness.counter("catch_up_paced_offers", $0) }
        harness.start(2)
        expectEqual(harness)
        #expect((0..<2).map { harness.counter("catch_up_paced_offers", $0) } == paced)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `a replica that restarts during a fetch resumes fetching`(seed: UInt64) throws {
        let harness = harness(seed: seed)
        _ = try leaveBehind(harness, 2, rounds: 300)
        harness.start(2)
        #expect(harness.run { harness.counter("catch_up_bytes", 2) > 3_000 })
        harness.kill(2)
        harness.run(for: .seconds(2))  // Longer than a leader waits for a stalled fetch.
        harness.start(2)
        expectEqual(harness)
        #expect(harness.counter("catch_ups", 2) > 0)
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func `a failover during a fetch does not stop the catch-up`(seed: UInt64) throws {
        let harness = harness(seed: seed)
        let leader = try leaveBehind(harness, 2, rounds: 80)
        harness.start(2)
        _ = harness.run { harness.counter("catch_up_bytes", 2) > 0 }
        harness.kill(leader)
        #expect(harness.run(within: .seconds(20)) { harness.leader("news") == 1 - leader })
        harness.start(leader)
        expectEqual(harness)
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func `a power cut during a fetch loses no acknowledged entry`(
        seed: UInt64
    ) throws {
        let harness = harness(seed: seed)
        _ = try leaveBehind(harness, 2, rounds: 80)
        for round in 1...4 as ClosedRange<UInt64> {
            harness.start(2)
            _ = harness.run { harness.counter("catch_up_bytes", 2) > round * 3_000 }
            harness.cutPower(2)
        }
        harness.start(2)
        expectEqual(harness)
    }
}
