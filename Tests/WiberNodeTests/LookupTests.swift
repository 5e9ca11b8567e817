import Testing
import WiberBase

@testable import WiberNode

@Suite("Nobody hears that there is no topic before that is sure")
struct LookupTests {
    /// Three nodes with a topic, of which the last one has just started, and knows of none.
    private func lab() -> NodeLab {
        let lab = NodeLab(nodes: 3)
        #expect(lab.run { lab.ask(node: 0, "PUB news x").first?.hasPrefix("OK") == true })
        #expect(lab.run { lab.isSettled("news") })
        restart(lab)
        return lab
    }

    private func restart(_ lab: NodeLab) {
        lab.kill(2)
        lab.start(2)
        #expect(lab.machines[2].core?.view(of: "news") == nil)
    }

    @Test func `a node that has just started answers for topics that it does not know yet`() {
        let lab = lab()
        let history = lab.ask(node: 2, "HISTORY news 1").first ?? ""
        #expect(history.hasPrefix("OK {") && history.contains("\"data\":\"x\""), "\(history)")
        restart(lab)
        let statistics = lab.ask(node: 2, "STATS news").first ?? ""
        #expect(statistics.hasPrefix("OK {"), "\(statistics)")
        restart(lab)
        #expect(lab.administer(at: 2, .purge(topic: "news", before: Sequence(2))) == .done)
    }

    @Test func `a topic that there is not is refused, and the replies keep their order`() {
        let lab = lab()
        let replies = lab.ask(
            node: 2,
            "HISTORY nothing 1",
            "PING",
            "STATS nothing",
            "HISTORY a.b 1"
        )
        #expect(replies.count == 4 && replies[1] == "PONG", "\(replies)")
        for (place, name) in [(0, "nothing"), (2, "nothing"), (3, "a.b")] {
            #expect(replies[place].hasPrefix("ERR NO_TOPIC Topic '\(name)' does not exist."))
        }
        #expect(lab.machines[2].core?.lookups.isEmpty == true)
    }

    @Test func `without a leader nobody can tell`() {
        let lab = lab()
        lab.kill(0)
        lab.kill(1)
        restart(lab)
        let reply = lab.ask(node: 2, "HISTORY news 1").first ?? ""
        #expect(
            reply.hasPrefix("ERR NO_LEADER This node's topic list may be out of date"),
            "\(reply)"
        )
        guard case .late(let text)? = lab.administer(at: 2, .deleteTopic(name: "news")) else {
            Issue.record("it cannot know")
            return
        }
        #expect(text.hasPrefix("This node's topic list may be out of date"), "\(text)")
    }
}
