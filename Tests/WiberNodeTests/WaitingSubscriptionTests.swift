import Testing
import WiberBase

@testable import WiberNode

@Suite("A subscription waits for its topic and never creates it")
struct WaitingSubscriptionTests {
    private func subscriber(_ lab: NodeLab, at place: Int, _ request: String) -> LabClient {
        let client = lab.connect(to: place)
        lab.ask(client, request)
        #expect(lab.answers(client) == ["OK subscribed to news"])
        return client
    }

    private func formedLab(nodes: Int = 3) -> NodeLab {
        let lab = NodeLab(nodes: nodes)
        #expect(lab.run { lab.ask(node: 0, "STATS news").first?.hasPrefix("ERR NO_TOPIC") == true })
        return lab
    }

    @Test func `every node delivers from the first message, with or without a replica`() {
        let lab = formedLab(nodes: 5)
        let plain = (0..<5).map { subscriber(lab, at: $0, "SUB news") }
        let json = (0..<5).map { subscriber(lab, at: $0, "SUB news 2 JSON") }
        lab.run(for: .seconds(5))
        #expect(lab.ask(node: 0, "TOPICS") == ["OK []"])

        #expect(lab.ask(node: 1, "PUB news one", "PUBID news a two") == ["OK 1", "OK 2"])
        #expect(lab.run { plain.allSatisfy { $0.messages.count == 2 } })
        #expect(lab.run { json.allSatisfy { $0.messages.count == 1 } })
        #expect(lab.replicas("news").count == 3)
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
        let lab = formedLab()
        let leaving = subscriber(lab, at: 0, "SUB news")
        lab.ask(leaving, "UNSUB news")
        #expect(lab.answers(leaving).last == "OK")
        let closing = subscriber(lab, at: 0, "SUB news")
        lab.disconnect(closing)
        lab.run(for: .milliseconds(100))
        var waiting = lab.machines[0].core?.waitingSubscriptions
        #expect(waiting?.take(Array("news".utf8)).isEmpty == true)
        #expect(lab.publish(node: 0, "news", "one") == 1)
        lab.run(for: .seconds(1))
        #expect(leaving.messages.isEmpty)
    }

    @Test func `waiting subscriptions count toward the limit of a connection`() {
        var options = NodeLab.Options()
        options.limits.clients.subscriptionsPerConnection = 2
        let lab = NodeLab(options)
        #expect(lab.run { lab.ask(node: 0, "SUB a") == ["OK subscribed to a"] })
        let replies = lab.ask(node: 0, "SUB a", "SUB b", "SUB c")
        #expect(replies.map { $0.prefix(9) } == ["OK subscr", "OK subscr", "ERR LIMIT"])
    }

    @Test func `a topic created by a publish captures only its name`() {
        let lab = formedLab()
        #expect(lab.publish(node: 2, "news", "one") == 1)
        #expect(lab.ask(node: 2, "PUB news.get two").first?.hasPrefix("ERR NO_TOPIC") == true)
    }

    @Test func `a name that another topic captures as a subject creates no topic`() {
        let lab = NodeLab.news { $0.subjects = ["alerts"] }
        #expect(lab.publish(node: 0, "alerts", "one") == 1)
        let history = lab.ask(node: 1, "HISTORY news").joined()
        #expect(history.contains(#""subject":"alerts""#), "\(history)")
        #expect(lab.machines[0].core?.view(of: "alerts") == nil)
    }
}
