import Foundation
import Testing

extension EndToEnd {
    /// Runs the same load with the Swift client and the C client in turn.
    ///
    /// `./dev check --all` makes one short round, which shows that the measurement works.
    /// `./dev bench all` enforces the limit.
    @Suite("Benchmarks of the Swift client")
    struct ClientBenchmarks {
        private let inC = Settings.projectRoot.appending(path: ".build/clients/client_rate")

        @Test func `the Swift client reaches half the rate of the C client`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let url = "nats://127.0.0.1:\(cluster.nodes[0].port)"
            let count = Settings.isBench ? "3000000" : "30000"
            let inSwift = [
                try Settings.binary(), "bench", "client", "-s", url, "--messages", count,
            ]
            print("| what | C | Swift | ratio | must |\n|---|---|---|---|---|")
            for (name, mode) in [("publish only", "pub"), ("1 to 1", "pubsub")] {
                var theirs: [Double] = []
                var ours: [Double] = []
                for _ in 0..<(Settings.isBench ? 5 : 1) {
                    theirs.append(try measure([inC.path, url, mode, count]))
                    ours.append(try measure(inSwift + (mode == "pubsub" ? ["--subscribe"] : [])))
                }
                let (their, our) = (median(theirs), median(ours))
                let shown = String(format: "%.2f", our / their)
                print("| \(name) | \(Int(their)) | \(Int(our)) | \(shown) | 0.5 |")
                if Settings.isBench { #expect(our / their >= 0.5, "\(name)") }
            }
        }

        @Test func `both clients publish to a topic and read it`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let url: String = "nats://127.0.0.1:\(cluster.nodes[0].port)"
            print("| what | bytes | C | Swift | ratio |\n|---|---|---|---|---|")
            for load in ["awaited", "pipelined", "pull", "ordered"] {
                for size in Settings.isBench ? [128, 65_536] : [128] {
                    let full: Int = load == "awaited" || size > 128 ? 5_000 : 500_000
                    let count: String = String(Settings.isBench ? full : 20)
                    let their: Double = try measure([inC.path, url, "\(load):\(size)", count])
                    let our: Double = try measure([
                        try Settings.binary(), "bench", "client", "-s", url, "--topic", load,
                        "--size", String(size), "--messages", count,
                    ])
                    let shown: String = String(format: "%.2f", our / their)
                    print("| \(load) | \(size) | \(Int(their)) | \(Int(our)) | \(shown) |")
                }
            }
        }

        /// Returns messages per second.
        private func measure(_ arguments: [String]) throws -> Double {
            let command = try Command.run(arguments, within: .seconds(120))
            let rate = Double(command.output.prefix { $0.isNumber })
            return try #require(rate, "\(command.output)\(command.errors)")
        }
    }
}
