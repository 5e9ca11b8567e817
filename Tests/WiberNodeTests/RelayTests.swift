import Testing
import WiberBase
import WiberTopic

@testable import WiberNode

@Suite("A node without a replica reads through others, whatever happens to them")
struct RelayTests {
    /// A topic on three of four nodes, and the fourth one.
    private func lab(seed: UInt64 = 1) throws -> (lab: NodeLab, place: Int) {
        var options = NodeLab.Options()
        options.nodes = 4
        options.seed = seed
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        let lab = NodeLab(options)
        #expect(lab.run { lab.isSettled("news") })
        #expect(lab.publish(node: 0, "news", "old") == 1)
        let place = try #require((0..<4).first { !lab.replicas("news").contains($0) })
        return (lab, place)
    }

    private func current(_ lab: NodeLab, _ place: Int) -> Relay? {
        lab.machines[place].core?.relays.all.values.first
    }

    /// The machine that a relay asks.
    private func asked(_ lab: NodeLab, _ place: Int) throws -> Int {
        let relay = try #require(current(lab, place))
        return lab.replicas("news")[relay.replica % 3]
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `a replica that goes before the first message costs none`(seed: UInt64) throws {
        let (lab, place) = try lab(seed: seed)
        let client = lab.connect(to: place)
        lab.ask(client, "SUB news")
        #expect(lab.answers(client) == ["OK subscribed to news"])
        let gone = try asked(lab, place)
        lab.isolate(place)
        lab.kill(gone)
        let left = try #require(lab.replicas("news").first { $0 != gone })
        #expect(lab.run { lab.leader("news") != nil })
        for number in 2...3 { #expect(lab.publish(node: left, "news", "\(number)") != nil) }
        lab.heal()
        #expect(lab.run { client.messages.count == 2 })
        #expect(client.messages.map { $0.split(separator: " ").last } == ["2", "3"])
    }

    @Test func `a request to a node that says nothing ends, a subscription goes on elsewhere`()
        throws
    {
        let (lab, place) = try lab()
        let client = lab.connect(to: place)
        lab.ask(client, "HISTORY news")
        #expect(lab.run { current(lab, place)?.stage == .greeted })
        lab.isolate(place)
        #expect(lab.answers(client).first?.hasPrefix("ERR NO_LEADER") == true)
        lab.heal()
        #expect(lab.run { lab.isSettled("news") })
        let follower = lab.connect(to: place)
        lab.ask(follower, "SUB news 1")
        #expect(lab.run { follower.messages.count == 1 })
        lab.run(for: .seconds(20))
        #expect(lab.machines[place].core?.counters.badRequests == 0)
        lab.cut(place, try asked(lab, place))
        #expect(lab.publish(node: 0, "news", "new") == 2)
        #expect(lab.run { follower.messages.count == 2 })
    }

    @Test func `a subject names its topic everywhere`() throws {
        let (lab, place) = try lab()
        for node in [place, try #require(lab.replicas("news").first)] {
            let replies = lab.ask(node: node, "STATS news.eu", "HISTORY news.eu 1", "SUB news.eu")
            #expect(replies.count == 3 && replies.allSatisfy { $0.hasPrefix("OK ") }, "\(replies)")
        }
    }

    @Test func `what another node passes on goes no further`() throws {
        let (lab, place) = try lab()
        let replies = lab.ask(node: place, "RELAYED", "HISTORY news", "STATS news", "SUB news")
        #expect(replies.first == "OK" && replies.count == 4)
        #expect(replies.dropFirst().allSatisfy { $0.hasPrefix("ERR NO_LEADER Topic news ") })
        #expect(current(lab, place) == nil)
    }
}
