import Testing
import WiberBase
import WiberPeerProtocol
import WiberTopic

@testable import WiberNode
@testable import WiberShardContext

@Suite("Reporting exhausted budgets")
struct BudgetTests {
    /// Measures a budget every 100 ms, and returns the log lines with their times in tenths of a second.
    private func lines(
        of budget: Budget,
        until end: UInt64,
        isExhausted: (UInt64) -> Bool
    ) -> [String] {
        let monitor = BudgetMonitor()
        return (0...end).flatMap { tenth in
            let use = BudgetUse(
                budget,
                used: 1,
                limit: 1,
                isExhausted: isExhausted(tenth)
            )
            let now = Instant.zero + .milliseconds(100 * tenth)
            return monitor.review([use], at: now).map { "\(tenth) \($0.message)" }
        }
    }

    private func harness(
        nodes: Int = 1,
        _ change: (inout NodeHarness.Options) -> Void
    ) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.topics = [TopicConfiguration(name: "news", replicas: nodes)]
        change(&options)
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        return harness
    }

    private func status(_ harness: NodeHarness, at nodeIndex: Int = 0) -> String {
        String(decoding: harness.machines[nodeIndex].core?.clusterJSON() ?? [], as: UTF8.self)
    }

    private func expectReport(of name: String, _ harness: NodeHarness) {
        #expect(harness.run { status(harness).contains(#"[{"name":"\#(name)","effect":"#) })
        #expect(harness.machines[0].core?.budget(name, "exhausted") == 1)
        #expect(
            harness.logLines.count { $0.contains("budget exhausted") && $0.contains(name) } == 1
        )
    }

    @Test func `a budget that hovers at its limit is logged once, and so is its recovery`() {
        let lines = lines(of: .ttlMemory, until: 900) { $0 <= 600 && $0 % 50 == 0 }
        #expect(lines == ["0 budget exhausted", "700 budget recovered"])
    }

    @Test func `short waits for dedup_memory are not reported`() {
        #expect(lines(of: .dedupMemory, until: 300) { $0 % 10 != 0 }.isEmpty)
        let lines = lines(of: .dedupMemory, until: 300) { $0 <= 20 }
        #expect(lines == ["10 budget exhausted", "120 budget recovered"])
    }

    @Test func `an index that cannot be written is reported, but a short wait is not`() {
        #expect(lines(of: .subjectMemory, until: 300) { $0 % 50 != 0 }.isEmpty)
        let lines = lines(of: .subjectMemory, until: 300) { $0 <= 150 }
        #expect(lines == ["100 budget exhausted", "250 budget recovered"])
    }

    @Test func `a node measures every budget, and a healthy node reports none`() {
        let harness = harness { _ in }
        harness.run(for: .seconds(2))
        for budget in Budget.allCases {
            #expect(harness.machines[0].core?.budget(budget.name, "exhausted") == 0, "\(budget)")
        }
        #expect(!status(harness).contains("exhausted_budgets"))
    }

    @Test func `other nodes report a node's budget until it has recovered`() {
        let harness = harness(nodes: 3) { $0.limits.clients.connections = 2 }
        let clients = (0..<2).map { _ in harness.connect(to: 0) }
        expectReport(of: "max_connections", harness)
        #expect(harness.machines[0].core?.budget("max_connections", "used") == 2)
        #expect(harness.machines[0].core?.budget("max_connections", "limit") == 2)
        #expect(harness.run { status(harness, at: 2).contains("raise max_connections") })
        #expect(harness.machines[2].core?.budget("max_connections", "exhausted") == 0)
        harness.disconnect(clients[0])
        #expect(harness.run(within: .seconds(11)) { !status(harness, at: 2).contains("exhausted") })
    }

    @Test func `a disconnection for client_memory is reported, although it frees the memory`() {
        let harness = harness { $0.limits.clients.memoryBytes = 100_000 }
        let subscriptions = (0..<1_000).map { "SUB s.\($0) \($0)\r\n" }.joined()
        harness.send(harness.connect(to: 0), Array(("CONNECT {}\r\n" + subscriptions).utf8))
        expectReport(of: "client_memory", harness)
        #expect(harness.machines[0].core?.budget("client_memory", "used") == 0)
    }

    @Test func `max_topics is reported`() {
        expectReport(of: "max_topics", harness { $0.limits.clients.topics = 1 })
    }

    @Test func `ttl_memory is reported`() {
        let harness = harness {
            $0.memory.timesToLive = 1_000
            $0.topics[0].allowsTimeToLive = true
        }
        let client = harness.natsClient(0)
        let replies = (0..<400).lazy.map { _ in harness.publish(client, "news", "Nats-TTL: never") }
        #expect(replies.contains { $0.contains("ttl_memory") })
        expectReport(of: "ttl_memory", harness)
    }
}
