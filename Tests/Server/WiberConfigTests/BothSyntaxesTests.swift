import Testing
import WiberAuth
import WiberBase

@testable import WiberConfig

@Suite("The readers that both syntaxes share")
struct BothSyntaxesTests {
    private static let nodes = "\nnodes: [{ id: n1, host: localhost, port: 1 }]\n"

    private func nats(_ text: String) throws -> ClusterConfiguration {
        try NATSServerOptions(text: "jetstream: true\n" + text, path: "n.conf").configuration()
    }

    @Test func `an account and its user mean the same`() throws {
        let exports = """
            exports: [{ service: "s.*", accounts: [b], account_token_position: 2, response: stream,
              response_threshold: "9s" }, { stream: t }], mappings: { m: n }
            """
        let imports = """
            imports: [{ service: { account: a, subject: "s.b" }, to: r, share: true },
              { stream: { account: a, subject: t }, prefix: p }],
              limits: { max_connections: 0, max_payload: 2KiB, max_bytes_per_second: 1MiB }
            """
        let user = """
            user: u, password: p, permissions: { publish: { allow: [x], deny: y }, subscribe: "z q",
              allow_responses: { max: 2, expires: "3s" } }
            """
        let yaml = try parse(
            """
            accounts: [{ name: a, \(exports), jetstream: { max_topics: 3, max_disk: 1GiB } },
              { name: b, \(imports), jetstream: false }]
            authorization: { users: [{ account: b, \(user) }] }
            """ + Self.nodes
        ).access
        let other = try nats(
            """
            accounts { a { \(exports), jetstream: { max_streams: 3, max_file: 1GiB } },
              b { \(imports), users: [{ \(user) }] } }
            """
        ).access
        for name in ["a", "b"].compactMap({ AccountName($0) }) {
            #expect(yaml.accounts[name] != nil && yaml.accounts[name] == other.accounts[name])
        }
        var expected = try #require(yaml["u"])
        expected.leafAccess = .natsServer
        #expect(other["u"] == expected)
    }

    /// A key that only a list of keys has would be refused although the documentation names it.
    @Test func `a reader knows every key that YAML lists`() {
        let blocks: [(section: Section, file: String)] = [
            (.account, "accounts: [{ % }]"),
            (.export, "accounts: [{ name: a, exports: [{ % }] }]"),
            (.importRule, "accounts: [{ name: a, imports: [{ % }] }]"),
            (.imported, "accounts: [{ name: a, imports: [{ stream: { % } }] }]"),
            (.accountLimits, "accounts: [{ name: a, limits: { % } }]"),
            (.accountJetStream, "accounts: [{ name: a, jetstream: { % } }]"),
            (.destination, "mappings: { a: { % } }"), (.user, "authorization: { users: [{ % }] }"),
            (.permissions, "authorization: { default_permissions: { % } }"),
            (.rules, "authorization: { default_permissions: { publish: { % } } }"),
            (.responses, "authorization: { default_permissions: { allow_responses: { % } } }"),
            (.webSocket, "websocket: { % }"), (.mqtt, "mqtt: { % }"), (.leaves, "leafnodes: { % }"),
            (.hub, "leafnodes: { hubs: [{ % }] }"),
            (.remoteTLS, "leafnodes: { hubs: [{ tls: { % } }] }"),
        ]
        for (section, file) in blocks {
            for key in section.keys {
                do {
                    _ = try parse(file.replacing("%", with: "\(key): x") + Self.nodes)
                } catch {
                    #expect(!"\(error)".contains("no reader"), "\(error)")
                    #expect(!"\(error)".contains("Unknown key"), "\(error)")
                }
            }
        }
    }

    @Test func `YAML reports every invalid key of a block, and no error that follows from one`() {
        let yaml = """
            accounts:
              - name: a
                exports: [{ service: s, response: often }]
                limits: { max_connections: many, max_payload: big }
              - { name: b, imports: [{ service: { account: a, subject: s } }] }
            authorization:
              no_auth_user: u
              users: [{ user: u, role: boss, permissions: { publish: a..b } }]
            """
        let error = #expect(throws: ConfigurationError.self) { try parse(yaml + Self.nodes) }
        #expect(error?.problems.map(\.line) == [3, 4, 4, 8, 8], "\(error?.description ?? "")")
    }
}
