import Foundation
import Testing
import WiberAuth
import WiberBase
import WiberMeta
import WiberNATSProtocol

@testable import WiberCredentials

@Suite("Operator mode")
struct OperatorModeTests {
    private let now = TestIssuer.now

    private func started(_ claims: String = "") throws -> TestOperator {
        var world = try TestOperator()
        try world.push(world.root.account(world.team, claims))
        return world
    }

    @Test func `a damaged JWT or key is refused without a trap (CVE-2020-26521)`() throws {
        let world = try started()
        let jwt = try world.team.issue("user", for: world.user.key)
        #expect(try world.decide(jwt).user?.account == world.team.name)
        for length in stride(from: 0, to: jwt.count, by: 7) {
            var changed = Array(jwt.utf8)
            changed[length] ^= length == jwt.count - 1 ? 0x40 : 0x03
            for text in [String(jwt.prefix(length)), String(decoding: changed, as: UTF8.self)] {
                #expect(try world.decide(text).user == nil)
            }
        }
        let unsigned =
            Base64URL.encode(Array(#"{"typ":"JWT","alg":"none"}"#.utf8)) + jwt.drop { $0 != "." }
        let short = try world.team.issue("user", for: String(world.user.key.prefix(20)))
        for text in [unsigned, short, try world.root.account(world.team)] {
            #expect(try world.decide(text).user == nil)
        }
        #expect(throws: TokenProblem.self) { try started(#""imports":[null]"#) }
    }

    @Test(arguments: [
        (#""src":["10.1.0.0/16"]"#, true), (#""src":"10.2.0.0/16,::1/128""#, false),
        (#""src":["10.1.2.3/33"]"#, false), (#""allowed_connection_types":["standard"]"#, true),
        (#""allowed_connection_types":["MQTT"]"#, false), (#""proxy_required":true"#, false),
        (#""times":[{"start":"23:00:00","end":"01:00:00"}],"times_location":"UTC""#, true),
        (#""times":[{"start":"23:00:00","end":"01:00:00"}],"times_location":"Asia/Tokyo""#, false),
        (#""pub":{"deny":["a..b"]}"#, false),
    ])
    func `a JWT's conditions decide about a login`(claims: String, isAdmitted: Bool) throws {
        let user = try started().logIn(claims)
        #expect((user != nil) == isAdmitted)
        if isAdmitted, claims.contains("times") { #expect(user?.token?.expiresAt == now + 3_600) }
    }

    @Test func `the lists of a JWT have limits, which admit 5,000 rules`() throws {
        func list(_ count: Int, _ entry: String) -> String {
            "[" + Array(repeating: entry, count: count).joined(separator: ",") + "]"
        }
        let world = try started()
        #expect(try world.logIn(#""pub":{"deny":\#(list(5_000, #""*""#))}"#) != nil)
        let long = "\"" + String(repeating: "a", count: 5_000) + "\""
        for claims in [
            #""pub":{"deny":\#(list(9_000, #""*""#))}"#, #""sub":{"allow":[\#(long)]}"#,
            #""tags":\#(list(2_000, #""t""#))"#, #""src":\#(list(2_000, #""10.0.0.0/8""#))"#,
        ] { #expect(try world.logIn(claims) == nil) }
        let exports = list(5_000, #"{"subject":"a","type":"stream"}"#)
        #expect(throws: TokenProblem.self) { try started(#""exports":\#(exports)"#) }
    }

    @Test func `expiry and revocation apply, also to a live user (CVE-2020-26892)`() throws {
        var world = try started()
        #expect(try world.logIn(top: #""exp":\#(now)"#) == nil)
        #expect(try world.logIn(top: #""nbf":\#(now + 1)"#) == nil)
        let token = try #require(try world.logIn()?.token)
        for (key, time, isRevoked) in [
            (world.user.key, now - 101, false), (world.user.key, now - 100, true), ("*", now, true),
        ] {
            let old = world.policy
            try world.push(world.root.account(world.team, #""revocations":{"\#(key)":\#(time)}"#))
            #expect(!world.policy.treats(token, as: old))
            #expect(((try? world.policy.user(for: token)) == nil) == isRevoked)
        }
        try world.push(world.root.account(world.team, top: #""exp":\#(now + 5)"#))
        #expect(world.resolver.policy(at: now).nextChange == now + 5)
        #expect(throws: TokenRefusal.account) {
            try world.resolver.policy(at: now + 5).policy.user(for: token)
        }
    }

    @Test func `only a bearer token needs no signature, and an account can forbid it`() throws {
        var world = try started()
        let plain = try world.team.issue("user", for: world.user.key)
        let bearer = try world.team.issue("user", for: world.user.key, #""bearer_token":true"#)
        #expect(try world.decide(plain) { $0.nonce = "other" }.user == nil)
        #expect(try world.decide(bearer) { $0.signature = nil }.user?.role == .operator)
        try world.push(world.root.account(world.team, #""limits":{"disallow_bearer":true}"#))
        #expect(try world.decide(bearer).user == nil)
    }

    @Test func `a JWT cannot choose an account that does not list its issuer (CVE-2022-24450)`()
        throws
    {
        var world = try started()
        try world.push(world.root.account(world.system))
        #expect(try world.logIn(#""issuer_account":"\#(world.system.key)""#) == nil)
        #expect(try world.logIn(by: world.system)?.role == .admin)
        let restricted = try #require(try world.logIn(#""pub":{"allow":["a"]}"#, by: world.system))
        #expect(restricted.role == nil)
    }

    @Test func `a scope's template replaces the permissions`() throws {
        let key = TestIssuer(.accountKey)
        let rules =
            #"{"pub":{"allow":["{{name()}}.{{ tag(t) }}"],"deny":["{{tag(d)}}.x"]},"subs":3}"#
        var world = try started(
            #""signing_keys":[{"kind":"user_scope","key":"\#(key.key)","template":\#(rules)}]"#
        )
        let account = #""issuer_account":"\#(world.team.key)""#
        let tags = account + #","tags":["t:a","t:b","d:c"]"#
        let user = try #require(try world.logIn(tags, top: #""name":"ann""#, by: key))
        #expect(user.permissions.publish.allow?.map(\.description) == ["ann.a", "ann.b"])
        #expect(user.token?.rights.subscriptions == 3)
        #expect(
            try world.logIn(tags, top: #""name":"a b""#, by: key)?.permissions.publish.allow == []
        )
        for name in ["*", "a.*"] {
            let wild = try world.logIn(tags, top: #""name":"\#(name)""#, by: key)
            #expect(wild?.permissions.publish.allow?.isEmpty == true)
        }
        let dotted = try world.logIn(tags, top: #""name":"a.b""#, by: key)
        #expect(dotted?.permissions.mayPublish(to: "a.b.a") == true)
        #expect(try world.logIn(account, by: key) == nil)
        #expect(try world.logIn(tags + #","subs":-1"#, by: key) == nil)
        try world.push(world.root.account(world.team, #""signing_keys":["\#(key.key)"]"#))
        #expect(world.policy.current(user) == nil)
    }

    @Test func `default permissions apply to users without any, and follow a push`() throws {
        var world = try started()
        let user = try #require(try world.logIn())
        try world.push(
            world.root.account(world.team, #""default_permissions":{"pub":{"deny":["a"]}}"#)
        )
        #expect(world.policy.current(user)?.permissions.mayPublish(to: "a") == false)
        #expect(try world.logIn(#""sub":{"deny":["b"]}"#)?.permissions.mayPublish(to: "a") == true)
    }

    @Test
    func `an activation is bound to its importer, exporter, kind and subject (CVE-2021-3127)`()
        throws
    {
        let export = #""exports":[{"subject":"a.*","type":"service","token_req":true"#
        var world = try TestOperator()
        let (buyer, stranger, team) = (TestIssuer(.accountKey), TestIssuer(.accountKey), world.team)
        try world.push(world.root.account(team, export + #"}],"limits":{"exports":-1}"#))
        let claims = #""subject":"a.b","kind":"service""#
        func links(_ token: String) throws -> Int {
            let rule =
                #"{"subject":"a.b","account":"\#(team.key)","type":"service","token":"\#(token)"}"#
            try world.push(world.root.account(buyer, #""imports":[\#(rule)]"#))
            return world.policy.accounts.links.count
        }
        for token in [
            try team.issue("activation", for: stranger.key, claims),
            try stranger.issue("activation", for: buyer.key, claims),
            try team.issue("activation", for: buyer.key, #""subject":"a.c","kind":"service""#),
            try team.issue("activation", for: buyer.key, #""subject":"a.b","kind":"stream""#),
        ] { #expect(throws: TokenProblem.self) { try links(token) } }
        let forged = claims + #","issuer_account":"\#(team.key)""#
        #expect(try links(stranger.issue("activation", for: buyer.key, forged)) == 0)
        #expect(try links("") == 0)
        #expect(
            try links(team.issue("activation", for: buyer.key, claims, top: #""exp":\#(now + 5)"#))
                == 1
        )
        #expect(world.resolver.policy(at: now + 5).policy.accounts.links.isEmpty)
        let revoked =
            export + #","revocations":{"\#(buyer.key)":\#(now)}}],"limits":{"exports":-1}"#
        try world.push(world.root.account(team, revoked))
        #expect(world.policy.accounts.links.isEmpty)
    }

    @Test func `imports that form a cycle have no effect (CVE-2020-28466)`() throws {
        var world = try TestOperator()
        let other = TestIssuer(.accountKey)
        for (one, two) in [(world.team, other), (other, world.team)] {
            let rule = #""subject":"a","type":"service""#
            try world.push(
                world.root.account(
                    one,
                    #""exports":[{\#(rule)}],"imports":[{\#(rule),"account":"\#(two.key)"}]"#
                )
            )
        }
        #expect(world.policy.accounts.problems.first?.description.contains("cycle") == true)
    }

    @Test func `a push needs a trusted issuer, a real key and a current date (CVE-2022-28357)`()
        throws
    {
        let key = TestIssuer(.operatorKey)
        var world = try TestOperator(
            #""strict_signing_key_usage":true,"signing_keys":["\#(key.key)"]"#
        )
        try world.push(key.account(world.team))
        for jwt in [
            try world.root.account(world.team), try world.team.account(world.team),
            try key.issue("account", for: "../x"), try key.account(world.team, at: now - 101),
            try key.account(world.team, at: now + 9_999),
        ] { #expect(throws: TokenProblem.self) { try world.push(jwt) } }
    }

    @Test func `a trusted key signs accounts without an operator's JWT`() throws {
        let key = TestIssuer(.operatorKey)
        var world = try TestOperator {
            $0.operators = []
            $0.trustedKeys = [key.key]
        }
        let untrusted = try world.root.account(world.team)
        #expect(throws: TokenProblem.self) { try world.push(untrusted) }
        try world.push(key.account(world.team))
        #expect(try world.logIn()?.account == world.team.name)
    }

    @Test func `the directory is read and written, and a deletion outlasts its file`() throws {
        let folder = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString).path
        defer { try? FileManager.default.removeItem(atPath: folder) }
        var world = try TestOperator {
            $0.fullResolver?.directory = folder
            $0.fullResolver?.allowsDelete = true
        }
        try world.push(world.root.account(world.team))
        var other = try #require(try AccountResolver(world.resolver.configured, hasMetaLog: true))
        #expect(
            other.unstoredRecord(of: world.team.name) != nil
                && other.digest == world.resolver.digest
        )
        func deletion(of account: TestIssuer, by key: TestIssuer) throws -> [AccountRecord] {
            let jwt = try key.issue("generic", for: key.key, #""accounts":["\#(account.key)"]"#)
            return try world.resolver.records(ofDeletion: Array(jwt.utf8), at: now)
        }
        #expect(throws: TokenProblem.self) { try deletion(of: world.system, by: world.root) }
        #expect(throws: TokenProblem.self) {
            try deletion(of: world.team, by: TestIssuer(.operatorKey))
        }
        for record in try deletion(of: world.team, by: world.root) { _ = other.apply(record) }
        #expect(other.all.isEmpty && other.unstoredRecord(of: world.team.name) == nil)
        #expect(
            try FileManager.default.contentsOfDirectory(atPath: folder) == [
                "\(world.team.key).jwt.deleted"
            ]
        )
    }

    @Test func `a node that may have missed a push admits only the system account`() throws {
        var world = try started()
        try world.push(world.root.account(world.system))
        world.resolver.freshness = .syncing
        #expect(try world.logIn(by: world.system) == nil)
        world.resolver.freshness = .unconfirmed
        #expect(try world.logIn(by: world.system) != nil && world.logIn() == nil)
    }

    @Test func `only pinned accounts and the system account have users`() throws {
        var world = try TestOperator { $0.pinnedAccounts = [TestIssuer(.accountKey).name] }
        for account in [world.team, world.system] { try world.push(world.root.account(account)) }
        #expect(try world.logIn(by: world.system) != nil && world.logIn() == nil)
    }

    @Test func `a callout's reply counts only for its request, and only from its account`() throws {
        let world = try started(#""authorization":{"auth_users":["U"]}"#)
        let sentinel = try world.team.issue("user", for: world.user.key)
        #expect(try world.decide(sentinel) { $0.client = nil }.callout == nil)
        let request = try #require(try world.decide(sentinel).callout)
        let second = try #require(try world.decide(sentinel).callout)
        let server = try SignedToken(request.payload.revealed.utf8, kind: nil, signedBy: .serverKey)
            .claims.iss
        func user(_ callout: Callout, by signer: TestIssuer, to audience: String) throws -> User? {
            let jwt = try world.team.issue("user", for: request.userKey)
            let claims = #""jwt":"\#(jwt)","issuer_account":"\#(world.team.key)""#
            var reply = callout
            reply.payload = Secret(
                try signer.issue(
                    "authorization_response",
                    for: request.userKey,
                    claims,
                    top: #""aud":"\#(audience)""#
                )
            )
            return try world.decide(sentinel) { $0.calloutReply = reply }.user
        }
        let permissions = try #require(try user(request, by: world.team, to: server)).permissions
        #expect(CalloutSettings.subject.withUnsafeBytes { permissions.denies($0, queue: nil) })
        #expect(try user(second, by: world.team, to: server) == nil)
        #expect(try user(request, by: world.team, to: "N") == nil)
        #expect(try user(request, by: world.system, to: server) == nil)
    }

    @Test func `only the recipient's key opens an encrypted request (CVE-2023-46129)`() throws {
        let (node, service, stranger) = (try CalloutKeys(), try CalloutKeys(), try CalloutKeys())
        let sealed = try node.seal([1, 2, 3], to: service.curveKey)
        #expect(try service.open(sealed, from: node.curveKey) == [1, 2, 3])
        #expect(try sealed != node.seal([1, 2, 3], to: service.curveKey))
        #expect(throws: TokenProblem.self) { try stranger.open(sealed, from: node.curveKey) }
        let zero = NKeyText.curveKey.encode([UInt8](repeating: 0, count: 32))
        #expect(throws: TokenProblem.self) { try node.seal([1], to: zero) }
        for length in 0..<sealed.count {
            #expect(throws: TokenProblem.self) {
                try service.open(Array(sealed[..<length]), from: node.curveKey)
            }
        }
    }
}
