import Testing
import WiberAuth
import WiberBase

@testable import WiberConfig

@Suite("The options of nats-server for accounts")
struct AccountOptionsTests {
    private static let system = "SYS { users: [{ user: sys, password: p }] }"
    private static let tenant = "A { users: [{ user: a, password: p }] }"
    private static let files = "cert_file: c, key_file: k, ca_file: a"

    private func read(_ text: String) throws -> ClusterConfiguration {
        try NATSServerOptions(text: text, path: "n.conf").configuration()
    }

    private func account(_ settings: String) throws -> Account {
        let table = try read("accounts { A { \(settings) } }").access.accounts
        return try #require(table.all.last)
    }

    @Test func `both syntaxes give the same accounts`() throws {
        let file = """
            system: SYS
            accounts {
              SYS {}
              ALL = "ev.>"
              A {
                jetstream { mem: 0, disk: 1GB, streams: 2, consumers: 3, max_ack_pending: 4
                  mem_max_stream_bytes: 1KB, store_max_stream_bytes: 2KB, max_bytes: true }
                limits { max_conn: 5, max_subs: 6, max_pay: 7, max_messages_per_second: 8
                  max_bytes_per_second: 1MB, max_users: 9, max_user_bytes: 2MB }
                exports: [
                  { stream: $ALL, accounts: [B] }
                  { service: "q.*.*", account_token_position: 2, response_type: Chunked
                    threshold: "5s" }
                ]
              }
              B {
                maps { a: b }
                imports: [
                  { stream { account: A, subject: "ev.>" }, prefix: "a." }
                  { service { account: A, subject: "q.B.*" }, to: "ask.*", share: true }
                ]
              }
            }
            """
        let yaml = """
            nodes: [{ id: a, host: h, port: 1 }]
            system_account: SYS
            accounts:
              - { name: $G, jetstream: false }
              - name: SYS
              - name: A
                jetstream: { max_memory: 0, max_disk: 1GiB, max_topics: 2, max_consumers: 3,
                  max_ack_pending: 4, memory_max_topic_bytes: 1KiB, disk_max_topic_bytes: 2KiB,
                  max_bytes_required: true }
                limits: { max_connections: 5, max_subscriptions: 6, max_payload: 7,
                  max_messages_per_second: 8, max_bytes_per_second: 1MiB,
                  max_users: 9, max_user_bytes: 2MiB }
                exports:
                  - { stream: "ev.>", accounts: [B] }
                  - { service: "q.*.*", account_token_position: 2, response: stream,
                      response_threshold: 5s }
              - name: B
                jetstream: false
                mappings: { a: b }
                imports:
                  - { stream: { account: A, subject: "ev.>" }, prefix: a }
                  - { service: { account: A, subject: "q.B.*" }, to: "ask.*", share: true }
            """
        let table = try read(file).access.accounts
        #expect(try table == parse(yaml).access.accounts)
        #expect(table.all.map(\.name.description) == ["$G", "A", "B", "SYS"])
        #expect(table.links.map(\.rule.localSubject) == ["a.ev.>", "ask.*"])
        #expect(table.links.map(\.rule.sharesClient) == [false, true])
        #expect(table.links.map(\.export.allowsSeveralReplies) == [false, true])
        #expect(table.links.map(\.export.replyLifetime) == [.seconds(120), .seconds(5)])
        let (limits, storage) = (table.all[1].limits, try #require(table.all[1].jetStream).all)
        #expect([limits.connections, limits.subscriptions, limits.payloadBytes] == [5, 6, 7])
        #expect(limits.messagesPerSecond == 8 && limits.bytesPerSecond == 1 << 20)
        #expect([storage.topics, storage.consumers, storage.ackPending] == [2, 3, 4])
        #expect(storage.memoryBytes == 0 && storage.diskBytes == 1 << 30)
        #expect(storage.memoryTopicBytes == 1_024 && storage.diskTopicBytes == 2_048)
        #expect(storage.requiresMaxBytes && table.all[2].mappings.count == 1)
    }

    @Test(arguments: [
        ("", false), ("jetstream: disabled", false), ("jetstream: false", false),
        ("jetstream: enable", true), ("jetstream: true", true), ("jetstream {}", true),
        ("jetstream { max_mem: -1, max_file: -1, max_streams: 0, max_consumers: -1 }", true),
    ])
    func `an account has JetStream only if it asks for it`(settings: String, isOn: Bool) throws {
        #expect(try account(settings).jetStream == (isOn ? JetStreamLimits() : nil))
    }

    @Test func `a limit of zero on clients permits nothing, and a negative one is none`() throws {
        let limits = try account("limits { max_conn: 0, max_subs: -1 }").limits
        #expect(limits.connections == 0 && limits.subscriptions == nil)
    }

    @Test(arguments: [
        ("", true), ("accounts { $SYS {} }", true), ("accounts: [S], system: S", true),
        ("accounts: [A]", false), ("accounts { S {}, $SYS {} }, system: S", false),
    ])
    func `the global account has JetStream unless there are tenants`(
        file: String,
        isOn: Bool
    ) throws {
        let access = try read(file).access
        #expect((access.accounts[.global]?.jetStream != nil) == isOn && !access.isEnabled)
    }

    @Test(
        arguments: [
            ("", "", "$G"), (tenant, "", nil), ("A {}", "", nil), (tenant, "no_auth_user: a", "A"),
            ("", "authorization {}", nil), ("", "authorization { timeout: 1 }", nil),
            ("", "authorization { users: [{ user: app }] }", nil),
            ("", "authorization { token: t }", nil),
        ] as [(String, String, String?)]
    )
    func `CVE-2023-47090: only a lone system account admits clients without credentials`(
        accounts: String,
        rest: String,
        admittedTo account: String?
    ) throws {
        let file = "system: SYS, accounts { \(Self.system), \(accounts) }\n\(rest)"
        let access = try read(file).access
        #expect(access.anonymousUser?.account.description == account)
        #expect(access.isEnabled && access.protectsData == (account != "$G"))
    }

    @Test func `only the system account has admins once there are tenants`() throws {
        let own = "system: SYS, authorization { users: [{ user: g, password: p }] }"
        let lone = try read("\(own), accounts { \(Self.system) }").access
        #expect(lone.users.map(\.role) == [.admin, .admin])
        let access = try read("\(own), accounts { \(Self.system), \(Self.tenant) }").access
        #expect(access.users.map(\.role) == [.operator, .admin, .operator])
        #expect(access.users.map(access.overseesCluster) == [false, true, false])
    }

    @Test func `default permissions apply only in their own block`() throws {
        let access = try read(
            """
            authorization { users: [{ user: g }], default_permissions { publish: g } }
            accounts {
              A {
                users: [{ user: a, password: p }, { user: own, permissions { publish: own } }]
                default_permissions { publish: a }
              }
              B { users: [{ user: b }] }
            }
            """
        ).access
        let allowed = access.users.map { user in
            ["g", "a", "own"].filter { user.permissions.mayPublish(to: $0) }
        }
        #expect(allowed == [["g"], ["a"], ["own"], ["g", "a", "own"]])
        #expect(access.users.allSatisfy { $0.role == nil })
    }

    @Test func `a user of an account can have an NKey or a certificate`() throws {
        let nkey = "UA6UAF6D5BBYSWUSW4FKOTI3P26JZGBMZ4XMJFUMYDGVL4JK6RTAYUDN"
        let keyed = try read("accounts { A { users: [{ nkey: \(nkey) }] } }").access
        #expect(keyed.users.map(\.proof) == [.nkey(nkey)])
        let tls = "tls { \(Self.files), verify_and_map: true }"
        let mapped = try read("\(tls), accounts { A { users: [{ user: a@example.com }] } }").access
        #expect(mapped.users.map(\.proof) == [.certificate(.email("a@example.com"))])
    }

    @Test(
        arguments: [
            ("users: [{ user: a, clients: [WEBSOCKET] }]", "no_auth_user: a", "A"),
            ("", "authorization { token: t }", nil), ("", "", nil),
        ] as [(String, String, String?)]
    )
    func `every port has the same accounts`(users: String, webSocket: String, guest: String?) throws
    {
        let access = try read(
            """
            accounts { A { \(users) } }
            tls { \(Self.files), verify: true }, http_port: 8
            websocket { port: 9, no_tls: true, \(webSocket) }
            """
        ).access
        #expect(access.accounts.hasTenants && access.on(.webSocket).accounts == access.accounts)
        #expect(access.on(.webSocket).anonymousUser?.account.description == guest)
        #expect(access["a"] == nil && !access.on(.webSocket).users.contains { $0.role == .admin })
    }

    @Test(arguments: [
        ("A {}, system: S", "Invalid `accounts.system`"), ("A {} }, system: S, { ", "must name"),
        ("\n$G {}", "n.conf:2: Invalid `accounts.$G`: $G is reserved"),
        ("'a/b' {}", "name of an account"), ("$SYS { jetstream: true }", "cannot have JetStream"),
        ("\(tenant), B { users: [{ user: a }] }", "Duplicate user 'a'"),
        ("A { limits { max_con: 1 } }", "Did you mean `max_conn`?"),
        ("A { jetstream { max_file: much } }", "`accounts.A.jetstream.max_file`"),
        ("A { exports: [\n{ stream: a, service: b }] }", "n.conf:2: Invalid `accounts.A.exports`"),
        ("A { exports: [{ stream: 'a..b' }] }", "not a valid subject"),
        ("A { exports: [{ stream: a, response: stream }] }", "only a service"),
        ("A { exports: [{ stream: a.b, account_token_position: 2 }] }", "token 2"),
        ("A { exports: [\n{ stream: a, accounts: [B] }] }", "n.conf:2: The export names"),
        ("A { imports: [{ stream { subject: a } }] }", "an `account` and a `subject`"),
        ("A { imports: [{ stream { account: B, subject: a }, prefix: p, to: t }] }", "both"),
        ("A { imports: [{ stream { account: B, subject: a }, prefix: '*' }] }", "wildcards"),
        (
            "B { exports: [{ stream: a }] }, A { imports: [{ stream { account: B, subject: a } }"
                + "\n{ stream { account: B, subject: b } }] }",
            "n.conf:2: Account A cannot import the stream 'b' from B"
        ),
    ])
    func `an error names its place and its cause`(accounts: String, words: String) {
        let error = #expect(throws: OptionError.self) { try read("accounts { \(accounts) }") }
        #expect(error?.description.contains(words) == true, "\(error?.description ?? "")")
    }
}
