import Foundation
import Testing

extension EndToEnd {
    @Suite("TLS certificates")
    struct TLSCertificateTests {
        @Test func `generate reuses the authority, and never replaces a key`() throws {
            let tls = try TLSFixture()
            let paths = ["certs/ca.pem", "certs/ca.key", "certs/n1.key", "certs/alice.key"]
            let before = try paths.map(tls.text)
            for path in paths.dropFirst() {
                let attributes = try FileManager.default.attributesOfItem(
                    atPath: tls.file(path).path
                )
                #expect(attributes[.posixPermissions] as? Int == 0o600)
            }
            let output = try tls.generate("--client", "bob")
            #expect(output.contains("n1.key: kept") && output.contains("bob.key: created"))
            #expect(output.contains("  cert_file: certs/{node}.pem"))
            let refusals = [
                (["--host", "example.com"], "Add --renew"), (["--client", "ca"], "ca.pem"),
                (["--client", "n1"], "n1.pem"), (["--client", "../a"], "Invalid client name"),
            ]
            for (options, reason) in refusals {
                let command = try tls.wiber(["tls", "generate"] + options)
                #expect(!command.isSuccess && command.errors.contains(reason), "\(command.errors)")
            }
            #expect(
                try tls.generate("--host", "example.com", "--renew").contains("n1.key: renewed")
            )
            #expect(try paths.map(tls.text) == before)
            try FileManager.default.removeItem(at: tls.file("certs/ca.key"))
            #expect(try tls.wiber(["tls", "generate"]).errors.contains("ca.key is missing"))
        }

        @Test func `a node with unusable files does not start, and says why`() throws {
            let tls = try TLSFixture(nodes: 2, hasInvalidCertificates: true)
            try tls.copy("certs", to: "good")
            try Data().write(to: tls.file("empty"))
            let cases = [
                ("good/n1.pem", "good/n2.key", "does not match"),
                ("expired/n1.pem", "good/n1.key", "expired at"),
                ("good/n2.pem", "good/n2.key", "belongs to node n2, but this node is n1"),
                ("good/alice.pem", "good/alice.key", "URI:wiber://cluster/test/node/n1"),
                ("empty", "good/n1.key", "Cannot find a valid certificate in cert_file"),
                ("good/n1.pem", "empty", "Cannot find a private key"),
            ]
            for (certificate, key, reason) in cases {
                try tls.copy(certificate, to: "certs/n1.pem")
                try tls.copy(key, to: "certs/n1.key")
                let command = try tls.wiber(["serve", "--node", "n1"])
                #expect(
                    command.exit == .code(1) && command.errors.contains(reason),
                    "\(command.errors)"
                )
            }
            try FileManager.default.removeItem(at: tls.file("certs/n1.key"))
            #expect(
                try tls.wiber(["serve", "--node", "n1"]).errors.contains("n1.key: No such file")
            )
        }
    }
}
