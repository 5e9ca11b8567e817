import Testing
import WiberBase

@testable import WiberNode
@testable import WiberShardContext

@Suite("Lookups of unknown topics")
struct LookupTests {
    /// Three nodes with a topic.
    ///
    /// The last node has just restarted and knows no topics yet.
    private func harness() -> NodeHarness {
        let harness = NodeHarness(nodes: 3)
        #expect(harness.run { harness.ask(node: 0, "PUB news x").first?.hasPrefix("OK") == true })
        #expect(harness.run { harness.isSettled("news") })
        restart(harness)
        return harness
    }

    private func restart(_ harness: NodeHarness) {
        harness.kill(2)
        harness.start(2)
        #expect(harness.machines[2].core?.inspector.view(of: "news") == nil)
    }

    @Test func `a node that has just started answers for topics that it does not know yet`() {
        let harness = harness()
        let history = harness.ask(node: 2, "HISTORY news 1").first ?? ""
        #expect(history.hasPrefix("OK {") && history.contains("\"data\":\"x\""), "\(history)")
        restart(harness)
        let statistics = harness.ask(node: 2, "STATS news").first ?? ""
        #expect(statistics.hasPrefix("OK {"), "\(statistics)")
        restart(harness)
        #expect(harness.administer(at: 2, .purge(topic: "news", before: Sequence(2))) == .done)
    }

    @Test func `a missing topic is refused, and the replies keep their order`() {
        let harness = harness()
        let replies = harness.ask(
            node: 2,
            "HISTORY nothing 1",
            "PING",
            "STATS nothing",
            "HISTORY a.b 1"
        )
        #expect(replies.count == 4 && replies[1] == "PONG", "\(replies)")
        for (position, name) in [(0, "nothing"), (2, "nothing"), (3, "a.b")] {
            #expect(replies[position].hasPrefix("ERR NO_TOPIC Topic '\(name)' does not exist."))
        }
        #expect(harness.machines[2].core?.metric("wiber_topic_lookups") == 0)
    }

    @Test func `a lookup times out without a meta leader`() {
        let harness = harness()
        harness.kill(0)
        harness.kill(1)
        restart(harness)
        let reply = harness.ask(node: 2, "HISTORY news 1").first ?? ""
        #expect(
            reply.hasPrefix("ERR NO_LEADER This node's topic list may be out of date"),
            "\(reply)"
        )
        guard
            case .failed(.noLeader, let text)? = harness.administer(
                at: 2,
                .deleteTopic(name: "news")
            )
        else {
            Issue.record("the command should have timed out")
            return
        }
        #expect(text.hasPrefix("This node's topic list may be out of date"), "\(text)")
    }
}
