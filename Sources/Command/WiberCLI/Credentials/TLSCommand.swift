import ArgumentParser
import WiberConfig
import WiberCredentials
import WiberShardContext
import WiberTerminal

/// The command `wiber tls`.
struct TLSCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "tls",
        abstract: "Create TLS certificates.",
        subcommands: [Generate.self]
    )

    struct Generate: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "generate",
            abstract: "Create a certificate authority, and certificates for nodes and clients.",
            discussion: """
                Run the command again to add nodes or clients. It reuses the authority in the \
                directory, and never replaces a key.

                Examples:
                  wiber tls generate --config cluster.yaml --out certs
                  wiber tls generate --config cluster.yaml --out certs --client alice
                  wiber tls generate --config cluster.yaml --out certs --renew
                """
        )
        @Option(help: "The cluster's configuration file (YAML).") var config: String
        @Option(help: "The directory for the certificates and keys.") var out = "certs"
        @Option(help: "Also create a client certificate with this common name. Repeatable.")
        var client: [String] = []
        @Option(help: "Add a DNS name or IP address to the nodes' certificates. Repeatable.")
        var host: [String] = []
        @Option(help: "The number of days for which new certificates are valid.") var days = 730
        @Flag(help: "Issue existing certificates again, for the same keys.") var renew = false
        @OptionGroup var outputOptions: OutputOptions

        func validate() throws {
            guard (1...CertificateDirectory.authorityDays).contains(days) else {
                throw ValidationError("--days must be 1 to \(CertificateDirectory.authorityDays).")
            }
            for name in client where !Self.isName(name, with: "_-.@", lengthMax: 64) {
                throw ValidationError(
                    "Invalid client name '\(name)': use 1 to 64 letters, digits, `_`, `-`, `.` or `@`."
                )
            }
            for name in host where !Self.isName(name, with: "_-.:*", lengthMax: 253) {
                throw ValidationError("Invalid host '\(name)': use a DNS name or an IP address.")
            }
        }

        func run() throws {
            let cluster = try ClusterConfiguration.read(config)
            let names = [CertificateDirectory.authorityName] + cluster.nodes.map(\.name) + client
            if let twice = names.first(where: { name in names.count { $0 == name } > 1 }) {
                throw ValidationError(
                    "Two certificates would have the file \(twice).pem. Use another name for one."
                )
            }
            let directory = try CertificateDirectory(path: out, days: days, renews: renew)
            var outcomes = [directory.authorityOutcome]
            for node in cluster.nodes {
                let identity = NodeIdentity(cluster: cluster.cluster, node: node.name)
                let listened = ["0.0.0.0", "::"].contains(node.listen) ? [] : [node.listen]
                // Commands that run on the node's machine connect through loopback.
                let hosts = node.hosts + listened + host + ["localhost", "127.0.0.1", "::1"]
                outcomes.append(try directory.issue(node: identity, hosts: hosts))
            }
            outcomes += try client.map(directory.issue(client:))
            report(Array(zip(names, outcomes.map(\.rawValue))))
        }

        private func report(_ results: [(name: String, outcome: String)]) {
            let prefix = out.hasSuffix("/") ? out : out + "/"
            guard outputOptions.format == .text else {
                let files = results.map { name, outcome in
                    [
                        "name": name, "outcome": outcome, "cert_file": "\(prefix)\(name).pem",
                        "key_file": "\(prefix)\(name).key",
                    ]
                }
                return Terminal.printJSON(["certificates": files])
            }
            for (name, outcome) in results {
                Terminal.say("\(prefix)\(name).pem, \(name).key: \(outcome)")
            }
            Terminal.say(
                """

                Give each node ca.pem and its own two files. Keep ca.key secret: no node needs it.
                Add this to \(config), unless it already has a `tls` block:

                tls:
                  ca_file: \(prefix)ca.pem
                  cert_file: \(prefix){node}.pem
                  key_file: \(prefix){node}.key
                """
            )
        }

        private static func isName(_ text: String, with marks: String, lengthMax: Int) -> Bool {
            (1...lengthMax).contains(text.count) && text.first != "."
                && text.allSatisfy {
                    $0.isASCII && ($0.isLetter || $0.isNumber) || marks.contains($0)
                }
        }
    }
}
