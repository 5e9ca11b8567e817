import Testing
import WiberBase
import WiberMeta
import WiberTopic

@testable import WiberNode

@Suite("Topics that nobody uses end")
struct IdleTests {
    private func lab(seed: UInt64 = 1, replicas: Int = 3) -> NodeLab {
        var topic = TopicConfiguration(name: "news", replicas: replicas)
        topic.deleteAfterIdle = 5_000_000_000
        var options = NodeLab.Options()
        options.seed = seed
        options.topics = [topic]
        let lab = NodeLab(options)
        #expect(lab.run { lab.isSettled("news") })
        return lab
    }

    private func isThere(_ lab: NodeLab) -> Bool {
        lab.machines.contains { $0.core?.meta.group(named: "news") != nil }
    }

    @Test func `one that is published to stays, and then goes`() {
        let lab = lab()
        for number in 1...4 {
            #expect(lab.publish(node: number % 3, "news", "text") == UInt64(number))
            lab.run(for: .seconds(4))
        }
        #expect(isThere(lab))
        lab.run(for: .seconds(5))
        #expect(!isThere(lab))
    }

    @Test func `one that somebody follows stays`() throws {
        let lab = lab()
        #expect(lab.publish(node: 1, "news", "text") == 1)
        let follower = try #require((0..<3).first { $0 != lab.leader("news") })
        lab.ask(lab.connect(to: follower), "SUB news")
        lab.run(for: .seconds(20))
        #expect(lab.publish(node: 1, "news", "text") == 2)
    }

    @Test(arguments: 1...12 as ClosedRange<UInt64>)
    func `an end that comes late takes nothing that was stored since`(seed: UInt64) throws {
        let lab = lab(seed: seed, replicas: 1)
        let leader = try #require(lab.leader("news"))
        #expect(lab.publish(node: leader, "news", "old") == 1)
        lab.run(for: .milliseconds(4_000 + seed * 100))
        lab.isolate(leader)
        lab.run(for: .seconds(4))
        let client = lab.connect(to: leader)
        lab.ask(client, "PUB news new")
        lab.run(for: .seconds(1))
        lab.heal()
        let reply = try #require(lab.answers(client).first)
        lab.run(for: .seconds(3))
        let isStored = lab.messages("news", leader).contains { $0.text == "new" }
        #expect(isStored == (Reply(reply).sequence != nil), "\(reply)")
    }

    @Test func `many are claimed at once`() {
        let names = (0..<80).map { "t\($0)" }
        var options = NodeLab.Options()
        options.topics = names.map { name in
            var topic = TopicConfiguration(name: name, replicas: 3)
            topic.deleteAfterIdle = 60_000_000_000
            return topic
        }
        let lab = NodeLab(options)
        #expect(lab.run { names.allSatisfy { lab.isSettled($0) } })
        for round in 1...2 {
            let client = lab.connect(to: 0)
            lab.ask(client, names.map { "PUB \($0) text" })
            let answers = lab.answers(client)
            #expect(answers == Array(repeating: "OK \(round)", count: names.count))
            for place in 0..<3 { lab.kill(place) }
            for place in 0..<3 { lab.start(place) }
            #expect(lab.run { names.allSatisfy { lab.isSettled($0) } })
        }
    }
}
