import TestDisk
import Testing
import WiberBackup
import WiberBase
import WiberLog
import WiberMeta

@testable import WiberNode

@Suite("Recovery from a lost majority")
struct RecoveryTests {
    /// Three nodes with `news` on all of them, and `solo` on n1 only.
    private func cluster() -> NodeLab {
        var solo = TopicConfiguration(name: "solo", replicas: 1)
        solo.placement.tags = ["first"]
        var options = NodeLab.Options()
        options.tags = [["first"]]
        options.topics = [
            TopicConfiguration(name: "news", replicas: 3), solo,
            TopicConfiguration(name: "old", replicas: 3),
        ]
        let lab = NodeLab(options)
        #expect(lab.run { lab.isSettled("news") && lab.publish(node: 2, "solo", "one") != nil })
        return lab
    }

    private func recover(_ lab: NodeLab, _ place: Int) throws {
        for other in lab.machines.indices { lab.kill(other) }
        try lab.recover(place)
        lab.start(place)
        #expect(lab.becomesReady(place), "\(lab.story.suffix(10))")
    }

    @Test(arguments: [0, 3])
    func `the survivor keeps messages, times and IDs, with either configuration`(listed: Int) throws
    {
        let lab = cluster()
        lab.fill("news", rounds: 30)
        #expect(lab.ask(node: 2, "PUBID news id-1 once") == ["OK 301"])
        #expect(lab.administer(at: 2, .remove(topic: "news", Sequence(7))) == .done)
        #expect(lab.administer(at: 2, .deleteTopic(name: "old")) == .done)
        #expect(lab.run { lab.isSettled("news") })
        let before = lab.history("news", 2)
        lab.machines[2].listed = listed
        try recover(lab, 2)
        #expect(lab.history("news", 2) == before)
        #expect(lab.ask(node: 2, "PUBID news id-1 twice") == ["OK 301 duplicate"])
        #expect(lab.publish(node: 2, "news", "more") == 302)
        #expect(lab.machines[2].core?.topicJSON("old") == nil)
    }

    @Test func `the uncommitted tail is kept`() throws {
        let lab = cluster()
        let leader = try #require(lab.leader("news"))
        for other in 0..<3 where other != leader { lab.machines[other].isDiskHung = true }
        let client = lab.connect(to: leader)
        lab.ask(client, ["PUB news uncommitted"])
        lab.run(for: .milliseconds(50))
        #expect(client.replies.isEmpty)
        try recover(lab, leader)
        #expect(lab.messages("news", leader).map(\.text) == ["uncommitted"])
    }

    @Test func `a topic without a local replica is lost until it is restored`() throws {
        let lab = cluster()
        let backup = lab.backUp("solo", at: 0)
        try recover(lab, 2)
        try recover(lab, 2)
        for request in ["PUB solo x", "PUB solo.eu x", "HISTORY solo", "SUB solo"] {
            let reply = lab.ask(node: 2, request).joined()
            #expect(reply.hasPrefix("ERR LOST Topic solo was lost"), "\(request): \(reply)")
        }
        #expect(lab.ask(node: 2, "STATS solo").joined().contains(#""lost":true"#))
        let create = AdminCommand.createTopic(TopicConfiguration(name: "solo", replicas: 1))
        for command in [create, .setReplicas(name: "solo", 1), .beginBackup(topic: "solo")] {
            let outcome = lab.administer(at: 2, command)
            #expect("\(outcome ?? .done)".contains("was lost"), "\(command)")
        }
        var topic = try NodeLab.topic(backup).restored(as: "solo")
        topic.placement.tags = []
        #expect(lab.administer(at: 2, .createTopic(topic)) == .done)
        for block in backup.dropFirst() { #expect(lab.give(block, to: "solo", at: 2) == .done) }
        #expect(lab.administer(at: 2, .finishRestore(topic: "solo")) == .done)
        #expect(lab.publish(node: 2, "solo", "two") == 2)
    }

    @Test func `a lost topic can be deleted`() throws {
        let lab = cluster()
        try recover(lab, 2)
        #expect(lab.administer(at: 2, .deleteTopic(name: "solo")) == .done)
        #expect(lab.machines[2].core?.topicJSON("solo") == nil)
    }

    @Test(arguments: [[0], [0, 1]])
    func `old members are refused, and cannot stop the recovered node`(old: [Int]) throws {
        let lab = cluster()
        try recover(lab, 2)
        for place in old { lab.start(place) }
        lab.run(for: .seconds(15))
        #expect(lab.machines[2].failure == nil && lab.becomesReady(2))
        #expect(lab.machines[2].core?.meta.nodes.count == 1)
        #expect(lab.story.contains { $0.contains("was replaced by `wiber data recover`") })
        if old.count == 1 { #expect(lab.machines[0].failure?.contains("was replaced") == true) }
    }

    @Test func `a damaged single-replica topic leaves its node healthy, and can be salvaged`()
        throws
    {
        let lab = cluster()
        lab.fill("solo")
        lab.kill(0)
        try lab.machines[0].disk.remove(try #require(lab.segments("solo", 0).dropFirst().first))
        let salvage = try NodeSalvage(lab.machines[0].disk)
        lab.start(0)
        #expect(lab.becomesReady(0))
        #expect(lab.machines[0].core?.store.impairedGroups.count == 1)
        let reply = lab.ask(node: 0, "PUB solo x").joined()
        #expect(reply.contains("its only replica is damaged"), "\(reply)")
        #expect(lab.administer(at: 0, .deleteTopic(name: "solo")) == .done)
        let topic = try #require(salvage.topics.first { $0.configuration.name == "solo" })
        #expect(topic.gaps.count == 1)
        try lab.restore(try topic.blocks(), as: "solo", at: 0)
        #expect(lab.run { lab.machines[0].core?.store.impairedGroups.isEmpty == true })
        #expect(lab.publish(node: 0, "solo", "more") == 902)
    }

    @Test func `errors without a majority point to the how-to page`() {
        let lab = cluster()
        lab.kill(0)
        lab.kill(1)
        lab.run(for: .seconds(10))
        let texts = lab.ask(node: 2, "PUB news x", "HISTORY news", "PUB new x", "HISTORY other")
        #expect(texts.count == 4)
        for text in texts + [lab.machines[2].core?.readiness() ?? ""] {
            #expect(text.contains(RecoveryAdvice.page), "\(text)")
        }
    }
}
