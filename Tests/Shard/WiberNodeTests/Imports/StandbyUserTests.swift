import Testing
import WiberAuth
import WiberBackup
import WiberBase
import WiberCluster
import WiberJetStream
import WiberMeta
import WiberShardContext

@testable import WiberNode

@Suite("The stored users of a standby")
struct StandbyUserTests {
    private static let subject = "$JS.API.STANDBY.USERS"
    private static let secret = String(repeating: "a", count: 53)
    private static var copying: Permissions {
        Permissions(publish: .allowing([">", subject, "$JS.API.STANDBY.CLOSE"]))
    }

    private func connect(_ setting: RemoteRoute.Users, isPermitted: Bool = true) -> StandbyLink {
        let rules =
            isPermitted
            ? Self.copying : Permissions(publish: .allowing([">", "$JS.API.STREAM.EXPORT.*"]))
        let link = StandbyLink(nodes: 1, topics: ["s"], permissions: rules)
        link.run(seconds: 2)
        link.reload(storedUsers: setting)
        return link
    }

    private func user(_ name: String, role: Role? = nil, in account: String = "B") -> StoredUser {
        let hash = Secret("$2a$04$" + Self.secret)
        return StoredUser(
            name: name,
            account: .tenant(account),
            credentials: .passwords([hash]),
            role: role
        )
    }

    private func table(_ side: NodeHarness) -> StoredUsers {
        side.machines[0].core?.cluster.meta.state.users ?? StoredUsers()
    }

    private func names(_ side: NodeHarness) -> [String] {
        table(side).page(of: .tenant("B"), limit: 10_000).map(\.name.text)
    }

    private func change(_ side: NodeHarness, _ changes: [UserChange], in account: String = "B") {
        for batch in UserChange.batches(changes) {
            #expect(side.administer(.changeUsers(batch), in: account) == .done)
        }
    }

    private func remove(_ name: ByteString, on side: NodeHarness) {
        change(side, [.remove(name, revision: table(side)[name]?.revision ?? 0)])
    }

    /// Lets the standby catch up, and returns its problems.
    private func settle(_ link: StandbyLink) throws -> String {
        link.run(seconds: 5)
        let status = try link.status()
        return status.problem + status.topics.map(\.problem).joined()
    }

    private func changeRole(_ request: RoleRequest, _ link: StandbyLink) {
        let payload = RoleRequest.table.encode(request)
        _ = link.standby.administer(
            .jetStream(subject: "STANDBY.CHANGE", payload: payload),
            in: "B"
        )
    }

    @Test func `the nodes of a standby renew their leases`() throws {
        let standby = NodeHarness.mqtt(seed: 2) {
            $0.mqtt = nil
            $0.limits.clients.userLease = .seconds(3)
        }
        standby.reloadTenants { _ in }
        let link = StandbyLink(
            from: .tenants(),
            to: standby,
            topics: ["s"],
            permissions: Self.copying
        )
        link.run(seconds: 2)
        link.reload(storedUsers: .copied(upTo: .reader))
        change(link.primary, [.add(user("ann"))])
        link.run(seconds: 5)
        #expect(names(standby) == ["ann"])
        link.run(seconds: 5)
        #expect(!standby.logLines.contains { $0.contains("stored users refused") })
    }

    @Test func `changes follow, and the other users are not sent again`() throws {
        let link = connect(.copied(upTo: .reader))
        change(link.primary, (0..<600).map { UserChange.add(user("u\($0)")) })
        #expect(try settle(link) == "")
        #expect(names(link.standby).count == 600)
        let start = link.carriedBytes
        var edited = try #require(table(link.primary)["u1"])
        edited.role = .reader
        change(link.primary, [.replace(edited), .add(user("new"))])
        remove("u2", on: link.primary)
        #expect(try settle(link) == "")
        #expect(names(link.standby) == names(link.primary))
        #expect(table(link.standby)["u1"]?.role == .reader)
        #expect(link.carriedBytes - start < table(link.primary).total.bytes / 2)
    }

    @Test(arguments: [false, true])
    func `a copied user cannot stop the standby to escape its removal`(isOperator: Bool) throws {
        let link = connect(.copied(upTo: .operator))
        var eve = user("eve", role: isOperator ? .operator : nil)
        eve.credentials = .passwords([NodeHarness.hash(of: "pw")])
        change(link.primary, [.add(eve)])
        #expect(try settle(link) == "")
        let client = link.standby.tenant("eve")
        for path in ["STREAM.DELETE.$STANDBY", "STANDBY.CHANGE", "STANDBY.CLOSE"] {
            let response = link.standby.tenantRequest(client, "$JS.API." + path, "{}")
            #expect(response.number(of: "code") == 403)
        }
        remove("eve", on: link.primary)
        #expect(try settle(link) == "")
        #expect(client.isClosed)
    }

    @Test func `an access key is copied, and the status names its missing root key`() throws {
        let link = connect(.copied(upTo: .reader))
        let rootKeys = RootKeys([[1]], hmac: Hashes(imitatedBy: NodeHarness.digester).hmac)
        var random = SystemRandomNumberGenerator()
        var ann = user("ann")
        ann.accessKeys = rootKeys.ids.map { StoredAccessKey(rootKey: $0, using: &random) }
        change(link.primary, [.add(ann)])
        #expect(try settle(link).contains("of user ann needs the root key \(rootKeys.ids[0])"))
        #expect(table(link.standby)["ann"]?.accessKeys == ann.accessKeys)
        var policy = try #require(link.standby.machines[0].core?.shard.filePolicy)
        policy.rootKeys = rootKeys
        link.standby.handle(0, .accessReloaded(policy))
        link.run(seconds: 10)
        #expect(try settle(link) == "")
    }

    @Test func `the status names a missing setting or permission`() throws {
        let link = connect(.undecided, isPermitted: false)
        #expect(try settle(link) == "")
        change(link.primary, [.add(user("ann"))])
        #expect(try settle(link).contains("stored_users"))
        link.reload(storedUsers: .copied(upTo: nil))
        #expect(try settle(link).contains(Self.subject))
        link.reload(storedUsers: .ignored)
        #expect(try settle(link) == "")
        #expect(names(link.standby).isEmpty)
    }

    @Test func `a primary gets no higher role, and no user of another account`() throws {
        let link = connect(.copied(upTo: .reader))
        change(link.standby, [.add(user("taken", in: "A"))], in: "A")
        let users = [user("ann"), user("boss", role: .admin), user("taken")]
        change(link.primary, users.map { UserChange.add($0) })
        #expect(try settle(link).contains("boss"))
        remove("taken", on: link.primary)
        link.run(seconds: 2)
        #expect(names(link.standby) == ["ann"])
        #expect(table(link.standby)["taken"]?.account == .tenant("A"))
    }

    @Test func `a standby's own users give way only on request`() throws {
        let link = connect(.undecided)
        change(link.standby, (0..<600).map { UserChange.add(user("own\($0)")) })
        change(link.primary, [.add(user("zoe"))])
        link.reload(storedUsers: .copied(upTo: nil))
        #expect(try settle(link) == StandbyStatus.Topic.ownUsers)
        #expect(names(link.standby).count == 600)
        var request = RoleRequest(.replace)
        request.identity = try link.status().primaryIdentity
        changeRole(request, link)
        #expect(try settle(link) == "")
        #expect(names(link.standby) == ["zoe"])
    }

    @Test func `a switchover has the last change, and only a primary takes changes`() throws {
        let link = connect(.copied(upTo: nil))
        let late = AdminCommand.changeUsers([.add(user("late"))])
        change(link.primary, [.add(user("ann")), .add(user("eve"))])
        #expect(try settle(link) == "")
        #expect(link.standby.administer(late, in: "B")?.refusal != nil)
        remove("eve", on: link.primary)
        changeRole(RoleRequest(.switchOver), link)
        link.run(seconds: 8)
        #expect(link.primary.administer(late, in: "B")?.refusal != nil)
        #expect(link.standby.administer(late, in: "B") == .done)
        #expect(names(link.standby) == ["ann", "late"])
    }

    @Test func `an old primary refuses a removal, but blocks the user`() throws {
        let link = connect(.copied(upTo: nil))
        change(link.primary, [.add(user("eve"))])
        #expect(try settle(link) == "")
        let removal = AdminCommand.changeUsers([.remove("eve", revision: UserChange.anyRevision)])
        #expect(link.standby.administer(removal, in: "B")?.refusal?.contains("remote p") == true)
        changeRole(RoleRequest(.switchOver), link)
        link.run(seconds: 8)
        let name = try #require(link.standby.machines[0].core?.shard.configuration.cluster)
        for _ in 0..<2 {
            let text = link.primary.administer(removal, in: "B")?.refusal ?? ""
            #expect(text.contains("(\(name)) has taken over") && text.contains("is blocked"))
        }
        #expect(link.primary.administer(.changeUsers([]), in: "B")?.refusal != nil)
        #expect(names(link.primary).isEmpty && names(link.standby) == ["eve"])
    }

    @Test func `an old primary changes the users that its successor does not copy`() throws {
        let link = connect(.ignored)
        change(link.primary, [.add(user("eve"))])
        changeRole(RoleRequest(.switchOver), link)
        link.run(seconds: 8)
        #expect(link.primary.machines[0].core?.meta.role(of: .tenant("B")).isSuperseded == true)
        var eve = try #require(table(link.primary)["eve"])
        eve.credentials = .passwords([NodeHarness.hash(of: "new")])
        change(link.primary, [.replace(eve)])
        remove("eve", on: link.primary)
    }

    @Test func `a user that the successor has removed stays removed on the way back`() throws {
        let link = connect(.copied(upTo: nil))
        defer { withExtendedLifetime(link) {} }
        change(link.primary, [.add(user("ann")), .add(user("eve"))])
        #expect(try settle(link) == "")
        changeRole(RoleRequest(.switchOver), link)
        link.run(seconds: 8)
        remove("eve", on: link.standby)
        change(link.standby, [.add(user("new"))])
        let back = StandbyLink(from: link.standby, to: link.primary, permissions: Self.copying)
        back.reload(storedUsers: .ignored)
        back.run(seconds: 10)
        #expect(try settle(back).contains("Replace the remote's `stored_users: ignore`"))
        back.reload(storedUsers: .copied(upTo: nil))
        #expect(try settle(back) == "")
        changeRole(RoleRequest(.switchOver), back)
        back.run(seconds: 8)
        change(back.standby, [.add(user("zoe"))])
        #expect(names(back.standby) == ["ann", "new", "zoe"])
    }

    @Test(arguments: [RemoteRoute.Users.ignored, .undecided])
    func `an old primary is incomplete if its successor has taken only some users`(
        setting: RemoteRoute.Users
    ) throws {
        let link = connect(.copied(upTo: nil))
        defer { withExtendedLifetime(link) {} }
        change(link.primary, [.add(user("eve")), .add(user("boss", role: .admin))])
        #expect(try settle(link).contains("boss"))
        var request = RoleRequest(.promote)
        request.isForced = true
        changeRole(request, link)
        link.run(seconds: 8)
        remove("eve", on: link.standby)
        let back = StandbyLink(from: link.standby, to: link.primary, permissions: Self.copying)
        back.reload(storedUsers: setting)
        back.run(seconds: 10)
        #expect(try settle(back).contains("stored_users"))

        link.reload(storedUsers: .ignored)
        back.reload(storedUsers: .ignored)
        #expect(try settle(back) == "")
    }

    @Test(arguments: ["nonce", "outdated", "changes", "endless", "truncated"])
    func `a forged page adds no user, and the next true one is taken`(fault: String) throws {
        let link = connect(.undecided)
        change(link.primary, [.add(user("ann"))])
        link.run(seconds: 2)
        let block = UserBlock(fault == "endless" ? [] : [user("eve")], in: .tenant("B"))
        link.forge = { (bytes: [UInt8]) -> [UInt8] in
            guard var page = try? UserPage(encoded: bytes) else { return bytes }
            page.block = block
            if fault == "nonce" { page.nonce += 1 }
            if fault == "outdated" { page.version = 0 }
            page.isChanges = fault == "changes"
            page.isLast = fault != "endless"
            return Array(page.encoded.dropLast(fault == "truncated" ? 1 : 0))
        }
        link.reload(storedUsers: .copied(upTo: nil))
        #expect(try settle(link).contains("invalid page"))
        #expect(names(link.standby).isEmpty)
        link.forge = { $0 }
        link.run(seconds: 10)
        #expect(try settle(link) == "")
        #expect(names(link.standby) == ["ann"])
    }

    @Test(arguments: ["$JS.API.>", ">", "$JS.API.STANDBY.USERS"])
    func `only the connection with the exact rule gets hashes`(rule: String) {
        let harness = NodeHarness.tenants(nodes: 1)
        harness.reloadTenants(permissions: Permissions(publish: .allowing([rule]))) { _ in }
        change(harness, [.add(user("ann"))])
        let clients = [harness.tenant("bob"), harness.tenant("B", subscribing: ">")]
        for client in clients { client.rawInput = [] }
        for client in clients { harness.tenantRequest(client, Self.subject, "{}") }
        #expect(clients.map(hasHash) == [rule == Self.subject, false])
    }

    @Test func `the exact rule gets no hashes through a leaf or an import`() {
        let harness = NodeHarness.tenantsWithAllPorts(permissions: Self.copying) {
            $0.share(.service, "$JS.API.>", as: "A.>")
        }
        change(harness, [.add(user("ann"))])
        change(harness, [.add(user("amy", in: "A"))], in: "A")
        let client = harness.tenant("bob")
        #expect(harness.tenantRequest(client, "A.STANDBY.USERS", "{}").number(of: "code") == 403)
        let leaf = harness.tenantLeaf("bob")
        harness.say(leaf, "LS+ _INBOX.x")
        for connection in [client, leaf] { connection.rawInput = [] }
        for subject in [Self.subject, "A.STANDBY.USERS"] {
            harness.sendFromLeaf(leaf, subject + " _INBOX.x", "{}")
        }
        #expect(!hasHash(client))
        harness.tenantRequest(client, Self.subject, "{}")
        #expect(hasHash(client) && !hasHash(leaf) && !leaf.isClosed)
    }

    private func hasHash(_ client: TestClient) -> Bool {
        String(decoding: client.rawInput ?? [], as: UTF8.self).contains(Self.secret)
    }
}
