import Testing
import WiberAuth
import WiberBase
import WiberMeta

@testable import WiberNode
@testable import WiberShardContext

@Suite("The lease under which a node admits stored users")
struct UserLeaseTests {
    private func started(_ change: (inout NodeHarness.Options) -> Void = { _ in }) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = 4
        options.limits.clients.userLease = .seconds(30)
        change(&options)
        let harness = NodeHarness(options)
        for index in harness.machines.indices { #expect(harness.becomesReady(index)) }
        harness.restrict(Permissions())
        harness.run(for: .seconds(2))
        let user = StoredUser(name: "ann", credentials: .passwords([NodeHarness.hash(of: "pw")]))
        #expect(harness.administer(at: 0, .changeUsers([.add(user)])) == .done)
        return harness
    }

    private func nodeCount(_ harness: NodeHarness) -> Int? {
        harness.machines[0].core?.meta.nodes.count
    }

    @Test func `a node that stays cut off admits only the users of the file`() {
        let harness = started()
        let (near, far) = (harness.logIn("ann", at: 1), harness.logIn("ann", at: 3))
        let root = harness.logIn("root", at: 3)
        harness.isolate(3)
        harness.run(for: .seconds(15))
        #expect(!far.isClosed)
        harness.run(for: .seconds(16))
        #expect(far.isClosed && !near.isClosed && !root.isClosed)
        #expect(harness.logLines.contains { $0.contains("stored users refused") })
        #expect(!far.replies.contains { $0.contains("-ERR") })
        #expect(harness.ask(node: 3, "AUTH root pw") == ["OK authenticated as root"])
        #expect(harness.ask(node: 3, "AUTH ann pw").first?.hasPrefix("ERR OVERLOADED") == true)
        harness.heal()
        harness.run(for: .seconds(15))
        #expect(harness.ask(node: 3, "AUTH ann pw") == ["OK authenticated as ann"])
    }

    @Test func `a removed node that is cut off stays unconfirmed until its lease has ended`() {
        let harness = started()
        let client = harness.logIn("ann", at: 3)
        harness.isolate(3)
        harness.run(for: .seconds(6))
        #expect(harness.administer(at: 0, .removeNode("n4")) == .done)
        harness.run(for: .seconds(5))
        #expect(harness.administer(at: 0, .changeUsers([])) == .unconfirmed(nodes: ["n4"]))
        #expect(harness.run(within: .seconds(40)) { nodeCount(harness) == 3 })
        #expect(client.isClosed)
        #expect(harness.administer(at: 0, .changeUsers([])) == .done)
    }

    /// Checks that all nodes keep their clients for more than two leases of five seconds.
    private func expectRenewals(_ harness: NodeHarness, after event: () -> Void = {}) {
        let clients = harness.machines.indices.map { harness.logIn("ann", at: $0) }
        event()
        harness.run(for: .seconds(12))
        for client in clients { #expect(harness.say(client, "PING") == "PONG") }
    }

    @Test func `an idle cluster renews the leases, also of nodes without a vote`() {
        let harness = started { ($0.nodes, $0.limits.clients.userLease) = (7, .seconds(5)) }
        expectRenewals(harness)
    }

    @Test func `a jump of a clock ends no lease`() {
        let harness = started { $0.limits.clients.userLease = .seconds(5) }
        expectRenewals(harness) { harness.machines[0].clockAhead = 3_600_000_000_000 }
        expectRenewals(harness) { harness.machines[0].clockAhead = 0 }
    }

    @Test func `disks that are too full for publishes end no lease`() {
        let harness = started { $0.limits.clients.userLease = .seconds(5) }
        expectRenewals(harness) {
            for index in 0..<4 { harness.handle(index, .diskSpace(free: 1 << 20, of: 100 << 30)) }
            #expect(harness.machines[0].core?.fullDisk != nil)
        }
    }

    @Test func `the wait for one node does not delay the replacement of another`() {
        let harness = started { $0.limits.clients.userLease = .seconds(300) }
        harness.kill(3)
        harness.run(for: .seconds(6))
        #expect(harness.administer(at: 0, .removeNode("n4")) == .done)
        let new = harness.addMachine("n5")
        #expect(harness.administer(at: 0, .replaceNode("n3", by: harness.address(new))) == .done)
        harness.start(new)
        let names = { harness.machines[0].core?.meta.nodes.map(\.name) }
        #expect(harness.run(within: .seconds(30)) { names() == ["n1", "n2", "n4", "n5"] })
    }

    @Test func `a connected node leaves without a wait`() {
        let harness = started()
        #expect(harness.administer(at: 0, .removeNode("n4")) == .done)
        #expect(harness.run(within: .seconds(10)) { nodeCount(harness) == 3 })
    }

    @Test func `a node and its replacement are named once`() {
        let harness = started()
        harness.kill(3)
        harness.run(for: .seconds(6))
        #expect(harness.administer(at: 0, .replaceNode("n4", by: nil)) == .done)
        #expect(harness.administer(at: 0, .changeUsers([])) == .unconfirmed(nodes: ["n4"]))
    }

    @Test func `an earlier login does not count while the users are unconfirmed`() throws {
        let harness = started()
        let stored = try #require(harness.admittedUser("ann", at: 0))
        var policy = AccessPolicy(users: [])
        policy.stored = StoredUsers([stored])
        #expect(policy.current(stored.user) != nil)
        policy.isCatchingUp = true
        #expect(policy.current(stored.user) == nil)
    }
}
