import Testing
import WiberAuth
import WiberBase

@testable import WiberConfig

@Suite("The options of nats-server for users and TLS")
struct SecurityOptionsTests {
    private static let files = "cert_file: c, key_file: k, ca_file: a"

    /// Reads flags if the text starts with a dash, and a file otherwise.
    private func read(_ text: String) throws -> ClusterConfiguration {
        guard text.hasPrefix("-") else {
            return try NATSServerOptions(text: text, path: "n.conf").configuration()
        }
        return try ServerArguments(text.split(separator: " ").map(String.init)).options()
            .configuration()
    }

    @Test(arguments: [
        ("--tls --tlscert c --tlskey k", "tls { cert_file: c, key_file: k }"),
        ("-tlsverify -tlscert c -tlskey k -tlscacert a", "tls { \(files), verify: true }"),
        ("-tlscert c -tlskey k -ms 8", "tls { \(files) }, https: 8"),
        ("--user a --pass b", "authorization { user: a, password: b }"),
        ("--auth t", "authorization { token: t }"),
    ])
    func `CVE-2021-32026: flags and the file give the same policy`(
        flags: String,
        file: String
    ) throws {
        let (left, right) = try (read(flags), read(file))
        #expect(left.tls == right.tls && left.access == right.access)
        #expect(left.access.isEnabled || left.tls.clients != nil)
    }

    @Test func `users get their own or the default permissions, and then no role`() throws {
        let hash = "$2a$05$CCCCCCCCCCCCCCCCCCCCC.VGOzA784oUp/Z0DY336zx7pLYAy0lwK"
        let nkey = "UA6UAF6D5BBYSWUSW4FKOTI3P26JZGBMZ4XMJFUMYDGVL4JK6RTAYUDN"
        let access = try read(
            """
            no_auth_user: b
            authorization {
              users = [
                { user: a, pass: \(hash), permissions { publish { deny: [x] } } }
                { user: b }
                { nkey: \(nkey), permissions: { subscribe: "j q", allow_responses: { max: 2 } } }
              ]
              default_permissions { publish: x }
              timeout: 0.5
            }
            """
        ).access
        let proofs: [User.Proof] = [.password(Secret(hash)), .password(Secret("")), .nkey(nkey)]
        #expect(access.users.map(\.proof) == proofs)
        #expect(access.users.map { $0.permissions.mayPublish(to: "x") } == [false, true, false])
        #expect(access.users.map { $0.permissions.mayPublish(to: "y") } == [true, false, false])
        #expect(access.users.allSatisfy { $0.role == nil })
        #expect(access[ByteString(nkey)]?.permissions.responses?.count == 2)
        #expect(access.anonymousUser?.name == "b" && access.timeout == .milliseconds(500))
        #expect(try read("authorization { users: [] }").access.isEnabled)
    }

    @Test func `a variable may be named PASS`() throws {
        let file = "authorization { PASS: p, users: [{ user: a, password: $PASS }] }"
        #expect(try read(file).access.users.map(\.proof) == [.password(Secret("p"))])
    }

    @Test func `a list with one certificate and the lowest TLS version are read`() throws {
        let file = "tls { certs: [{ cert_file: c, key_file: k }], min_version: '1.3' }, ocsp: false"
        let port = try read(file).tls.clients
        #expect(port?.certificateFile == "c" && port?.requiresVersion13 == true)
    }

    @Test(arguments: [
        "", "http_port: 8", "authorization { token: t }", "operator: o.jwt, resolver: MEMORY",
    ])
    func `without users, verify_and_map only requires a certificate`(more: String) throws {
        let mapped = try read("tls { \(Self.files), verify_and_map: true }\n" + more)
        let verified = try read("tls { \(Self.files), verify: true }\n" + more)
        #expect(mapped.tls.clients?.requiresCertificate == true && mapped.access == verified.access)
        #expect(mapped.warnings.contains { $0.contains("only requires a valid certificate") })
    }

    @Test func `a subject in another order selects a user, unless several fit`() throws {
        let names = ["CN=api,O=shop", "CN=a,OU=b,O=c", "O=c,OU=b,CN=a"]
        let users = names.map { "{ user: '\($0)' }" }.joined(separator: ", ")
        let tls = "tls { \(Self.files), verify_and_map: true }\n"
        let policy = try read(tls + "authorization { users: [\(users)] }").access
        func user(_ subject: String) -> String? {
            CertificateName(subject).flatMap { policy.user(withCertificate: $0) }?.name.text
        }
        #expect(user("O=shop,CN=api") == "CN=api,O=shop")
        for name in names { #expect(user(name) == name) }
        let others = [
            "OU=b,CN=a,O=c", "CN=api", "O=api,CN=shop", "O=shop+CN=api", "O=shop,CN=api,CN=api",
        ]
        for subject in others { #expect(user(subject) == nil, "\(subject)") }

        let exact = try #require(CertificateName("CN=api,O=shop"))
        let reversed = try #require(CertificateName("O=shop,CN=api"))
        let strict = AccessPolicy(users: [User(name: "api", proof: .certificate(exact))])
        #expect(strict.user(withCertificate: reversed) == nil)
    }

    @Test func `trusted_keys turns operator mode on, in place of an operator`() throws {
        let key = "OCBFJQZJVEUFB5WVHHOTO32IC3XCOZCRPWS6AI2VCSXUGMLEJAGXUIDP"
        let policy = try read("trusted_keys: [\(key)], resolver: MEMORY").access
        #expect(policy.isEnabled && policy.tokens.operatorMode?.trustedKeys == [key])
        #expect(try read("trusted_keys: [\(key)]").access.isEnabled)
        #expect(throws: OptionError.self) {
            try read("trusted: \(key), operator: o.jwt, resolver: MEMORY")
        }
    }

    @Test func `the keys of the tls block are read`() throws {
        let cluster = try read(
            """
            tls { \(Self.files), verify_and_map: true, verify: false, first: "300ms", timeout: 5 }
            allow_non_tls: true, https_port: 8
            authorization { users: [{ user: a@example.com }] }
            """
        )
        let tls = cluster.tls
        #expect(tls.clients?.requiresCertificate == true && tls.http?.requiresCertificate == false)
        #expect(tls.handshake == .firstOrAfter(.milliseconds(300)) && tls.timeout == .seconds(5))
        #expect(tls.allowsPlainClients && tls.peers == nil)
        #expect(cluster.access.users.first?.proof == .certificate(.email("a@example.com")))
    }

    @Test(arguments: [
        (
            "tls {\n pinned_certs: [ab] }",
            "n.conf:2: Wiber does not support the key `tls.pinned_certs`"
        ),
        ("authorization { token: t, auth_callout { issuer: a } }", "`auth_callout.issuer`"),
        (
            "authorization { users: [{ user: a, pass: hunter2, x: 1 }] }",
            "\"x\" in `authorization.users`"
        ),
        (
            "authorization { permissions { pub: 'a q' } }",
            "Invalid `authorization.default_permissions.publish`"
        ),
        ("authorization { token: my hunter2\n timeout: 1 }", "use quotes"),
        ("authorization { token: my,hunter2 x }", "Put it in quotes"),
        ("authorization { users: [{ user: a, clients: [PIGEON] }] }", "such as STANDARD"),
        ("jetstream { unique_tag: az }", "`server_tags`"),
        ("tls { certs: [{}, {}] }", "one certificate"),
        ("authorization { users: [{ nkey: hunter2 }] }", "User 1: Invalid nkey"),
        ("authorization { users: [] }, no_auth_user: a", "must name"),
        ("authorization {}", "exactly one"), ("--user a --auth hunter2", "exactly one"),
        ("--pass hunter2", "needs either"), ("--user a hunter2", "argument number 3"),
        ("--auth=", "non-empty"), ("--tls", "--tlscert"), ("tls {}", "`cert_file`"),
        ("--tlsverify --tlscert c --tlskey k", "--tlscacert"), ("-ms 8", "needs TLS"),
        ("-m 7 -ms 8", "not both"), ("trusted_keys: [hunter2]", "operator's public key"),
    ])
    func `nothing is ignored, and no error shows a secret`(options: String, words: String) {
        let text = #expect(throws: OptionError.self) { try read(options) }?.description ?? ""
        #expect(text.contains(words) && !text.contains("hunter2"))
    }
}
