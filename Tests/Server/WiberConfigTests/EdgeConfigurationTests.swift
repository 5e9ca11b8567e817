import Testing
import WiberAuth
import WiberBase
import WiberConfig
import WiberShardContext

@Suite("Configuration of MQTT and leaf nodes, in both formats")
struct EdgeConfigurationTests {
    private static let node =
        "nodes: [{ id: n1, host: a.example, port: 1, mqtt_port: 2, leafnode_port: 3 }]\n"
    private static let users = "authorization { users: [{ user: a, password: p }, { user: b }] }\n"
    private static let files = "cert_file: c, key_file: k, ca_file: a"

    private func nats(_ text: String) throws -> ClusterConfiguration {
        try NATSServerOptions(text: "jetstream: true\n" + text, path: "n.conf").configuration()
    }

    private func remote(_ keys: String) throws -> LeafSettings.Remote? {
        try nats("leafnodes { remotes: [{ \(keys) }] }").node("n1").leaves?.remotes.first
    }

    private func names(_ file: ClusterConfiguration, _ port: ClientPort) -> [String] {
        file.access.on(port).users.map(\.name.text)
    }

    private func failure(_ body: () throws -> ClusterConfiguration) -> String {
        do { return try body().warnings.joined() } catch { return "\(error)" }
    }

    @Test func `both features are off unless they are configured`() throws {
        let yaml = try parse(
            "nodes: [{ id: n1, host: localhost, port: 1 }]\ntls: { \(Self.files) }"
        )
        for file in [yaml, try nats("mqtt {}\nleafnodes {}")] {
            let node = try file.node("n1")
            #expect(
                node.mqtt == nil && node.leaves == nil && node.tls.mqtt == nil
                    && node.tls.leaf == nil
            )
        }
    }

    @Test func `both formats give the same settings`() throws {
        let mqtt = #"max_ack_pending: 9, ack_wait: "7s", reject_qos2_publish: true"#
        let leaves = """
            no_advertise: true, isolate: true, reconnect: "3s", remotes: [{ hub: true,
            urls: ["tls://u:p@h"], deny_imports: ["a.>"], deny_exports: [b], no_randomize: true,
            first_info_timeout: "9s", tls: { \(Self.files), handshake_first: true } }]
            """
        let yaml = try parse(
            Self.node + "mqtt: { \(mqtt), max_session_expiry: 72h }\nleafnodes: { \(leaves) }"
        ).node("n1")
        var other = try nats(
            """
            mqtt { port: 2, \(mqtt), consumer_inactive_threshold: "72h" }
            leafnodes { port: 3, \(leaves) }
            """
        ).node("n1")
        #expect(other.mqtt?.host == "0.0.0.0" && other.leaves?.host == "0.0.0.0")
        other.mqtt?.host = nil
        other.leaves?.host = nil
        #expect(yaml.mqtt == other.mqtt && yaml.mqtt?.sessionExpiryMax == .seconds(72 * 3_600))
        #expect(yaml.leaves == other.leaves && yaml.leaves?.remotes.first?.tls?.isFirst == true)
    }

    @Test func `the size of a session's queue has a default, and can be unlimited`() throws {
        let sizes: [(String, UInt64)] = [("2MiB", 2 << 20), ("none", .max), ("0", .max)]
        for (text, size) in sizes {
            let keys = "max_queued_bytes: \(text), ack_denied_publishes: true"
            let yaml = try parse(Self.node + "mqtt: { \(keys) }")
            let other = try nats("mqtt { port: 2, \(keys) }")
            for settings in [yaml.edge.mqtt, other.edge.mqtt] {
                #expect(settings.queuedBytesMax == size && settings.acknowledgesDeniedPublishes)
            }
        }
        let standard = try parse(Self.node + "mqtt: { replicas: 1 }").edge.mqtt
        #expect(standard.queuedBytesMax == nil && !standard.acknowledgesDeniedPublishes)
    }

    @Test func `a URL gives the transport and the credentials`() throws {
        let urls = try #require(
            try remote(#"urls: ["wss://u:p%40@h:443/a/", "leaf://[::1]", "nats://t@h:1"]"#)
        ).urls
        #expect(urls.map(\.address.description) == ["h:443", "[::1]:7422", "h:1"])
        #expect(urls.map(\.requiresTLS) == [true, false, false])
        #expect(urls.map(\.webSocketPath) == ["/a", nil, nil])
        #expect(urls.map(\.login.password) == [Secret("p@"), Secret("p@"), nil])
        #expect(urls[2].login.token == Secret("t"))
        #expect(try remote("url: h, disabled: true") == nil)
    }

    @Test func `no_auth_user applies to MQTT, but never to leaf nodes`() throws {
        let yaml = try parse(Self.node + "authorization: { users: [{ user: b }], no_auth_user: b }")
        let other = try nats(Self.users + "no_auth_user: b\nmqtt { port: 2 }\nleaf { port: 3 }")
        for access in [yaml.access, other.access] {
            for port in ClientPort.allCases {
                #expect(access.on(port).isEnabled && access.on(port)["b"] != nil)
                #expect((access.on(port).anonymousUser == nil) == port.isLeaf)
            }
        }
    }

    @Test func `a block's own users replace those of the server, also over WebSocket`() throws {
        let file = try nats(
            """
            accounts { A {} }
            mqtt { port: 2, authorization { user: m, password: p } }
            leafnodes { port: 3, authorization { users: [{ user: l, password: p, account: A }] } }
            """
        )
        #expect(
            ClientPort.allCases.map { names(file, $0) } == [[], [], ["m"], ["m"], ["l"], ["l"], []]
        )
        #expect(file.access.on(.leafWebSocket)["l"]?.account == AccountName("A"))
        let yaml = try parse(
            Self.node
                + "authorization: { users: [{ user: a }, { user: b }] }\nleafnodes: { users: [b] }"
        )
        #expect(names(yaml, .leafWebSocket) == ["b"] && names(yaml, .mqtt) == ["a", "b"])
    }

    @Test func `only a listed user and a user of nats-server may be a leaf without a rule`() throws
    {
        let users = Self.node + "authorization: { users: [{ user: a, role: admin }] }"
        let files = [
            try parse(users), try parse(users + "\nleafnodes: { users: [a] }"),
            try nats("authorization { user: a, password: p }\nleafnodes { port: 3 }"),
            try nats("leafnodes { port: 3, authorization { user: a, password: p } }"),
        ]
        #expect(files.map { $0.access.on(.leaf)["a"]?.has(.leaf) } == [false, true, true, true])
    }

    @Test func `a user can be confined to each connection type`() throws {
        let types = ["STANDARD", "WEBSOCKET", "MQTT", "MQTT_WS", "LEAFNODE", "LEAFNODE_WS"]
        let users = types.map { "{ user: \($0), allowed_connection_types: [\($0)] }" }
        let file = try nats(
            """
            authorization { users: [\(users.joined(separator: ","))] }
            websocket { port: 1, no_tls: true }, mqtt { port: 2 }, leafnodes { port: 3 }
            """
        )
        #expect(ClientPort.allCases.map { names(file, $0) } == types.map { [$0] } + [["STANDARD"]])
    }

    @Test func `a user that a certificate selects for MQTT cannot log in by name`() throws {
        let file = try nats(
            Self.users + "mqtt { port: 2, tls { \(Self.files), verify_and_map: true } }"
        )
        #expect(names(file, .mqtt) == ["b"] && file.tls.mqtt?.requiresCertificate == true)
        #expect(
            file.access.users.map(\.proof) == [.password(Secret("p")), .certificate(.host("b"))]
        )
    }

    @Test func `the shared certificate covers both ports`() throws {
        let tls =
            "tls: { ca_file: a, cert_file: '{node}', key_file: k, leafnodes: { verify: true } }"
        let settings = try parse(Self.node + tls).node("n1").tls
        #expect(settings.mqtt?.certificateFile == "n1" && settings.leaf?.certificateFile == "n1")
        #expect(
            settings.mqtt?.requiresCertificate == false
                && settings.leaf?.requiresCertificate == true
        )
    }

    @Test func `a node can have a plain MQTT port, one for TLS, or both`() throws {
        let tls = "mqtt: { \(Self.files), verify: true }"
        let nodes = """
            nodes:
              - { id: n1, host: a, port: 1, mqtt_port: 2, mqtt_tls_port: 3 }
              - { id: n2, host: b, port: 1, mqtt_tls_port: 3 }
              - { id: n3, host: c, port: 1, mqtt_port: 2 }
            """
        let yaml = try parse("\(nodes)\ntls: { \(tls) }")
        let other = try nats("mqtt { port: 2, tls_port: 3, tls { \(Self.files), verify: true } }")
        for file in [yaml, other] {
            let node = try file.node("n1")
            let numbers: [Int] = file.optionalPorts(of: "n1").map { $0.number }
            #expect(node.mqtt?.port == 2 && node.mqtt?.tlsPort == 3 && node.tls.mqtt != nil)
            #expect(numbers == [2, 3])
            #expect(file.exposureWarnings.contains { $0.contains("only to the TLS port") })
        }
        let secure = try nats("mqtt { tls_port: 3, tls { \(Self.files) } }").node("n1")
        let (second, third) = (try yaml.node("n2"), try yaml.node("n3"))
        #expect(secure.mqtt?.usesPort == false && second.mqtt?.usesPort == false)
        #expect(third.mqtt?.tlsPort == nil && third.tls.mqtt != nil)
    }

    @Test(arguments: [("mqtt_tls_port: 2", "needs a certificate"), ("mqtt_tls_port: 1", "is both")])
    func `a TLS port needs a certificate and a number of its own`(key: String, text: String) {
        let message = failure { try parse("nodes: [{ id: n1, host: a, port: 1, \(key) }]") }
        #expect(message.contains(text))
    }

    @Test func `a reload notices a new password of a remote, but applies new users`() throws {
        func settings(_ password: String, user: String) throws -> [String: Int] {
            try nats(
                #"leaf { port: 3, authorization { user: \#(user) }, remotes: [{ url: "u:\#(password)@h" }] }"#
            ).startupSettings
        }
        #expect(try settings("a", user: "x") != settings("b", user: "x"))
        #expect(try settings("a", user: "x") == settings("a", user: "y"))
    }

    @Test func `a port that is less protected than the others draws a warning`() throws {
        let plain = try parse(Self.node + "authorization: { users: [{ user: a }] }")
            .exposureWarnings
        #expect(plain.contains { $0.contains("The MQTT port accepts credentials without") })
        let bypassed = try nats(
            "websocket { port: 1, no_tls: true }\nleaf { port: 3, tls { \(Self.files), verify: true } }"
        )
        #expect(bypassed.exposureWarnings.contains { $0.contains("leaf node connections without") })
    }

    @Test(arguments: [
        ("mqtt: { replicas: 3 }", "from 1 to 1"),
        ("mqtt: { no_auth_user: x }", "must name one of the `users`"),
        ("leafnodes: { users: [x] }", "must list names of the `users`"),
        ("leafnodes: { remotes: [{ hub: true }] }", "1 to 256 `urls`"),
        ("leafnodes: { remotes: [{ urls: ['u:secret@h:x'] }] }", "Invalid URL"),
        ("leafnodes: { remotes: [{ urls: [h], account: A }] }", "Unknown account"),
        ("leafnodes: { remotes: [{ urls: [h], deny_imports: [a..b] }] }", "expected subjects"),
    ])
    func `an error in YAML is explained`(yaml: String, text: String) {
        let message = failure { try parse(Self.node + yaml) }
        #expect(message.contains(text) && !message.contains("secret"))
    }

    @Test(arguments: [
        ("jetstream: false, mqtt { port: 2 }", "Add `jetstream`"),
        ("mqtt { port: 2, tls_port: 3 }", "needs a `tls` block"),
        ("mqtt { port: 2, tls_port: 2, tls { \(files) } }", "are the same"),
        ("mqtt { port: 2, js_domain: hub }", "Remove `mqtt.js_domain`"),
        ("mqtt { port: 2, max_ack_pending: 65535 }", "is set to 16384"),
        (users + "mqtt { port: 2, authorization { token: t } }", "Add the user to that list"),
        (users + "mqtt { port: 2, no_auth_user: x }", "that may use MQTT"),
        ("leaf { port: 3, tls { \(files), verify_and_map: true } }", "only requires a valid"),
        ("leaf { port: 3, authorization { user: a, users: [{ user: b }] } }", "only one of"),
        ("leaf { port: 3, compression: s2_auto }", "has no effect"),
        ("leaf { remotes: [{ url: h, account: A }] }", "A, which does not exist"),
        (#"leaf { remotes: [{ url: "u:secret@h:x" }] }"#, "expected a URL"),
        ("leaf { remotes: [{ url: h, nkey: secret }] }", "expected a user's seed"),
        ("leaf { remotes: [{ url: h, proxy { url: p } }] }", "HTTP proxy"),
    ])
    func `an error in the file of nats-server is explained`(file: String, text: String) {
        let message = failure { try nats(file) }
        #expect(message.contains(text) && !message.contains("secret"))
    }
}
