import Testing
import WiberAuth
import WiberBase

@Suite("Stored users and their table")
struct StoredUserTableTests {
    private static func hash(cost: String = "04") -> Secret {
        Secret("$2a$\(cost)$" + String(repeating: "a", count: 53))
    }

    private func user(_ name: String, in account: AccountName = .global) -> StoredUser {
        StoredUser(name: name, account: account, credentials: .passwords([Self.hash()]))
    }

    private func decode(_ bytes: [UInt8]) -> StoredUser? {
        bytes.withUnsafeBytes { (buffer: UnsafeRawBufferPointer) -> StoredUser? in
            var reader = ByteReader(buffer)
            return try? StoredUser.decode(&reader)
        }
    }

    @Test func `a user survives its encoding, and damaged bytes never yield it`() {
        var ann = user("ann")
        ann.role = .operator
        ann.rules = UserRules(
            publish: .init(allow: ["a.{{name()}}"]),
            subscribe: .init(deny: ["b.>"]),
            responses: Permissions.Responses()
        )
        var bytes: [UInt8] = []
        ann.encode(into: &bytes)
        #expect(decode(bytes) == ann && ann.problem == nil)
        for index in bytes.indices {
            #expect(decode(Array(bytes[..<index])) == nil)
            for bit in 0..<8 {
                var damaged = bytes
                damaged[index] ^= 1 << UInt8(bit)
                #expect(decode(damaged) != ann)
            }
        }
    }

    @Test func `plain passwords, slow hashes, odd names and invalid rules are refused`() {
        for name in ["", "a b", "a:b", "$G", "_INBOX", "a/b", "*", "..", "é"] {
            #expect(user(name).problem != nil, "\(name)")
        }
        var ann = user("ann")
        let three = [Secret](repeating: Self.hash(), count: 3)
        let lists: [[Secret]] = [[], [Secret("plain")], [Self.hash(cost: "13")], three]
        for hashes in lists {
            ann.credentials = .passwords(hashes)
            #expect(ann.problem != nil)
        }
        ann = user("ann")
        ann.rules = UserRules(publish: .init(deny: ["a..b"]))
        #expect(ann.problem != nil && !ann.user.permissions.mayPublish(to: "x"))
    }

    @Test func `the table agrees with a dictionary, and its copies do not change`() throws {
        let accounts = [try #require(AccountName("A")), try #require(AccountName("AB"))]
        var random = RandomSource(seed: 1)
        var table = StoredUsers()
        var model: [ByteString: StoredUser] = [:]
        for step in 0..<4_000 {
            let next = user("u\(random.next() % 2_000)", in: accounts[step % 2])
            let isRemoved = step % 5 == 0
            model[next.name] = isRemoved ? nil : next
            if isRemoved { table.remove(next.name) } else { table.insert(next) }
        }
        let sorted = model.values.sorted { $0.name < $1.name }
        #expect(table == StoredUsers(sorted) && table.accounts == accounts)
        for account in accounts {
            var paged: [StoredUser] = []
            for _ in 0..<30 { paged += table.page(of: account, after: paged.last?.name, limit: 50) }
            let expected = sorted.filter { $0.account == account }
            #expect(paged == expected && table.usage(of: account).count == expected.count)
        }
        let before = table
        let removed: [StoredUser] = sorted.compactMap { table.remove($0.name) }
        #expect(removed == sorted && table == StoredUsers() && table.accounts.isEmpty)
        #expect(before.page(limit: .max) == sorted)
    }

    @Test func `the file wins a name on every port, and a port can keep stored users out`() {
        var policy = AccessPolicy(users: [User(name: "root", proof: .none)])
        var leaves = AccessPolicy(users: [User(name: "leaf", proof: .none)])
        leaves.admitsStoredUsers = false
        policy.setPolicy(leaves, on: .leaf)
        policy.setPolicy(AccessPolicy(users: []), on: .mqtt)
        policy.stored = StoredUsers([user("root"), user("leaf"), user("ann")])
        for port in ClientPort.allCases {
            let own = policy.on(port)
            #expect(own.storedUser(named: "root") == nil && own.storedUser(named: "leaf") == nil)
            #expect((own.storedUser(named: "ann") == nil) == (port == .leaf))
        }
    }

    @Test func `an admin whose account has left the file has no access`() throws {
        let tenant = try #require(AccountName("A"))
        var admin = user("ann", in: tenant)
        admin.role = .admin
        var policy = AccessPolicy(users: [])
        policy.stored = StoredUsers([admin])
        #expect(policy.current(admin.user) == nil && !policy.overseesCluster(admin.user))
        policy.accounts = AccountTable([Account(tenant)])
        #expect(policy.current(admin.user) == admin.user && !policy.overseesCluster(admin.user))
    }

    @Test func `a stored user owns its name in its account, and skips no callout`() throws {
        var provider = IdentityProvider(issuer: "https://idp")
        (provider.audiences, provider.rules) = (["wiber"], [IdentityProvider.Rule()])
        var policy = AccessPolicy(users: [])
        policy.tokens.providers = [provider]
        policy.stored = StoredUsers([user("ann")])
        let claims = ProviderClaims(["aud": ["wiber"], "sub": ["ann"]])
        #expect(throws: TokenRefusal.nameTaken) {
            try policy.user(with: claims, from: "https://idp", until: 1)
        }
        policy.tokens.providers[0].rules[0].account = try #require(AccountName("other"))
        let other = try policy.user(with: claims, from: "https://idp", until: 1)
        #expect(other.storedSince == nil && policy.dependsOnStoredUsers(other))
        var callout = CalloutSettings(issuer: "A", account: .global)
        callout.exemptUsers = ["ann"]
        policy.tokens.callout = callout
        #expect(!callout.exempts(user("ann").user) && policy.storedUser(named: "ann") == nil)
    }
}
