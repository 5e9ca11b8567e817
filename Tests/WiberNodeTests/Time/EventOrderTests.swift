import Testing
import WiberBase
import WiberTime

@testable import WiberNode

@Suite("Event-time subscriptions")
struct EventOrderTests {
    /// Publishes one message per event time, in milliseconds since 1970.
    private func publish(_ lab: NodeLab, _ events: [UInt64], at place: Int = 0) {
        let client = lab.connect(to: place)
        lab.ask(client, events.map { "PUBAT news \($0 * 1_000_000) \($0)" })
        #expect(lab.answers(client).allSatisfy { $0.hasPrefix("OK") })
        lab.disconnect(client)
    }

    private func subscribe(_ lab: NodeLab, _ place: Int, _ options: String = "") -> LabClient {
        let client = lab.connect(to: place)
        lab.ask(client, "SUB news 1 ORDER 100ms" + options)
        return client
    }

    private func events(_ client: LabClient) -> [UInt64] {
        client.messages.compactMap { $0.split(separator: " ").last.flatMap { UInt64($0) } }
    }

    private func timeEntries(_ lab: NodeLab, _ place: Int) -> Int {
        lab.chunks("news", place).count { $0.header.kind == .time }
    }

    @Test func `every replica and every replay gives the same order`() {
        let lab = NodeLab.news()
        let live = (0..<3).map { subscribe(lab, $0) }
        publish(lab, [300, 250, 500, 100, 450])
        lab.run(for: .seconds(2))
        publish(lab, [490, 520, 510])
        lab.run(for: .seconds(2))
        let (replay, dropping) = (subscribe(lab, 1), subscribe(lab, 2, " DROP"))
        lab.run(for: .milliseconds(100))
        for client in live + [replay] {
            #expect(events(client) == [250, 300, 100, 450, 500, 490, 510, 520])
            #expect(client.replies.dropFirst() == ["LATE news 4", "LATE news 6"])
        }
        #expect(events(dropping) == [250, 300, 450, 500, 510, 520])
    }

    @Test func `a quiet topic gets one time entry, without subscribers and after a failover`()
        throws
    {
        let lab = NodeLab.news()
        #expect(lab.publish(node: 0, "news", "plain") == 1)
        lab.run(for: .seconds(3))
        #expect(timeEntries(lab, 0) == 0)
        publish(lab, [1])
        lab.run(for: .milliseconds(900))
        #expect(timeEntries(lab, 0) == 0)
        lab.run(for: .milliseconds(300))
        #expect(timeEntries(lab, 0) == 1)
        publish(lab, [2])
        for place in 0..<3 { lab.kill(place) }
        for place in 0..<3 { lab.start(place) }
        lab.run(for: .seconds(10))
        for place in 0..<3 { #expect(timeEntries(lab, place) == 2) }
    }

    @Test func `a subscription that waits for its topic keeps its order`() {
        let lab = NodeLab(nodes: 1)
        let client = subscribe(lab, 0)
        #expect(lab.answers(client) == ["OK subscribed to news"])
        publish(lab, [20, 10])
        lab.run(for: .seconds(2))
        #expect(events(client) == [10, 20])
    }

    @Test func `a relayed subscription survives the loss of its replica`() throws {
        var options = NodeLab.Options()
        options.nodes = 4
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        let lab = NodeLab(options)
        #expect(lab.run { lab.isSettled("news") })
        let place = try #require((0..<4).first { !lab.replicas("news").contains($0) })
        let client = subscribe(lab, place)
        publish(lab, [900, 830, 820, 950, 860], at: place)
        #expect(lab.run { client.messages.count == 2 })
        let relay = try #require(lab.machines[place].core?.relays.all.values.first)
        lab.kill(lab.replicas("news")[relay.replica % 3])
        lab.run(for: .seconds(5))
        #expect(events(client) == [820, 830, 860, 900, 950])
        #expect(client.replies == ["OK subscribed to news"])
    }

    @Test func `a subscriber is disconnected when the node's reorder memory is full`() {
        var options = NodeLab.Options()
        options.nodes = 1
        options.topics = [TopicConfiguration(name: "news", replicas: 1)]
        options.limits.reorderBytes = 2_000
        let lab = NodeLab(options)
        #expect(lab.run { lab.isSettled("news") })
        let client = subscribe(lab, 0)
        publish(lab, Array(1...50))
        lab.run(for: .milliseconds(100))
        #expect(client.isClosed)
        #expect(lab.machines[0].core?.clock.reorderMemory.byteCount == 0)
    }

    @Test(arguments: [
        ("PUBAT news noon x", "BAD_TIME"), ("PUBAT news 1", "BAD_ARGUMENTS"),
        ("PUBAT news 99999999999999999999 x", "BAD_TIME"), ("SUB news ORDER", "BAD_WINDOW"),
        ("SUB news ORDER 0s", "BAD_WINDOW"), ("SUB news 1 ORDER 2h", "BAD_WINDOW"),
        ("SUB news ORDER 250", "BAD_WINDOW"), ("SUB news ORDER 1s CURSOR x", "BAD_ARGUMENTS"),
    ])
    func `bad input gets an error and stores nothing`(line: String, code: String) {
        let lab = NodeLab(nodes: 1)
        #expect(lab.ask(node: 0, line).first?.hasPrefix("ERR \(code) ") == true)
        #expect(lab.messages("news", 0).isEmpty)
    }
}
