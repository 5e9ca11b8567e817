import Foundation
import Glibc
import Testing

extension EndToEnd {
    @Suite("TLS on the client port")
    struct TLSClientPortTests {
        @Test func `a client upgrades after INFO, and plain text is never accepted`() throws {
            let tls = try TLSFixture()
            try tls.start()
            try tls.check("upgrade")
            try tls.check("plain_refused")
            try tls.awaitLog("the other side does not use TLS")
        }

        @Test func `half-close, backlogs and the limit on slow consumers work under TLS`() throws {
            let tls = try TLSFixture()
            try tls.start(more: "max_pending: 12MiB")
            try tls.check("half_close")
            try tls.check("backlog")
            try tls.check("backpressure")
        }

        @Test(arguments: [
            ("handshake_first: true", "first"), ("handshake_first: 30s", "first"),
            ("handshake_first: auto", "upgrade"), ("allow_non_tls: true", "optional"),
        ])
        func `the settings decide when a handshake starts`(setting: String, check: String) throws {
            let tls = try TLSFixture()
            try tls.start(clients: setting)
            try tls.check(check)
        }

        @Test func `an unfinished handshake times out without output`() throws {
            let tls = try TLSFixture()
            try tls.start(clients: "handshake_first: true", timeout: "100ms")
            try tls.check("timeout")
            try tls.awaitLog("the handshake timed out")
        }

        @Test func `a client over a connection limit reads the reason after its handshake`() throws
        {
            let tls = try TLSFixture()
            try tls.start(more: "max_connections: 2")
            try tls.check("full")
            tls.node.launcher = ["/usr/bin/prlimit", "--nofile=80"]
            try tls.start()
            try tls.check("full")
            try tls.awaitLog("connection refused: too many connections")
        }

        @Test func `verify admits only valid certificates of the authority`() throws {
            let tls = try TLSFixture(hasInvalidCertificates: true)
            try tls.start(clients: "verify: true")
            try tls.check("accepted", "certs/alice")
            try tls.check("rejected")
            try tls.awaitLog("has sent no certificate")
            try tls.check("rejected", "foreign/alice")
            try tls.awaitLog("unknown authority")
            try tls.check("rejected", "expired/alice")
            try tls.awaitLog("certificate expired at")
        }

        @Test func `CVE-2026-33248: a user needs the whole subject, also after a reload`() throws {
            let tls = try TLSFixture()
            let users = { (subject: String) in
                "authorization: { users: [{ user: a, certificate: 'CN=alice' },"
                    + " { user: b, certificate: '\(subject)' }] }"
            }
            try tls.start()
            try tls.configure(more: users("CN=n1"))
            tls.node.process?.signal(SIGHUP)
            try tls.awaitLog("configuration reloaded")
            try tls.check("accepted", "certs/alice")
            try tls.check("unauthorized")
            try tls.check("unauthorized", "certs/n1")
            try tls.start(more: users("CN=n1,OU=Wiber nodes"))
            try tls.check("accepted", "certs/n1")
        }

        @Test func `CVE-2025-68121: a client's session cannot be resumed on the peer port`() throws
        {
            let tls = try TLSFixture()
            try tls.start()
            try tls.check("sessions", "\(tls.node.rpcPort)")
        }

        @Test func `CVE-2021-32026: flags and files give the same cipher policy`() throws {
            let tls = try TLSFixture()
            try tls.start()
            try tls.check("cipher_policy")
            try tls.awaitLog("only TLS versions before 1.2")
            try tls.awaitLog("offers no suite")
            try tls.node.kill()
            let server = try startWithFlags(tls)
            defer { _ = try? server.end(SIGKILL) }
            try tls.check("upgrade")
            try tls.check("cipher_policy")
        }

        @Test func `SIGHUP reloads certificates without a configuration file`() throws {
            let tls = try TLSFixture()
            let server = try startWithFlags(tls)
            defer { _ = try? server.end(SIGKILL) }
            try tls.generate("--out", "new")
            try tls.copy("new", to: "certs")
            server.signal(SIGHUP)
            try eventually("a reload") {
                try tls.text("background").contains("certificates reloaded")
            }
            try tls.check("upgrade")
        }

        @Test func `a reload with an invalid file keeps the old certificates`() throws {
            let tls = try TLSFixture()
            try tls.start()
            try tls.generate("--out", "new")
            try tls.copy("new/n1.pem", to: "certs/n1.pem")
            tls.node.process?.signal(SIGHUP)
            try tls.awaitLog("certificates not reloaded")
            try tls.check("upgrade")
            try tls.copy("new/n1.key", to: "certs/n1.key")
            tls.node.process?.signal(SIGHUP)
            try tls.awaitLog("certificates reloaded")
            try tls.check("upgrade", "new/ca.pem")
        }

        @Test func `CVE-2026-27571: floods add under 100 MB, and a user is still served`() throws {
            let tls = try TLSFixture()
            // The hash of "correct horse".
            let hash = "$2b$04$XFZLPC/CfCz1vG0aijvCKepNyaTcMMjS6YUxp3l8PnOFrDmO3yAfa"
            let users = "authorization: { users: [{ user: alice, password: '\(hash)' }] }"
            print(
                "| flood | sockets | peak growth | slowest ping | new login |\n|---|---|---|---|---|"
            )
            for kind in ["idle", "half-open", "no-login", "passwords"] {
                // Without handshakes to slow them down, wrong passwords arrive faster.
                try tls.start(clients: "allow_non_tls: \(kind == "passwords")", more: users)
                let pid = try #require(tls.node.process).pid
                print(
                    try tls.check(kind, "\(pid)", script: "wibertests.security.tls_flood"),
                    terminator: ""
                )
            }
            #expect(tls.node.log.ranges(of: "TLS connection failed").count < 100)
        }

        private func startWithFlags(_ tls: TLSFixture) throws -> ChildProcess {
            let link = tls.file("nats-server").path
            try FileManager.default.createSymbolicLink(
                atPath: link,
                withDestinationPath: Settings.binary()
            )
            let server = try tls.launch([
                link, "-a", "127.0.0.1", "-p", "\(tls.node.port)", "-js", "-sd", "store", "--tls",
                "--tlscert", "certs/n1.pem", "--tlskey", "certs/n1.key",
            ])
            try obtain("the server", within: .seconds(60)) { try Socket(port: tls.node.port) }
            return server
        }
    }
}
