import TestDisk
import Testing
import WiberBackup
import WiberBase
import WiberLog
import WiberMeta

@testable import WiberNode
@testable import WiberShardContext

@Suite("Recovery from a lost majority")
struct RecoveryTests {
    /// Three nodes with `news` on all of them, and `solo` on n1 only.
    private func cluster() -> NodeHarness {
        var solo = TopicConfiguration(name: "solo", replicas: 1)
        solo.placement.tags = ["first"]
        var options = NodeHarness.Options()
        options.tags = [["first"]]
        options.topics = [
            TopicConfiguration(name: "news", replicas: 3), solo,
            TopicConfiguration(name: "old", replicas: 3),
        ]
        let harness = NodeHarness(options)
        #expect(
            harness.run {
                harness.isSettled("news") && harness.publish(node: 2, "solo", "one") != nil
            }
        )
        return harness
    }

    private func recover(_ harness: NodeHarness, _ nodeIndex: Int) throws {
        for other in harness.machines.indices { harness.kill(other) }
        try harness.recover(nodeIndex)
        harness.start(nodeIndex)
        #expect(harness.becomesReady(nodeIndex), "\(harness.logLines.suffix(10))")
    }

    @Test(arguments: [0, 3])
    func `the survivor keeps messages, times and IDs, with either configuration`(listed: Int) throws
    {
        let harness = cluster()
        harness.fill("news", rounds: 30)
        #expect(harness.ask(node: 2, "PUBID news id-1 once") == ["OK 301"])
        #expect(harness.administer(at: 2, .remove(topic: "news", Sequence(7))) == .done)
        #expect(harness.administer(at: 2, .deleteTopic(name: "old")) == .done)
        #expect(harness.run { harness.isSettled("news") })
        let before = harness.history("news", 2)
        harness.machines[2].listed = listed
        try recover(harness, 2)
        #expect(harness.history("news", 2) == before)
        #expect(harness.ask(node: 2, "PUBID news id-1 twice") == ["OK 301 duplicate"])
        #expect(harness.publish(node: 2, "news", "more") == 302)
        #expect(harness.machines[2].core?.topicJSON("old") == nil)
    }

    @Test func `the uncommitted tail is kept`() throws {
        let harness = cluster()
        let leader = try #require(harness.leader("news"))
        for other in 0..<3 where other != leader { harness.machines[other].isDiskHung = true }
        let client = harness.connect(to: leader)
        harness.ask(client, ["PUB news uncommitted"])
        harness.run(for: .milliseconds(50))
        #expect(client.replies.isEmpty)
        try recover(harness, leader)
        #expect(harness.messages("news", leader).map(\.text) == ["uncommitted"])
    }

    @Test func `a topic without a local replica is lost until it is restored`() throws {
        let harness = cluster()
        let backup = harness.backUp("solo", at: 0)
        try recover(harness, 2)
        try recover(harness, 2)
        for request in ["PUB solo x", "PUB solo.eu x", "HISTORY solo", "SUB solo"] {
            let reply = harness.ask(node: 2, request).joined()
            #expect(reply.hasPrefix("ERR LOST Topic solo was lost"), "\(request): \(reply)")
        }
        #expect(harness.ask(node: 2, "STATS solo").joined().contains(#""lost":true"#))
        let create = AdminCommand.createTopic(TopicConfiguration(name: "solo", replicas: 1))
        for command in [create, .setReplicas(name: "solo", 1), .beginBackup(topic: "solo")] {
            let outcome = harness.administer(at: 2, command)
            #expect("\(outcome ?? .done)".contains("was lost"), "\(command)")
        }
        var topic = try NodeHarness.topic(backup).restored(as: "solo")
        topic.placement.tags = []
        #expect(harness.administer(at: 2, .createTopic(topic)) == .done)
        for block in backup.dropFirst() {
            #expect(harness.importBlock(block, to: "solo", at: 2) == .done)
        }
        #expect(harness.administer(at: 2, .finishRestore(topic: "solo")) == .done)
        #expect(harness.publish(node: 2, "solo", "two") == 2)
    }

    @Test func `a lost topic can be deleted`() throws {
        let harness = cluster()
        try recover(harness, 2)
        #expect(harness.administer(at: 2, .deleteTopic(name: "solo")) == .done)
        #expect(harness.machines[2].core?.topicJSON("solo") == nil)
    }

    @Test(arguments: [[0], [0, 1]])
    func `old members are refused, and cannot stop the recovered node`(old: [Int]) throws {
        let harness = cluster()
        try recover(harness, 2)
        for nodeIndex in old { harness.start(nodeIndex) }
        harness.run(for: .seconds(15))
        #expect(harness.machines[2].failure == nil && harness.becomesReady(2))
        #expect(harness.machines[2].core?.meta.nodes.count == 1)
        #expect(harness.logLines.contains { $0.contains("was replaced by `wiber data recover`") })
        if old.count == 1 { #expect(harness.machines[0].failure?.contains("was replaced") == true) }
    }

    @Test func `a damaged single-replica topic leaves its node healthy, and can be salvaged`()
        throws
    {
        let harness = cluster()
        harness.fill("solo")
        harness.kill(0)
        try harness.machines[0].disk.remove(
            try #require(harness.segments("solo", 0).dropFirst().first)
        )
        let salvage = try NodeSalvage(harness.machines[0].disk)
        harness.start(0)
        #expect(harness.becomesReady(0))
        #expect(harness.machines[0].core?.store.logs.impairedGroups.count == 1)
        let reply = harness.ask(node: 0, "PUB solo x").joined()
        #expect(reply.contains("its only replica is damaged"), "\(reply)")
        #expect(harness.administer(at: 0, .deleteTopic(name: "solo")) == .done)
        let topic = try #require(salvage.topics.first { $0.configuration.name == "solo" })
        #expect(topic.gaps.count == 1)
        try harness.restore(try topic.blocks(), as: "solo", at: 0)
        #expect(harness.run { harness.machines[0].core?.store.logs.impairedGroups.isEmpty == true })
        #expect(harness.publish(node: 0, "solo", "more") == 902)
    }

    @Test func `errors without a majority point to the how-to page`() {
        let harness = cluster()
        harness.kill(0)
        harness.kill(1)
        harness.run(for: .seconds(10))
        let texts = harness.ask(node: 2, "PUB news x", "HISTORY news", "PUB new x", "HISTORY other")
        #expect(texts.count == 4)
        for text in texts + [harness.machines[2].core?.readiness() ?? ""] {
            #expect(text.contains(RecoveryAdvice.page), "\(text)")
        }
    }
}
