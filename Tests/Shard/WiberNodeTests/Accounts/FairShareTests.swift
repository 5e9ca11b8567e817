import Foundation
import Testing
import WiberAuth
import WiberBase
import WiberShardContext

@testable import WiberNode

@Suite("Accounts share the time and the memory of a node")
struct FairShareTests {
    private func node(_ change: (inout NodeHarness.Options) -> Void) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = 1
        change(&options)
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        harness.reloadTenants { _ in }
        return harness
    }

    @Test func `a quiet account does not wait behind the connections of another`() {
        let harness = node { $0.limits.turnWork = 16 << 10 }
        let quiet = harness.tenant("B", subscribing: "echo")
        let flood = (0..<60).map { _ in harness.tenant("A") }
        let burst = Array(
            (String(repeating: "PUB a 0\r\n\r\nPUB b 0\r\n\r\n", count: 100) + "PING\r\n").utf8
        )
        for client in flood { harness.receive(0, client.connection, burst) }
        harness.receive(0, quiet.connection, Array("PUB echo 0\r\n\r\n".utf8))
        var effects: [ShardEffect] = []
        harness.machines[0].core?.endTurn(at: harness.time(0), effects: &effects)
        #expect(
            effects.contains { if case .write(quiet.connection, _) = $0 { true } else { false } }
        )
        #expect(harness.run { flood.dropFirst().allSatisfy { $0.replies.contains("PONG") } })
    }

    @Test func `a quiet account does not wait behind the consumers of another`() {
        let harness = node { $0.limits.turnWork = 8 << 10 }
        let (busy, quiet) = (
            harness.tenant("A", subscribing: "out"), harness.tenant("B", subscribing: "out")
        )
        for (client, count) in [(busy, 200), (quiet, 1)] {
            harness.tenantStream(client, "s", #""subjects":["s"]"#)
            let json =
                #"{"stream_name":"s","config":{"ack_policy":"none","deliver_subject":"out"}}"#
            let line = "PUB $JS.API.CONSUMER.CREATE.s _INBOX.y \(json.utf8.count)\r\n\(json)\r\n"
            harness.say(client, String(repeating: line, count: count) + "PING")
        }
        let before = (busy: busy.deliveries.count, quiet: quiet.deliveries.count)
        let line = "PUB s 2000\r\n" + String(repeating: "x", count: 2_000) + "\r\n"
        for client in [busy, quiet] { harness.receive(0, client.connection, Array(line.utf8)) }
        #expect(harness.run { quiet.deliveries.count > before.quiet })
        #expect(busy.deliveries.count - before.busy < 100)
        #expect(harness.run { busy.deliveries.count == before.busy + 200 })
    }

    @Test func `client_memory disconnects clients of the account that holds the most`() {
        let harness = node { $0.limits.clients.memoryBytes = 1 << 20 }
        func stuck(_ user: String, bytes: Int) -> TestClient {
            let client = harness.tenant(user)
            harness.say(client, "PUB a 1000000\r\n" + String(repeating: "x", count: bytes))
            return client
        }
        let large = stuck("B", bytes: 200_000)
        let small = (0..<30).map { _ in stuck("A", bytes: 30_000) }
        #expect(!large.isClosed && small.contains { $0.isClosed })
    }

    @Test(arguments: [#""max_msgs_per_subject":1"#, #""allow_msg_ttl":true"#])
    func `one account cannot use up the memory for subjects or TTLs`(setting: String) {
        let harness = node { ($0.memory.subjects, $0.memory.timesToLive) = (128 << 10, 16 << 10) }
        let (greedy, quiet) = (harness.tenant("A"), harness.tenant("B"))
        let header = setting.contains("ttl") ? "Nats-TTL: never" : "Other: 1"
        for client in [greedy, quiet] {
            harness.tenantStream(client, "s", #""subjects":["s.>"],"# + setting)
        }
        let block = "NATS/1.0\r\n\(header)\r\n\r\n"
        let lines = (0..<2_000).map {
            "HPUB s.\($0) \(block.utf8.count) \(block.utf8.count)\r\n\(block)"
        }
        harness.say(greedy, lines.joined(separator: "\r\n"))
        // Subjects move to files, so only TTLs are refused.
        let reply = harness.tenantRequest(greedy, "s.new", header: header)
        #expect(reply.contains(setting.contains("ttl") ? "10023" : #""seq":2001"#), "\(reply)")
        #expect(harness.tenantRequest(quiet, "s.new", header: header).number(of: "seq") == 1)
    }

    @Test func `a budget always keeps something for the next account`() {
        let tenancy = Tenancy()
        var budget = SharedBudget(limit: 1_000, tenancy)
        #expect(
            budget.hasSpace(for: 1_000, in: .global) && !budget.hasSpace(for: 1_001, in: .global)
        )
        tenancy.reload(hasTenants: true, hasGlobalLimits: false)
        let uses = [AccountName.global, .tenant("A"), .tenant("B")].map { account in
            let before = budget.used
            while budget.admits(1, in: account) { budget.charge(1, to: account) }
            return budget.used - before
        }
        #expect(uses == [750, 188, 47])
        budget.charge(-750, to: .global)
        #expect(budget.hasSpace(for: 300, in: .tenant("A")))
    }

    @Test func `a queue alternates between accounts, and keeps the order in each`() {
        let queue = FairQueue<Int>()
        for number in 1...3 { queue.append(number, for: .tenant("A")) }
        for number in 11...12 { queue.append(number, for: .global) }
        #expect(queue.popFirst { $0 > 10 } == 11 && queue.popFirst { _ in false } == nil)
        #expect((0..<5).map { _ in queue.popFirst() } == [1, 12, 2, 3, nil] && queue.isEmpty)
    }
}
