import Testing
import WiberBase

@testable import WiberFrontend
@testable import WiberNode
@testable import WiberShardContext
@testable import WiberTextService

@Suite("A subscription waits for its topic and never creates it")
struct WaitingSubscriptionTests {
    private func subscriber(
        _ harness: NodeHarness,
        at nodeIndex: Int,
        _ request: String
    ) -> TestClient {
        let client = harness.connect(to: nodeIndex)
        harness.ask(client, request)
        #expect(harness.answers(client) == ["OK subscribed to news"])
        return client
    }

    private func formedHarness(nodes: Int = 3) -> NodeHarness {
        let harness = NodeHarness(nodes: nodes)
        #expect(
            harness.run {
                harness.ask(node: 0, "STATS news").first?.hasPrefix("ERR NO_TOPIC") == true
            }
        )
        return harness
    }

    @Test func `every node delivers from the first message, with or without a replica`() {
        let harness = formedHarness(nodes: 5)
        let plain = (0..<5).map { subscriber(harness, at: $0, "SUB news") }
        let json = (0..<5).map { subscriber(harness, at: $0, "SUB news 2 JSON") }
        harness.run(for: .seconds(5))
        #expect(harness.ask(node: 0, "TOPICS") == ["OK []"])

        #expect(harness.ask(node: 1, "PUB news one", "PUBID news a two") == ["OK 1", "OK 2"])
        #expect(harness.run { plain.allSatisfy { $0.messages.count == 2 } })
        #expect(harness.run { json.allSatisfy { $0.messages.count == 1 } })
        #expect(harness.replicas("news").count == 3)
        for client in plain {
            #expect(client.messages.map { $0.suffix(3) } == ["one", "two"])
        }
        for client in json {
            #expect(client.messages.first?.hasPrefix("MSG news 2 ") == true)
            #expect(
                client.messages.first?.hasSuffix(#""subject":"news","id":"a","data":"two"}"#)
                    == true
            )
        }
    }

    @Test func `UNSUB and a closed connection end the wait`() {
        let harness = formedHarness()
        let leaving = subscriber(harness, at: 0, "SUB news")
        harness.ask(leaving, "UNSUB news")
        #expect(harness.answers(leaving).last == "OK")
        let closing = subscriber(harness, at: 0, "SUB news")
        harness.disconnect(closing)
        harness.run(for: .milliseconds(100))
        var waiting = harness.machines[0].core?.text.subscriptions.waiting
        #expect(waiting?.take("news").isEmpty == true)
        #expect(harness.publish(node: 0, "news", "one") == 1)
        harness.run(for: .seconds(1))
        #expect(leaving.messages.isEmpty)
    }

    @Test func `waiting subscriptions count toward the limit of a connection`() {
        var options = NodeHarness.Options()
        options.limits.clients.subscriptionsPerConnection = 2
        let harness = NodeHarness(options)
        #expect(harness.run { harness.ask(node: 0, "SUB a") == ["OK subscribed to a"] })
        let replies = harness.ask(node: 0, "SUB a", "SUB b", "SUB c")
        #expect(replies.map { $0.prefix(9) } == ["OK subscr", "OK subscr", "ERR LIMIT"])
    }

    @Test func `a topic created by a publish captures only its name`() {
        let harness = formedHarness()
        #expect(harness.publish(node: 2, "news", "one") == 1)
        #expect(harness.ask(node: 2, "PUB news.get two").first?.hasPrefix("ERR NO_TOPIC") == true)
    }

    @Test func `a name that another topic captures as a subject creates no topic`() {
        let harness = NodeHarness.news { $0.subjects = ["alerts"] }
        #expect(harness.publish(node: 0, "alerts", "one") == 1)
        let history = harness.ask(node: 1, "HISTORY news").joined()
        #expect(history.contains(#""subject":"alerts""#), "\(history)")
        #expect(harness.machines[0].core?.inspector.view(of: "alerts") == nil)
    }
}
