import Testing
import WiberBase
import WiberMeta

@testable import WiberNode

@Suite("Missing replicas and `cluster balance`")
struct BalanceTests {
    private func shortTopics(_ lab: NodeLab, at place: Int = 0) -> Double? {
        let metrics = lab.machines[place].core?.healthMetrics()
        return metrics?.first { $0.name == "wiber_topics_missing_replicas" }?.value
    }

    /// Repeats the command while replicas are moving, as the CLI does.
    private func balance(_ lab: NodeLab) -> AdminOutcome? {
        for _ in 0..<20 {
            let outcome = lab.administer(at: 0, within: .seconds(15), .balance)
            guard (0...4).contains(where: { outcome == .balancing(movingTopics: $0) }) else {
                return outcome
            }
        }
        return nil
    }

    private func grow(_ lab: NodeLab, by names: [String]) {
        for name in names {
            let new = lab.addMachine(name)
            #expect(lab.administer(at: 0, .addNode(lab.address(new))) == .done)
            lab.start(new)
            #expect(lab.run { lab.machines[new].core?.readiness() == nil })
        }
        lab.run(for: .seconds(1))
    }

    private func create(_ lab: NodeLab, _ name: String, replicas: Int) {
        let topic = TopicConfiguration(name: name, replicas: replicas)
        #expect(lab.administer(at: 0, .createTopic(topic)) == .done)
    }

    @Test func `a topic from a drain is reported, and filled when the drain has ended`() throws {
        let lab = NodeLab.news()
        #expect(lab.administer(at: 0, .drain(node: "n3", true)) == .done)
        #expect(lab.publish(node: 0, "late", "first") == 1)
        #expect(shortTopics(lab) == 1)
        let json = try #require(lab.machines[0].core?.topicJSON("late"))
        #expect(String(decoding: json, as: UTF8.self).contains(#""wanted_replicas":3"#))
        #expect(balance(lab) == .balanced(shortTopics: 1))

        #expect(lab.administer(at: 0, .drain(node: "n3", false)) == .done)
        #expect(balance(lab) == .done)
        #expect(lab.run { lab.messages("late", 2).map(\.text) == ["first"] })
        #expect(shortTopics(lab) == 0)
    }

    @Test func `when a node becomes a cluster, only topics without a chosen count grow`() {
        let lab = NodeLab(nodes: 1)
        #expect(lab.publish(node: 0, "implicit", "first") == 1)
        create(lab, "default", replicas: 0)
        create(lab, "single", replicas: 1)
        create(lab, "pinned", replicas: 0)
        #expect(lab.administer(at: 0, .setReplicas(name: "pinned", 1)) == .done)
        #expect(shortTopics(lab) == 0)

        grow(lab, by: ["n2", "n3"])
        for place in 0..<3 { #expect(shortTopics(lab, at: place) == 2) }
        #expect(balance(lab) == .done)
        let names = ["implicit", "default", "single", "pinned"]
        #expect(lab.run { names.map { lab.replicas($0).count } == [3, 3, 1, 1] })
        #expect(shortTopics(lab) == 0)
    }

    @Test func `a configured count that did not fit is reached later`() {
        var options = NodeLab.Options()
        options.topics = [TopicConfiguration(name: "wide", replicas: 5)]
        let lab = NodeLab(options)
        #expect(lab.run { lab.isSettled("wide") })
        grow(lab, by: ["n4"])
        #expect(balance(lab) == .balanced(shortTopics: 1))
        #expect(lab.replicas("wide").count == 3)
        grow(lab, by: ["n5"])
        #expect(balance(lab) == .done)
        #expect(lab.run { lab.replicas("wide").count == 5 })
    }

    @Test func `replicas spread to a new node, unless only leaders are balanced`() {
        let lab = NodeLab.news()
        let names = ["news"] + (0..<7).map { "t\($0)" }
        for name in names.dropFirst() { create(lab, name, replicas: 3) }
        grow(lab, by: ["n4"])
        func counts() -> [Int] {
            (0..<4).map { place in names.count { lab.replicas($0).contains(place) } }
        }
        #expect(lab.administer(at: 0, .balanceLeaders) == .done)
        #expect(counts() == [8, 8, 8, 0])
        #expect(balance(lab) == .done)
        #expect(lab.run { counts() == [6, 6, 6, 6] })
        #expect(lab.run { Set(names.compactMap { lab.leader($0) }).count == 4 })
    }

    @Test(arguments: [TopicConfiguration.ReplicaGoal.current, .clusterDefault, .count(5)])
    func `the replica goal survives encoding`(goal: TopicConfiguration.ReplicaGoal) throws {
        var topic = TopicConfiguration(name: "news", replicas: 1)
        topic.replicaGoal = goal
        #expect(try MetaCommand.decodeTopic(MetaCommand.encode(topic)) == topic)
    }
}
