import Testing
import WiberBase
import WiberLog

@testable import WiberNode

@Suite("A replica that lacks closed segments fetches them")
struct CatchUpTests {
    private func lab(
        seed: UInt64 = 1,
        catchUpBytes: Int = 1,
        stepBytes: Int = 1 << 20
    ) -> NodeLab {
        var options = NodeLab.Options()
        options.seed = seed
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        options.log.segmentSize = 4 << 10
        options.limits.catchUpBytes = catchUpBytes
        options.limits.catchUpPatience = .seconds(1)
        options.limits.catchUpStepBytes = stepBytes
        let lab = NodeLab(options)
        #expect(lab.run { lab.isSettled("news") })
        return lab
    }

    /// Takes a node out while others fill some segments; says who led then.
    private func leaveBehind(_ lab: NodeLab, _ place: Int, rounds: Int = 40) throws -> Int {
        lab.fill("news", rounds: 5)
        lab.kill(place)
        lab.fill("news", rounds: rounds)
        #expect(lab.run { lab.leader("news") != nil })
        return try #require(lab.leader("news"))
    }

    private func expectEqual(_ lab: NodeLab) {
        #expect(lab.machines.compactMap(\.failure) == [])
        #expect(lab.run(within: .seconds(60)) { lab.isSettled("news") })
        for place in 1..<3 { #expect(lab.history("news", place) == lab.history("news", 0)) }
        #expect(lab.publish(node: 2, "news", "more") != nil)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `from a replica that does not lead, while the leader goes on`(seed: UInt64) throws {
        let lab = lab(seed: seed)
        let leader = try leaveBehind(lab, 2)
        let other = 1 - leader
        lab.start(2)
        expectEqual(lab)
        #expect(lab.counters(2).catchUps >= 1)
        #expect(lab.counters(2).catchUpBytes > 4 << 10)
        #expect(lab.counters(other).repairsServed > 0)
        #expect(lab.counters(leader).repairsServed == 0)
        // It is on its own disk.
        lab.cutPower(2)
        lab.start(2)
        expectEqual(lab)
    }

    @Test func `who lacks little is sent it`() throws {
        let lab = lab(catchUpBytes: 1 << 20)
        _ = try leaveBehind(lab, 2)
        lab.start(2)
        expectEqual(lab)
        #expect(lab.counters(2).catchUps == 0)
    }

    @Test func `from the leader if the other replica is not there`() throws {
        let lab = lab()
        let leader = try leaveBehind(lab, 2)
        lab.start(2)
        lab.kill(1 - leader)
        #expect(
            lab.run(within: .seconds(60)) { lab.applied("news", 2) == lab.applied("news", leader) }
        )
        #expect(lab.counters(2).catchUps >= 1)
        lab.start(1 - leader)
        expectEqual(lab)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `in parts while others publish, and at once when nobody does`(seed: UInt64) throws {
        let lab = lab(seed: seed, stepBytes: 2 << 10)
        _ = try leaveBehind(lab, 2, rounds: 300)
        lab.start(2)
        lab.fill("news", rounds: 200)
        #expect((0..<2).contains { lab.counters($0).catchUpPacedOffers > 0 })
        expectEqual(lab)
        #expect(lab.counters(2).catchUpBytes > 0)
        lab.kill(2)
        lab.fill("news", rounds: 80)
        lab.run(for: .seconds(2))
        let paced = (0..<2).map { lab.counters($0).catchUpPacedOffers }
        lab.start(2)
        expectEqual(lab)
        #expect((0..<2).map { lab.counters($0).catchUpPacedOffers } == paced)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `who was away in the middle of it goes on to fetch`(seed: UInt64) throws {
        let lab = lab(seed: seed)
        _ = try leaveBehind(lab, 2, rounds: 300)
        lab.start(2)
        #expect(lab.run { lab.counters(2).catchUpBytes > 3_000 })
        lab.kill(2)
        lab.run(for: .seconds(2))  // Longer than a leader waits for one that gets no further.
        lab.start(2)
        expectEqual(lab)
        #expect(lab.counters(2).catchUps > 0)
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
        let lab = lab(seed: seed)
        let leader = try leaveBehind(lab, 2, rounds: 80)
        lab.start(2)
        _ = lab.run { lab.counters(2).catchUpBytes > 0 }
        lab.kill(leader)
        #expect(lab.run(within: .seconds(20)) { lab.leader("news") == 1 - leader })
        lab.start(leader)
        expectEqual(lab)
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func `a power cut while it fetches loses nothing that it has acknowledged`(
        seed: UInt64
    ) throws {
        let lab = lab(seed: seed)
        _ = try leaveBehind(lab, 2, rounds: 80)
        for round in 1...4 as ClosedRange<UInt64> {
            lab.start(2)
            _ = lab.run { lab.counters(2).catchUpBytes > round * 3_000 }
            lab.cutPower(2)
        }
        lab.start(2)
        expectEqual(lab)
    }
}
