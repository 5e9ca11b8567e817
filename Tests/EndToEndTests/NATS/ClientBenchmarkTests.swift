import Foundation
import Testing

extension EndToEnd {
    /// Runs the same load with the Swift client and the C client in turn.
    ///
    /// `./dev check` makes one short round, which shows that the measurement works.
    /// `./dev bench all` enforces the limit.
    @Suite("Benchmarks of the Swift client")
    struct ClientBenchmarks {
        private let inC = Settings.projectRoot.appending(path: ".build/clients/client_rate")
        /// The build puts this program beside the tests.
        private let inSwift = URL(filePath: CommandLine.arguments[0]).deletingLastPathComponent()
            .appending(path: "clientrate")

        @Test func `the Swift client reaches half the rate of the C client`() throws {
            let cluster = try Cluster.started(nodes: 1)
            print("| what | C | Swift | ratio | must |\n|---|---|---|---|---|")
            for (name, mode) in [("publish only", "pub"), ("1 to 1", "pubsub")] {
                var theirs: [Double] = []
                var ours: [Double] = []
                for _ in 0..<(Settings.isBench ? 5 : 1) {
                    theirs.append(try measure(inC, mode, cluster.nodes[0].port))
                    ours.append(try measure(inSwift, mode, cluster.nodes[0].port))
                }
                let (their, our) = (median(theirs), median(ours))
                let shown = String(format: "%.2f", our / their)
                print("| \(name) | \(Int(their)) | \(Int(our)) | \(shown) | 0.5 |")
                if Settings.isBench { #expect(our / their >= 0.5, "\(name)") }
            }
        }

        /// Returns messages per second.
        private func measure(_ program: URL, _ mode: String, _ port: Int) throws -> Double {
            let count = Settings.isBench ? 3_000_000 : 30_000
            let arguments = [program.path, "nats://127.0.0.1:\(port)", mode, "\(count)"]
            let command = try Command.run(arguments, within: .seconds(120))
            let rate = Double(command.output.trimmingCharacters(in: .whitespacesAndNewlines))
            return try #require(rate, "\(command.output)\(command.errors)")
        }
    }
}
