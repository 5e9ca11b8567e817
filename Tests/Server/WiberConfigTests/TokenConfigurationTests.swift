import Foundation
import Testing
import WiberAuth
import WiberBase

@testable import WiberConfig

@Suite("The settings of operator mode and of auth callouts")
struct TokenConfigurationTests {
    private static let key = "AD7SEANS6BCBF6FHIB7SQ3UGJVPW53BXOALP75YXJBBXQL7EAFB6NJNA"
    private static let users = "users: [{ user: a, password: b }]"

    private func yaml(_ text: String) throws -> AccessPolicy {
        let file = "nodes: [{ id: n1, host: h, port: 1 }]\n" + text
        return try ClusterConfiguration.parse(Data(file.utf8), path: "w.yaml").access
    }

    private func conf(_ text: String) throws -> AccessPolicy {
        try NATSServerOptions(text: text, path: "n.conf").configuration().access
    }

    @Test func `both syntaxes give the same operator mode`() throws {
        let text = """
            operator: "o.jwt"
            system_account: \(Self.key)
            resolver: { type: full, dir: jwt, allow_delete: true, limit: 9 }
            resolver_preload: { \(Self.key): eyJ\(String(repeating: "a", count: 2_000)) }
            resolver_pinned_accounts: [\(Self.key)]
            default_sentinel: eyJb
            """
        let policy = try yaml(text)
        #expect(try policy.isEnabled && policy.tokens == conf(text).tokens)
        #expect(policy.tokens.operatorMode?.fullResolver?.limit == 9)
    }

    @Test func `both syntaxes give the same callout, which also decides about the guest`() throws {
        let callout = "auth_callout: { issuer: \(Self.key), auth_users: [a] }"
        let users = "users: [{ user: a, password: b }, { user: g, password: c }]"
        let policy = try yaml("authorization: { \(users), no_auth_user: g, \(callout) }")
        let other = try conf(
            "no_auth_user: g, authorization: { \(users), \(callout) }, websocket { port: 1, no_tls: true }"
        )
        #expect(policy.tokens.callout != nil && policy.tokens == other.on(.webSocket).tokens)
        #expect(policy.anonymousUser != nil && policy.guest == nil && other.guest == nil)
    }

    @Test(arguments: [
        ("resolver: memory", "an `operator`"),
        ("operator: o\nresolver: memory\nauthorization: { \(users) }", "come from JWTs"),
        ("operator: o\nresolver: memory\nsystem_account: SYS", "public key"),
        ("operator: o\nresolver: { type: cache, dir: d }", "full"),
        (
            "authorization: { \(users), auth_callout: { issuer: \(key), auth_users: [x] } }",
            "auth_users"
        ),
        (
            "authorization: { \(users), auth_callout: { issuer: \(key), xkey: \(key) } }",
            "curve key"
        ),
        (
            "authorization: { \(users), auth_callout: { issuer: \(key), account: A } }",
            "does not exist"
        ),
    ])
    func `both syntaxes refuse settings that contradict each other`(text: String, reason: String) {
        for read in [yaml, conf] {
            let error = #expect(throws: (any Error).self) { try read(text) }
            #expect("\(error.map { "\($0)" } ?? "")".contains(reason))
        }
    }
}
