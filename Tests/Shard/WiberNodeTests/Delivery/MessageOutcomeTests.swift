import Testing
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberPeerProtocol
import WiberShardContext
import WiberSim

@testable import WiberNode

@Suite("How each message ends")
struct MessageOutcomeTests {
    private func activity(_ harness: NodeHarness, at node: Int = 0) throws -> ActivityReport {
        try #require(harness.explained(at: node).activity)
    }

    private func counts(_ harness: NodeHarness, at node: Int = 0) throws -> [UInt64] {
        let outcomes = try activity(harness, at: node).outcomes
        return [outcomes.acknowledged, outcomes.terminated, outcomes.givenUp, outcomes.deleted]
    }

    private func trouble(_ harness: NodeHarness, at node: Int = 0) -> TopicTrouble? {
        harness.machines[node].core?.healthSnapshot(of: nil, withNodeDetails: true).topics
            .first { $0.name == "S" }?.trouble
    }

    @Test(arguments: [#""max_deliver":1"#, #""max_deliver":1,"filter_subject":"s.a""#])
    func `every outcome is counted once, and survives a failover`(settings: String) throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3, #""max_msgs":5"#)
        harness.addConsumer(more: settings)
        harness.add(5)
        let leader = try #require(harness.leader("S"))
        let other = (leader + 1) % 3
        let worker = Worker(harness, on: other)
        for verdict in ["+ACK", "+TERM", "-NAK", "?"] {
            worker.take()
            worker.reply(verdict)
        }
        harness.run(for: .seconds(1))
        harness.add(6)  // The limit deletes the open message, and two unread ones.
        harness.run(for: .seconds(1))
        #expect(try counts(harness) == [1, 1, 1, 3])
        let info = try harness.explained()
        #expect(info.explanation.hasPrefix("The consumer has given up on 1 message"))
        #expect(info.activity?.lastExpiredMilliseconds != nil)
        harness.kill(leader)
        #expect(harness.run { harness.leader("S").map { $0 != leader } == true })
        #expect(try counts(harness, at: other) == [1, 1, 1, 3])
        #expect(try activity(harness, at: other).lastGivenUpMilliseconds != nil)
    }

    @Test func `the losses of an idle consumer are found after a restart`() throws {
        let harness = NodeHarness.stream(#""max_msgs":2"#)
        harness.add(4)
        harness.addConsumer()
        harness.add(5)
        harness.kill(0)
        harness.start(0)
        #expect(harness.becomesReady(0))
        #expect(try counts(harness) == [0, 0, 0, 5])
    }

    @Test func `the losses of an idle consumer with a filter outlast its leader`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3, #""max_msgs":2"#)
        harness.addConsumer(more: #""filter_subject":"s.a""#)
        harness.add(5)
        #expect(try counts(harness) == [0, 0, 0, 3])
        harness.run(for: .seconds(1))
        let leader = try #require(harness.leader("S"))
        harness.kill(leader)
        #expect(harness.run { harness.leader("S").map { $0 != leader } == true })
        let report = try activity(harness, at: (leader + 1) % 3)
        #expect(report.outcomes.deleted == 3 && report.lastExpiredMilliseconds != nil)
    }

    @Test func `a replaced message is no loss, but an expired one in the same topic is`() throws {
        let harness = NodeHarness.stream(#""max_msgs_per_subject":1,"max_msgs":2"#)
        harness.addConsumer()
        harness.add(3)
        var report = try activity(harness)
        #expect(report.outcomes.deleted == 2 && report.lastExpiredMilliseconds == nil)
        harness.store(letters: "bc")
        #expect(harness.administer(at: 0, .keep(topic: "S", newest: 1)) == .done)
        report = try activity(harness)
        #expect(report.outcomes.deleted == 4 && report.lastExpiredMilliseconds != nil)
    }

    @Test func `a purge counts as a deletion, but not as a loss to the limits`() throws {
        let harness = NodeHarness.stream(#""max_msgs":100"#)
        harness.addConsumer()
        harness.add(3)
        #expect(harness.administer(at: 0, .keep(topic: "S", newest: 1)) == .done)
        #expect(try counts(harness) == [0, 0, 0, 2])
        #expect(try activity(harness).lastExpiredMilliseconds == nil)
    }

    @Test func `given-up messages raise no ack rate`() throws {
        let harness = NodeHarness.stream(#""retention":"workqueue""#)
        harness.addConsumer(more: #""max_deliver":1"#)
        let worker = Worker(harness, on: 0)
        for _ in 0..<8 {
            harness.add(1)
            worker.take()
            worker.reply("-NAK")
            harness.run(for: .seconds(1))
        }
        let report = try activity(harness)
        #expect(report.ackRate == 0 && report.doneRate > 0 && report.givenUpKept == 8)
    }

    @Test func `every node learns that a topic refuses publishes`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 1, #""max_msgs":1,"discard":"new""#)
        harness.add(1)
        for _ in 0..<3 { #expect(harness.publish(node: 0, "s.a", "x") == nil) }
        #expect(harness.run { (0..<3).allSatisfy { trouble(harness, at: $0)?.refused == 3 } })
        let refusal = try #require(trouble(harness)?.refusal)
        #expect(refusal.outcome == .quotaOfMessages && refusal.streak == 3 && refusal.isOngoing)
        #expect(harness.administer(at: 0, .keep(topic: "S", newest: 0)) == .done)
        #expect(harness.run { trouble(harness)?.refusal?.isOngoing == false })
    }

    @Test func `a work queue reports the jobs that match no consumer`() throws {
        let harness = NodeHarness.stream(#""retention":"workqueue""#)
        harness.addConsumer(more: #""filter_subject":"s.a""#)
        harness.add(1)
        for _ in 0..<2 { #expect(harness.publish(node: 0, "s.typo", "x") != nil) }
        harness.add(1)
        harness.run(for: .seconds(1))
        #expect(trouble(harness)?.unmatched == 0)
        harness.run(for: .seconds(30))
        #expect(trouble(harness)?.unmatched == 2 && trouble(harness)?.firstUnmatched == Sequence(2))
    }

    @Test func `a lost object is blamed on the archive until it is back`() throws {
        let topic = TieredTopic()
        let harness = topic.harness
        topic.fill()
        let path = topic.path(try #require(topic.ranges.first).name)
        let object = harness.archive.objects.removeValue(forKey: path)
        harness.run(for: .seconds(35))
        harness.addConsumer()
        let worker = Worker(harness, on: 0)
        worker.pull("1")
        #expect(harness.run { trouble(harness)?.archiveProblem.contains("has no object") == true })
        let info = try harness.explained()
        #expect(info.condition == .archiveUnreadable && info.explanation.contains("has no object"))
        harness.archive.objects[path] = object
        #expect(worker.waitForMessages(1) && trouble(harness)?.archiveProblem == "")
    }

    @Test func `a follower never reports a commit index beyond the replicas`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        let follower = (try #require(harness.leader("S")) + 1) % 3
        for _ in 0..<10 {
            harness.add(1)
            harness.run(for: .milliseconds(60))
            let json = harness.machines[follower].core?.topicJSON("S") ?? []
            let text = String(decoding: json, as: UTF8.self)
            let commit = text.firstMatch(of: /"commit_index":(\d+)/).flatMap { Int($0.1) }
            let matches = text.matches(of: /"match_index":(\d+)/).compactMap { Int($0.1) }
            #expect(commit ?? .max <= matches.max() ?? 0, "\(text)")
        }
    }
}
