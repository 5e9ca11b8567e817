import Testing
import WiberAuth
import WiberBase
import WiberMeta
import WiberShardContext

@testable import WiberFrontend
@testable import WiberNode

@Suite("The connections of stored users")
struct StoredUserConnectionTests {
    private let harness = NodeHarness.mqtt(nodes: 3)

    init() {
        harness.restrict(Permissions())
        add()
    }

    private func add() {
        let user = StoredUser(name: "ann", credentials: .passwords([NodeHarness.hash(of: "pw")]))
        harness.administer(at: 0, .changeUsers([.add(user)]))
    }

    private func edit(_ change: (inout StoredUser) -> Void) throws {
        var user = try #require(harness.admittedUser("ann", at: 0))
        change(&user)
        harness.administer(at: 0, .changeUsers([.replace(user)]))
        harness.run(for: .milliseconds(100))
    }

    private func remove() throws {
        let user = try #require(harness.admittedUser("ann", at: 0))
        harness.administer(at: 0, .changeUsers([.remove("ann", revision: user.revision)]))
        harness.run(for: .milliseconds(100))
    }

    @Test func `a removal closes the user's connections on every node, and no others`() throws {
        let clients = (0..<3).map { harness.logIn("ann", at: $0) }
        let root = harness.logIn("root")
        harness.restrict(Permissions())
        for client in clients { #expect(harness.say(client, "PING") == "PONG") }
        try remove()
        for client in clients { #expect(client.isClosed) }
        #expect(!root.isClosed && harness.logIn("ann").isClosed)
    }

    @Test func `retiring a password closes only the connections that used it`() throws {
        let old = harness.logIn("ann", at: 1)
        let hashes = [NodeHarness.hash(of: "pw"), NodeHarness.hash(of: "next")]
        try edit { $0.credentials = .passwords(hashes) }
        let new = harness.connect(to: 1)
        #expect(harness.say(new, "AUTH ann next") == "OK authenticated as ann" && !old.isClosed)
        try edit { $0.credentials = .passwords([hashes[1]]) }
        #expect(old.isClosed && !new.isClosed)
    }

    @Test func `new rules apply to an open connection`() throws {
        let client = harness.logIn("ann", at: 2)
        try edit { $0.rules = UserRules(publish: .init(allow: ["u.{{name()}}"])) }
        #expect(harness.say(client, "PUB u.ann 0\r\n").isEmpty)
        #expect(harness.say(client, "PUB u.bob 0\r\n").hasPrefix("-ERR 'Permissions Violation"))
    }

    @Test func `a user that is added again does not continue the old user's logins`() throws {
        let old = try #require(harness.admittedUser("ann", at: 0))
        try remove()
        add()
        let new = try #require(harness.admittedUser("ann", at: 0))
        var policy = AccessPolicy(users: [])
        policy.stored = StoredUsers([new])
        #expect(policy.current(old.user) == nil && policy.current(new.user) != nil)
    }

    @Test func `a restarted node asks stored users to retry until it has caught up`() {
        harness.kill(2)
        harness.isolate(2)
        harness.start(2)
        // A server with `authorization` starts in this state.
        harness.machines[2].core?.frontend.sessions.policy.isCatchingUp = true
        harness.restrict(Permissions())
        harness.run(for: .seconds(1))
        #expect(harness.ask(node: 2, "AUTH root pw") == ["OK authenticated as root"])
        #expect(harness.ask(node: 2, "AUTH ann pw").first?.hasPrefix("ERR OVERLOADED") == true)
        harness.heal()
        #expect(harness.becomesReady(2))
        #expect(harness.ask(node: 2, "AUTH ann pw") == ["OK authenticated as ann"])
    }
}
