import Foundation
import Testing
import WiberAuth
import WiberBase

@testable import WiberConfig

@Suite("Accounts in a configuration")
struct AccountConfigurationTests {
    private static let nodes = "\nnodes: [{id: a, host: h, port: 1, websocket_port: 2}]\n"
    private static let accounts = "accounts: [{ name: a }, { name: b }, { name: sys }]\n"

    @Test func `users, topics and remotes belong to the account that they name`() throws {
        let cluster = try parse(
            Self.accounts + """
                system_account: sys
                authorization:
                  users:
                    - { user: u, account: a }
                    - { user: root, account: sys, role: admin }
                    - { user: g }
                websocket: { no_auth_user: u }
                remotes: [{ name: east, urls: [h], account: b }, { name: west, urls: [h] }]
                topics:
                  - { name: t }
                  - { name: t, account: a }
                  - { name: t, account: b, mirror: { name: t, api: JS.a.API } }
                """ + Self.nodes
        )
        let access = cluster.access
        #expect(access.users.map(\.account.description) == ["a", "sys", "$G"])
        #expect(access.accounts.all.map { $0.jetStream != nil } == [true, true, true, false])
        #expect(access.on(.webSocket).accounts == access.accounts)
        #expect(cluster.remotes.map(\.account.description) == ["b", "$G"])
        #expect(cluster.topics.map(\.qualifiedName) == ["t", "a/t", "b/t"])
        #expect(cluster.topics.last?.stream.copying.mirror?.apiPrefix == "JS.a.API")
    }

    @Test func `a change of the accounts needs no restart`() throws {
        let (old, new) = try (parse(Self.nodes), parse(Self.accounts + Self.nodes))
        #expect(old.startupSettings == new.startupSettings && new.access.accounts.hasTenants)
    }

    @Test func `the body of a request cannot choose the account of a topic`() {
        #expect(throws: ConfigurationError.self) {
            try TopicRequest.topic(Data(#"{"name":"t","account":"a"}"#.utf8))
        }
    }

    @Test(arguments: [
        ("system_account: c", "must name one of"), ("system_account: $G", "other than $G"),
        ("authorization: { users: [{ user: u, account: c }] }", "Unknown account 'c'"),
        ("remotes: [{ name: r, urls: [h], account: c }]", "Unknown account 'c'"),
        ("topics: [{ name: t, account: c }]", "Unknown account 'c'"),
        ("topics: [{ name: t, account: $SYS }]", "has no JetStream"),
        ("topics: [{ name: t, account: a }, { name: t, account: a }]", "Duplicate topic 'a/t'"),
        ("topics: [{ name: t, account: a }, { name: u, account: a, subjects: [t] }]", "overlaps"),
        ("topics: [{ name: t, mirror: { name: t, api: a, remote: r } }]", "only one of"),
        ("topics: [{ name: t, mirror: { name: t, api: 'a.>' } }]", "Invalid api"),
    ])
    func `an invalid reference to an account is one error`(yaml: String, words: String) {
        expectError(in: Self.accounts + yaml, with: words)
    }

    @Test(arguments: [
        ("{}", "has no `name`"), ("{ name: a }", "Duplicate account"),
        ("{ name: 'b c' }", "Invalid account name"),
        ("{ name: $SYS, jetstream: true }", "cannot have JetStream"),
        ("{ name: $G, mappings: { a: b } }", "top-level `mappings`"),
        ("{ name: b, limits: { max_messages_per_second: 0 } }", "from 1 to"),
        ("{ name: b, limits: { max_payload: 0 } }", "Invalid max_payload"),
        ("{ name: b, exports: [{ stream: s, accounts: [] }] }", "accounts: it is empty"),
        ("{ name: b, exports: [{ stream: s, accounts: [c] }] }", "Unknown account 'c'"),
        ("{ name: b, exports: [{ stream: s, response: stream }] }", "only a service"),
        ("{ name: b, exports: [{ stream: s, service: s }] }", "either `stream` or `service`"),
        ("{ name: b, imports: [{ stream: { account: a } }] }", "expected an `account`"),
        ("{ name: b, imports: [{ service: { account: a, subject: s }, prefix: p }] }", "Use `to`"),
        ("{ name: b, imports: [{ stream: { account: c, subject: s } }] }", "Unknown account 'c'"),
        ("{ name: b, imports: [{ stream: { account: a, subject: s } }] }", "no export"),
    ])
    func `an invalid account is one error`(account: String, words: String) {
        expectError(
            in: "accounts: [{ name: a, exports: [{ service: s }] },\n  \(account)]",
            with: words
        )
    }

    /// Expects one error, in the second line.
    private func expectError(in yaml: String, with words: String) {
        let error = #expect(throws: ConfigurationError.self) { try parse(yaml + Self.nodes) }
        #expect(error?.problems.map(\.line) == [2], "\(error?.description ?? "")")
        #expect(error?.description.contains(words) == true)
    }
}
