import Testing
import WiberBase
import WiberShardContext

@testable import WiberNode
@testable import WiberTransport

@Suite("Failovers with many topics and consumers")
struct ManyGroupsTests {
    private static let names = (0..<150).map { "t\($0)" }

    private func cluster() -> NodeHarness {
        var options = NodeHarness.Options()
        options.topics = Self.names.map { TopicConfiguration(name: ByteString($0), replicas: 3) }
        options.limits.checksConsistency = false
        options.limits.turnWork = 512 << 10
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("t149") })
        harness.run(for: .seconds(2))
        return harness
    }

    @Test func `the topics of a dead node need one election each, in short turns`() {
        let harness = cluster()
        let survivors = [1, 2].compactMap { harness.machines[$0].core }
        func elections() -> UInt64 {
            survivors.reduce(0) { $0 + $1.metric("wiber_raft_elections_total") }
        }
        let lostCount = Self.names.count { harness.leads($0, 0) }
        let before = elections()
        let probe = harness.now + .seconds(1)
        var (work, longest) = (survivors[0].inspector.work.groups, 0)
        harness.kill(0)
        _ = harness.run {
            let total = survivors[0].inspector.work.groups
            longest = max(longest, total - work)
            work = total
            return harness.now >= probe
        }
        #expect(Self.names.allSatisfy { harness.leads($0, 1) || harness.leads($0, 2) })
        #expect(elections() - before <= lostCount + 1)
        #expect(longest < 3 * (512 << 10))
    }

    @Test func `a large node that falls silent still loses its topics within two seconds`() {
        let harness = cluster()
        harness.isolate(0)
        harness.run(for: .seconds(2))
        #expect(!Self.names.contains { harness.leads($0, 0) })
        #expect(Self.names.allSatisfy { harness.leads($0, 1) || harness.leads($0, 2) })
    }

    @Test func `a list of all topics takes several turns, and keeps the order of replies`() {
        let harness = cluster()
        let client = harness.connect(to: 0)
        harness.ask(client, "TOPICS", "PING")
        let work = harness.work { client.replies.count == 2 }
        #expect(work.longestTurn < work.total / 2)
        #expect(client.replies.first?.ranges(of: #""first_sequence""#).count == Self.names.count)
        #expect(client.replies.last == "PONG")
    }

    @Test func `a new leader takes over its consumers in short turns, and keeps their messages`()
        throws
    {
        var options = NodeHarness.Options()
        options.limits.turnWork = 512 << 10
        let harness = NodeHarness(options)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        _ = harness.configure("CREATE", #""num_replicas":3,"retention":"interest""#)
        #expect(harness.run { harness.isSettled("S") })
        harness.addConsumers((0..<100).map { ("C\($0)", #""filter_subject":"s.\#($0)""#) })
        harness.store(subjects: ["s.0", "s.99", "s.none"])
        let old = try #require(harness.leader("S"))
        let survivors = [1, 2].compactMap { harness.machines[(old + $0) % 3].core?.inspector }
        let id = try #require(survivors[0].view(of: "S")?.id)
        var (work, longest) = (survivors.reduce(0) { $0 + $1.work.groups }, 0)
        harness.kill(old)
        let isTakenOver = harness.run {
            let total = survivors.reduce(0) { $0 + $1.work.groups }
            longest = max(longest, total - work, survivors.map(\.work.lastTurn).max() ?? 0)
            work = total
            return survivors.contains { $0.runningConsumerCount(of: id) != nil }
        }
        #expect(isTakenOver)
        #expect(survivors.contains { $0.runningConsumerCount(of: id) == 100 })
        #expect(longest < 2 * (512 << 10))
        harness.run(for: .seconds(1))
        #expect(harness.streams("INFO.S", at: (old + 1) % 3).number(of: "messages") == 2)
        #expect(harness.consumerAPI("INFO.S.C99", at: (old + 1) % 3).number(of: "num_pending") == 1)
    }

    @Test func `the grace of late heartbeats grows step by step, and ends with the overload`() {
        var (grace, now) = (HeartbeatGrace(), Instant.zero)
        func round(after gap: Instant.Span) -> Instant.Span {
            now = now + gap
            grace.update(gap: gap, at: now)
            return grace.span
        }
        #expect(round(after: .milliseconds(100)) == .seconds(0))
        // One long pause must not let a node keep its topics during the next one.
        #expect(round(after: .seconds(60)) == .milliseconds(400))
        #expect(round(after: .seconds(1)) == .milliseconds(800))
        for _ in 0..<20 { #expect(round(after: .seconds(1)) <= .seconds(2)) }
        #expect(grace.span == .seconds(2))
        for _ in 0..<1_000 { _ = round(after: .milliseconds(50)) }
        #expect(grace.span == .seconds(0))
    }
}
