import Testing
import WiberBase
import WiberSettings
import WiberTopic

@testable import WiberBroker
@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

@Suite("Deletions inside a topic")
struct RemovalTests {
    private func harness(
        seed: UInt64 = 1,
        _ change: (inout TopicConfiguration) -> Void = { _ in }
    ) -> NodeHarness {
        NodeHarness.news(seed: seed, change)
    }

    private func status(_ harness: NodeHarness, _ nodeIndex: Int) -> String {
        String(decoding: harness.machines[nodeIndex].core?.topicJSON("news") ?? [], as: UTF8.self)
    }

    private func restartAll(_ harness: NodeHarness) {
        for nodeIndex in 0..<3 { harness.cutPower(nodeIndex) }
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        #expect(harness.run { harness.isSettled("news") })
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `a per-subject limit holds on every node after failover and restart`(
        seed: UInt64
    ) throws {
        let harness = harness(seed: seed) { $0.retention.maxPerSubject = 2 }
        for round in 0..<10 {
            for nodeIndex in 0..<3 {
                let replies = harness.ask(
                    node: nodeIndex,
                    "PUB news.a \(round)",
                    "PUB news.b \(round)",
                    "PUB news \(round)"
                )
                #expect(replies.count == 3)
            }
        }
        let kept = Array(UInt64(85)...90)
        #expect(harness.run { (0..<3).allSatisfy { harness.firstSequence("news", $0) == 85 } })
        for nodeIndex in 0..<3 { #expect(harness.sequences(nodeIndex) == kept) }
        harness.kill(try #require(harness.leader("news")))
        #expect(harness.run { harness.leader("news") != nil })
        let living = try #require((0..<3).first { harness.machines[$0].core != nil })
        #expect(harness.publish(node: living, "news.b", "last") == 91)
        restartAll(harness)
        for nodeIndex in 0..<3 {
            #expect(harness.run { harness.sequences(nodeIndex) == [85, 87, 88, 89, 90, 91] })
            #expect(status(harness, nodeIndex).contains("\"messages\":6,"))
            #expect(status(harness, nodeIndex).contains("\"removed\":1,"))
        }
    }

    @Test(arguments: 1...8 as ClosedRange<UInt64>)
    func `a per-subject limit holds from a cluster's first message`(seed: UInt64) throws {
        var options = NodeHarness.Options()
        options.seed = seed
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        options.topics[0].retention.maxPerSubject = 2
        let harness = NodeHarness(options)
        #expect(harness.run { harness.leader("news") != nil })
        let leader = try #require(harness.leader("news"))
        #expect(harness.ask(node: leader, "PUB news 1", "PUB news 2", "PUB news 3").last == "OK 3")
        #expect(harness.firstSequence("news", leader) == 2)
    }

    @Test func `a message can be removed at any position`() throws {
        let harness = harness()
        harness.fill("news")
        let leader = try #require(harness.leader("news"))
        #expect(harness.isCold("news", leader))
        for sequence in [5, 6, 450, 900] as [UInt64] {
            let nodeIndex = Int(sequence) % 3
            #expect(
                harness.administer(at: nodeIndex, .remove(topic: "news", Sequence(sequence)))
                    == .done
            )
        }
        let kept = (UInt64(1)...900).filter { ![5, 6, 450, 900].contains($0) }
        for nodeIndex in 0..<3 {
            #expect(harness.run { harness.sequences(nodeIndex) == kept })
            #expect(status(harness, nodeIndex).contains("\"messages\":896,"))
        }
        restartAll(harness)
        for nodeIndex in 0..<3 { #expect(harness.sequences(nodeIndex) == kept) }
        #expect(harness.administer(at: 0, .remove(topic: "news", Sequence(1))) == .done)
        #expect(harness.administer(at: 0, .remove(topic: "news", Sequence(2))) == .done)
        #expect(harness.run { harness.firstSequence("news", 1) == 3 })
        for sequence in [0, 1, 5, 901, .max] as [UInt64] {
            let outcome = harness.administer(at: 1, .remove(topic: "news", Sequence(sequence)))
            guard let text = outcome?.refusal else {
                Issue.record("\(sequence): \(String(describing: outcome))")
                continue
            }
            #expect(text.contains("Message \(sequence) is not in topic"))
        }
        #expect(harness.publish(node: 2, "news", "next") == 901)
    }

    @Test func `removed sequences are listed as ranges, in pages`() throws {
        let harness = harness()
        let client = harness.connect(to: 0)
        harness.ask(client, (0..<4_500).map { "PUB news.\($0 % 2) \($0)" })
        #expect(harness.answers(client).count == 4_500)
        #expect(harness.message(.removed(from: .zero), at: 1) == #"{"removed":[]}"#)
        for sequence in [4, 5, 6, 4_400] as [UInt64] {
            #expect(harness.administer(at: 1, .remove(topic: "news", Sequence(sequence))) == .done)
        }
        let some = harness.message(.removed(from: Sequence(5)), at: 2)
        #expect(some == #"{"removed":[[5,6],[4400,4400]]}"#)
        let purge = AdminCommand.purgeSubject(
            topic: "news",
            subject: "news.1",
            before: nil,
            keep: 0
        )
        #expect(harness.administer(at: 1, purge) == .done)
        let page = harness.message(.removed(from: Sequence(7)), at: 0)
        #expect(page.hasPrefix(#"{"removed":[[8,8],[10,10],"#), "\(page.prefix(60))")
        #expect(page.hasSuffix(#"[2006,2006]],"next":2007}"#), "\(page.suffix(60))")
    }

    @Test func `a purge by subject can keep the newest messages of each`() {
        let harness = harness()
        harness.fill("news", rounds: 30)
        let client = harness.connect(to: 0)
        harness.ask(client, (0..<60).map { "PUB news.\(["a", "b", "c.d"][$0 % 3]) \($0)" })
        #expect(harness.answers(client).count == 60)
        func purge(_ subject: String, before: UInt64? = nil, keep: UInt64) -> AdminOutcome? {
            let before = before.map { Sequence($0) }
            return harness.administer(
                at: 1,
                .purgeSubject(topic: "news", subject: subject, before: before, keep: keep)
            )
        }
        #expect(purge("news.*", keep: 2) == .done)
        let left = Array(UInt64(1)...300) + (301...360).filter { ($0 - 301) % 3 == 2 || $0 > 354 }
        #expect(harness.sequences(1) == left)
        #expect(purge("news", before: 300, keep: 0) == .done)
        #expect(purge("news.nobody", keep: 0) == .done)
        #expect(harness.sequences(0) == left.filter { $0 >= 300 })
        #expect(harness.run { (0..<3).allSatisfy { harness.firstSequence("news", $0) == 300 } })
        restartAll(harness)
        for nodeIndex in 0..<3 {
            #expect(harness.sequences(nodeIndex) == left.filter { $0 >= 300 })
        }
        guard let text = purge("news..a", keep: 0)?.refusal else {
            Issue.record("an invalid subject was accepted")
            return
        }
        #expect(text.contains("Invalid subject: use tokens"))
    }

    @Test func `the first purge by subject completes even if nothing matches`() {
        let harness = harness()
        #expect(harness.publish(node: 0, "news.a", "text") == 1)
        let none = "news.b"
        let purge = AdminCommand.purgeSubject(topic: "news", subject: none, before: nil, keep: 0)
        #expect(harness.administer(at: 1, purge) == .done)
        #expect(harness.sequences(0) == [1])
    }

    @Test func `a new limit takes effect immediately`() {
        let harness = harness()
        let client = harness.connect(to: 0)
        harness.ask(client, (0..<90).map { "PUB news.\($0 % 9) \($0)" })
        #expect(harness.answers(client).count == 90)
        var changes = TopicChanges()
        changes["retention.max_per_subject"] = .number(1)
        #expect(harness.administer(at: 2, .updateTopic(name: "news", changes)) == .done)
        #expect(harness.run { (0..<3).allSatisfy { harness.firstSequence("news", $0) == 82 } })
        for nodeIndex in 0..<3 { #expect(harness.sequences(nodeIndex) == Array(82...90)) }
    }

    @Test func `a limit that is toggled during indexing counts all messages`() {
        let harness = harness()
        let client = harness.connect(to: 0)
        let text = String(repeating: "x", count: 80)
        for round in 0..<90 {
            harness.ask(client, (0..<10).map { "PUB news.\($0) \(round)-\(text)" })
            _ = harness.answers(client)
        }
        #expect(harness.run { (0..<3).allSatisfy { harness.isCold("news", $0) } })
        for step in 0..<9 {
            var changes = TopicChanges()
            changes["retention.max_per_subject"] = TopicValue(step.isMultiple(of: 2) ? 1 : nil)
            #expect(harness.administer(at: 0, .updateTopic(name: "news", changes)) == .done)
        }
        #expect(harness.run { (0..<3).allSatisfy { harness.firstSequence("news", $0) == 891 } })
        for nodeIndex in 0..<3 { #expect(harness.sequences(nodeIndex) == Array(891...900)) }
    }

    @Test func `a stale read for a restarted subject index is ignored`() throws {
        let harness = harness()
        for (position, subject) in ["a", "b", "c"].enumerated() {
            #expect(harness.publish(node: 0, "news.\(subject)", "text") == UInt64(position + 1))
        }
        let leader = try #require(harness.leader("news"))
        let core = try #require(harness.machines[leader].core)
        let slot = try #require(core.slotOfName[Array("news".utf8)])
        core.groups[slot].topic.askForIndex()
        #expect(IndexFeed.prepareRead(in: &core.groups[slot].topic) == Sequence(1))
        core.broker.indexer.finishIndexRead(
            core.groups[slot].id,
            .max,
            harness.chunks("news", leader).suffix(1)
        )
        let expected = "Nats-Expected-Last-Subject-Sequence: 1"
        let client = harness.natsClient(leader)
        #expect(harness.run { harness.publish(client, "news.a", expected).contains("\"seq\":4") })
    }

    // MARK: Conditional publishes and rollups

    @Test(arguments: 0..<3)
    func `a publish is refused if the expected last sequence is wrong`(nodeIndex: Int) {
        let harness = harness { $0.allowsRollup = true }
        #expect(harness.publish(node: 0, "news.a", "1") == 1)
        #expect(harness.publish(node: 1, "news.b", "2") == 2)
        let client = harness.natsClient(nodeIndex)
        let last = "Nats-Expected-Last-Sequence"
        let ofSubject = "Nats-Expected-Last-Subject-Sequence"
        let wrong = harness.publish(client, "news.a", "\(last): 1")
        #expect(wrong.contains("\"err_code\":10071,\"description\":\"wrong last sequence: 2\""))
        #expect(harness.publish(client, "news.a", "\(last): 2").contains("\"seq\":3"))
        // The first such publish makes the leader build its subject index.
        #expect(
            harness.run { harness.publish(client, "news.b", "\(ofSubject): 9").contains("10071") }
        )
        #expect(harness.publish(client, "news.b", "\(ofSubject): 3").contains("sequence: 2"))
        #expect(harness.publish(client, "news.b", "\(ofSubject): x").contains("sequence: 2"))
        #expect(harness.publish(client, "news.b", "\(ofSubject): 2").contains("\"seq\":4"))
        #expect(harness.publish(client, "news.c", "\(ofSubject): 1").contains("sequence: 0"))
        #expect(harness.publish(client, "news.c", "\(ofSubject): 0").contains("\"seq\":5"))
        #expect(harness.publish(client, "news.c", "Nats-Expected-Stream: old").contains("10060"))
        #expect(harness.publish(client, "news.c", "Nats-Rollup: what").contains("10111"))
        #expect(harness.sequences(nodeIndex) == [1, 2, 3, 4, 5])
        #expect(harness.publish(client, "news.a", "Nats-Rollup: sub").contains("\"seq\":6"))
        #expect(
            harness.run {
                harness.isSettled("news") && harness.firstSequence("news", nodeIndex) == 2
            }
        )
        #expect(harness.sequences(nodeIndex) == [2, 4, 5, 6])
        #expect(harness.publish(client, "news.b", "Nats-Rollup: all").contains("\"seq\":7"))
        #expect(
            harness.run {
                harness.isSettled("news") && harness.firstSequence("news", nodeIndex) == 7
            }
        )
        #expect(harness.sequences(nodeIndex) == [7])
    }

    @Test func `a topic that forbids rollups keeps its messages`() {
        let harness = harness()
        #expect(harness.publish(node: 0, "news", "1") == 1)
        let client = harness.natsClient(2)
        #expect(harness.publish(client, "news", "Nats-Rollup: all").contains("10111"))
        #expect(harness.sequences(0) == [1])
    }
}
