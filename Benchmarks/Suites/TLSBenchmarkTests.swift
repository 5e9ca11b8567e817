import Foundation
import Testing

extension EndToEnd {
    /// Runs the C client against Wiber and nats-server, with and without TLS.
    ///
    /// `./dev check --all` makes one short round, which shows that the measurement works.
    @Suite("Benchmarks of TLS")
    struct TLSBenchmarks {
        private let program = Settings.projectRoot.appending(path: ".build/clients/client_rate")
        private let loads = [
            (name: "publish only", mode: "pub", count: 3_000_000),
            (name: "1 to 1", mode: "pubsub", count: 1_000_000),
            (name: "stored publishes", mode: "stored", count: 150_000),
        ]

        @Test func `the cost of TLS is measured beside that of nats-server`() throws {
            let plain = try Cluster.started(nodes: 1)
            let tls = try TLSFixture()
            try tls.start()
            let store = "jetstream { store_dir: reference }\n"
            let files = #"tls { cert_file: "certs/n1.pem", key_file: "certs/n1.key", timeout: 60 }"#
            let theirPlain = try ReferenceServer(in: plain.folder, configuration: store)
            let theirTLS = try ReferenceServer(in: tls.cluster.folder, configuration: store + files)
            defer { withExtendedLifetime((plain, tls, theirPlain, theirTLS)) {} }
            let authority = [tls.file("certs/ca.pem").path]
            let servers = [
                (plain.nodes[0].port, []), (tls.node.port, authority), (theirPlain.port, []),
                (theirTLS.port, authority),
            ]
            print("| messages/s | Wiber | with TLS | ratio | nats-server | with TLS | ratio |")
            print("|---|---|---|---|---|---|---|")
            for load in loads {
                let arguments = [load.mode, "\(Settings.isBench ? load.count : 500)"]
                let rounds = try (0..<(Settings.isBench ? 5 : 1)).map { _ in
                    try servers.map { port, options in try measure(port, arguments + options) }
                }
                let rates = servers.indices.map { index in median(rounds.map { $0[index] }) }
                print(
                    "| \(load.name) | \(cells(rates[0], rates[1])) | \(cells(rates[2], rates[3])) |"
                )
            }
        }

        private func cells(_ plain: Double, _ encrypted: Double) -> String {
            String(format: "%.0f | %.0f | %.2f", plain, encrypted, encrypted / plain)
        }

        /// Returns messages per second.
        private func measure(_ port: Int, _ arguments: [String]) throws -> Double {
            let words = [program.path, "nats://127.0.0.1:\(port)"] + arguments
            let command = try Command.run(words, within: .seconds(120))
            let rate = Double(command.output.trimmingCharacters(in: .whitespacesAndNewlines))
            return try #require(rate, "\(command.output)\(command.errors)")
        }
    }
}
