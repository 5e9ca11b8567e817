import Testing
import WiberAuth
import WiberBase
import WiberMeta

@testable import WiberNode
@testable import WiberShardContext

@Suite("The lease under which a node admits stored users")
struct UserLeaseTests {
    private let harness: NodeHarness

    init() {
        var options = NodeHarness.Options()
        options.nodes = 4
        options.limits.clients.userLease = .seconds(30)
        let harness = NodeHarness(options)
        for index in harness.machines.indices { #expect(harness.becomesReady(index)) }
        harness.restrict(Permissions())
        harness.run(for: .seconds(2))
        let user = StoredUser(name: "ann", credentials: .passwords([NodeHarness.hash(of: "pw")]))
        #expect(harness.administer(at: 0, .changeUsers([.add(user)])) == .done)
        self.harness = harness
    }

    private var nodeCount: Int? { harness.machines[0].core?.meta.nodes.count }

    @Test func `a node that stays cut off admits only the users of the file`() {
        let (near, far) = (harness.logIn("ann", at: 1), harness.logIn("ann", at: 3))
        let root = harness.logIn("root", at: 3)
        harness.isolate(3)
        harness.run(for: .seconds(15))
        #expect(!far.isClosed)
        harness.run(for: .seconds(16))
        #expect(far.isClosed && !near.isClosed && !root.isClosed)
        #expect(!far.replies.contains { $0.contains("-ERR") })
        #expect(harness.ask(node: 3, "AUTH root pw") == ["OK authenticated as root"])
        #expect(harness.ask(node: 3, "AUTH ann pw").first?.hasPrefix("ERR OVERLOADED") == true)
        harness.heal()
        harness.run(for: .seconds(15))
        #expect(harness.ask(node: 3, "AUTH ann pw") == ["OK authenticated as ann"])
    }

    @Test func `a removed node that is cut off stays unconfirmed until its lease has ended`() {
        let client = harness.logIn("ann", at: 3)
        harness.isolate(3)
        harness.run(for: .seconds(6))
        #expect(harness.administer(at: 0, .removeNode("n4")) == .done)
        harness.run(for: .seconds(5))
        #expect(harness.administer(at: 0, .changeUsers([])) == .unconfirmed(nodes: ["n4"]))
        #expect(harness.run(within: .seconds(40)) { nodeCount == 3 })
        #expect(client.isClosed)
        #expect(harness.administer(at: 0, .changeUsers([])) == .done)
    }

    @Test func `a connected node leaves without a wait`() {
        #expect(harness.administer(at: 0, .removeNode("n4")) == .done)
        #expect(harness.run(within: .seconds(10)) { nodeCount == 3 })
    }

    @Test func `a node and its replacement are named once`() {
        harness.kill(3)
        harness.run(for: .seconds(6))
        #expect(harness.administer(at: 0, .replaceNode("n4", by: nil)) == .done)
        #expect(harness.administer(at: 0, .changeUsers([])) == .unconfirmed(nodes: ["n4"]))
    }

    @Test func `an earlier login does not count while the users are unconfirmed`() throws {
        let stored = try #require(harness.admittedUser("ann", at: 0))
        var policy = AccessPolicy(users: [])
        policy.stored = StoredUsers([stored])
        #expect(policy.current(stored.user) != nil)
        policy.isCatchingUp = true
        #expect(policy.current(stored.user) == nil)
    }
}
