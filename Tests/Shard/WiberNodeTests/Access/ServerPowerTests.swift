import Testing
import WiberAuth
import WiberBase
import WiberJetStream
import WiberMeta
import WiberShardContext

@testable import WiberNode

@Suite("The powers of servers")
struct ServerPowerTests {
    private static let close = "$JS.API.STANDBY.CLOSE"
    private static let requests = [
        ("STANDBY.CLOSE", "{}"), ("STANDBY.USERS", "{}"), ("STREAM.EXPORT.S", "{}"),
        ("STANDBY.CHANGE", #"{"action":"stop"}"#), ("STREAM.IMPORT.S", "{}"),
        ("STREAM.PROMOTE.S", "{}"), ("STREAM.CREATE.$STANDBY", NodeHarness.standbySettings),
        ("STREAM.DELETE.$STANDBY", ""),
        ("STREAM.CREATE.M", #"{"name":"M","wiber_origin":{"remote":"p"}}"#),
    ]

    /// The requests that a client may make through an API prefix.
    private func permitted(
        to user: String,
        through prefix: String = "$JS.API",
        _ harness: NodeHarness
    ) -> [String] {
        let client = harness.tenant(user)
        return Self.requests.filter { path, json in
            harness.tenantRequest(client, "\(prefix).\(path)", json).number(of: "code") != 403
        }.map(\.0)
    }

    @Test(arguments: [nil, ">", "$JS.API.>"])
    func `the permission to publish to anything grants no power`(rule: String?) {
        let permissions = rule.map { Permissions(publish: .allowing([$0])) }
        let harness = NodeHarness.tenantsWithAllPorts(permissions: permissions) { _ in }
        #expect(permitted(to: "bob", harness) == [])
    }

    @Test func `an operator runs a standby, but neither closes an account nor reads hashes`() {
        let harness = NodeHarness.tenants(nodes: 1)
        #expect(permitted(to: "B", harness) == Self.requests.dropFirst(2).map(\.0))
    }

    @Test func `no power crosses an import`() {
        let harness = NodeHarness.tenants(nodes: 1) { $0.share(.service, "$JS.API.>", as: "A.>") }
        #expect(permitted(to: "B", through: "A", harness) == [])
    }

    @Test func `no power crosses a leaf node connection`() {
        let rules = Permissions(publish: .allowing([Self.close]))
        let harness = NodeHarness.tenantsWithAllPorts(permissions: rules) { _ in }
        let json = closing(harness, users: .own)
        harness.sendFromLeaf(harness.tenantLeaf("bob"), Self.close + " _INBOX.x", json)
        #expect(role(harness)?.state == .primary)
        harness.tenantRequest(harness.tenant("bob"), Self.close, json)
        #expect(role(harness)?.state == .closed)
    }

    @Test(arguments: [AccountRole.Users.own, .complete])
    func `a user that may close its account cannot keep its access`(users: AccountRole.Users) {
        let harness = NodeHarness.tenants(nodes: 3)
        let thief = StoredUser(
            name: "thief",
            account: .tenant("B"),
            credentials: .passwords([NodeHarness.hash(of: "pw")]),
            rules: UserRules(publish: .init(allow: [Self.close]))
        )
        #expect(harness.administer(.changeUsers([.add(thief)]), in: "B") == .done)
        let client = harness.tenant("thief", at: 1)
        harness.tenantRequest(client, Self.close, closing(harness, users: users))
        #expect(role(harness)?.state == .closed)
        let removal = UserChange.remove("thief", revision: UserChange.anyRevision)
        let outcome = harness.administer(.changeUsers([removal]), in: "B")
        #expect((outcome == .done) == (users == .own))
        #expect(harness.tenant("thief", at: 2).isClosed && client.isClosed)
    }

    @Test func `a primary is not ready for a switchover while it changes the copied users`() {
        var primary = AccountRole(site: 1)
        var standby = switching(from: primary, users: .own)
        primary.learn(of: standby)
        #expect(primary.isClosed(for: standby))
        standby.users = .partial
        standby.usersOwner = "we\u{1b}st"
        #expect(!primary.isClosed(for: standby))
        primary.learn(of: standby)
        #expect(primary.isClosed(for: standby) && primary.usersOwner == "west")
    }

    private func role(_ harness: NodeHarness) -> AccountRole? {
        harness.machines[0].core?.meta.role(of: .tenant("B"))
    }

    private func switching(from primary: AccountRole?, users: AccountRole.Users) -> AccountRole {
        var standby = AccountRole(site: 7)
        standby.state = .switching
        standby.followed = primary?.identity ?? 0
        standby.users = users
        return standby
    }

    private func closing(_ harness: NodeHarness, users: AccountRole.Users) -> String {
        let standby = switching(from: role(harness), users: users)
        return String(decoding: AccountRole.table.encode(standby), as: UTF8.self)
    }
}
