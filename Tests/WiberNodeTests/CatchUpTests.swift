import Testing
import WiberBase
import WiberLog

@testable import WiberNode
@testable import WiberRepair
@testable import WiberShard

@Suite("A replica that lacks closed segments fetches them")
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

    /// Takes a node out while others fill some segments; says who led then.
    private func leaveBehind(_ harness: NodeHarness, _ place: Int, rounds: Int = 40) throws -> Int {
        harness.fill("news", rounds: 5)
        harness.kill(place)
        harness.fill("news", rounds: rounds)
        #expect(harness.run { harness.leader("news") != nil })
        return try #require(harness.leader("news"))
    }

    private func expectEqual(_ harness: NodeHarness) {
        #expect(harness.machines.compactMap(\.failure) == [])
        #expect(harness.run(within: .seconds(60)) { harness.isSettled("news") })
        for place in 1..<3 { #expect(harness.history("news", place) == harness.history("news", 0)) }
        #expect(harness.publish(node: 2, "news", "more") != nil)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `from a replica that does not lead, while the leader goes on`(seed: UInt64) throws {
        let harness = harness(seed: seed)
        let leader = try leaveBehind(harness, 2)
        let other = 1 - leader
        harness.start(2)
        expectEqual(harness)
        #expect(harness.counter("catch_ups", 2) >= 1)
        #expect(harness.counter("catch_up_bytes", 2) > 4 << 10)
        #expect(harness.counter("repairs_served", other) > 0)
        #expect(harness.counter("repairs_served", leader) == 0)
        // It is on its own disk.
        harness.cutPower(2)
        harness.start(2)
        expectEqual(harness)
    }

    @Test func `who lacks little is sent it`() throws {
        let harness = harness(catchUpBytes: 1 << 20)
        _ = try leaveBehind(harness, 2)
        harness.start(2)
        expectEqual(harness)
        #expect(harness.counter("catch_ups", 2) == 0)
    }

    @Test func `from the leader if the other replica is not there`() throws {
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
    func `in parts while others publish, and at once when nobody does`(seed: UInt64) throws {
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
    func `who was away in the middle of it goes on to fetch`(seed: UInt64) throws {
        let harness = harness(seed: seed)
        _ = try leaveBehind(harness, 2, rounds: 300)
        harness.start(2)
        #expect(harness.run { harness.counter("catch_up_bytes", 2) > 3_000 })
        harness.kill(2)
        harness.run(for: .seconds(2))  // Longer than a leader waits for one that gets no further.
        harness.start(2)
        expectEqual(harness)
        #expect(harness.counter("catch_ups", 2) > 0)
    }

    @Test func `the parts grow as long as commits hardly feel it, and the pauses when they do`() {
        var pace = CatchUpPace()
        var now = Instant.zero + .seconds(10)
        /// Two seconds in which a commit takes 1 ms, and so many while others fetch.
        func round(_ milliseconds: UInt64, isFetching: Bool = true) -> UInt64 {
            for step in 0..<99 as Range<UInt64> {
                let start = now + .milliseconds(step * 20)
                pace.sweep(at: start)
                let isOpen = isFetching && pace.mayOffer(at: start)
                if isOpen { pace.offered() }
                pace.appended(LogIndex(step), of: GroupID(7), at: start)
                let end = start + .milliseconds(isOpen ? milliseconds : 1)
                pace.committed(GroupID(7), through: LogIndex(step), at: end)
            }
            now = now + .seconds(2)
            pace.sweep(at: now)
            return pace.percent
        }
        #expect((0..<6).map { _ in round(1) } == [100, 200, 400, 800, 1_600, 1_600])
        #expect(pace.stretched(20) == 20)
        #expect((0..<2).map { _ in round(2) } == [800, 400])
        #expect((0..<9).map { _ in round(2) }.last == 20)
        #expect(pace.stretched(20) == 100)
        #expect(round(1) == 40 && round(1, isFetching: false) == 50)
    }

    @Test func `who waits for one small message after the other is spared, too`() {
        var load = PublishLoad()
        let now = Instant.zero + .seconds(5)
        load.note(0, at: now)
        load.waited(.milliseconds(8))
        load.note(400, at: now + .milliseconds(100))
        #expect(load.isIdle)
        for _ in 0..<20 { load.waited(.milliseconds(4)) }
        load.note(4_400, at: now + .milliseconds(200))
        #expect(!load.isIdle)
    }

    @Test func `the load is what the log gets in a tenth of a second`() {
        var load = PublishLoad()
        #expect(load.isIdle)
        var now = Instant.zero + .seconds(5)
        load.note(1 << 30, at: now)
        for step in 1...20 as ClosedRange<UInt64> {
            now = now + .milliseconds(20)
            load.note(1 << 30 + step << 20, at: now)
        }
        #expect(load.bytes == 5 << 20 && load.fetchable(in: .milliseconds(20)) == 2 << 20)
        load.note(1 << 30 + 20 << 20, at: now + .milliseconds(900))
        #expect(!load.isIdle)
        load.note(1 << 30 + 20 << 20, at: now + .seconds(1))
        #expect(load.isIdle && load.fetchable(in: .milliseconds(0)) == 0)
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func `a leader that goes meanwhile is followed by another one`(seed: UInt64) throws {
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
    func `a power cut while it fetches loses nothing that it has acknowledged`(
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
