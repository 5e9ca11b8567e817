import ArgumentParser
import Foundation
import WiberAdminClient
import WiberBench
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

extension BenchCommand {
    /// The command `wiber bench lines`, which uses the text protocol.
    struct Lines: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "lines",
            abstract: "Publish to a topic over the text protocol, with acknowledgements.",
            discussion: """
                Latency is the time from sending a message to its acknowledgement. A message is \
                acknowledged once a majority of the replicas has it on disk. Use a small --window \
                to measure latency, and a large one to measure throughput.

                Examples:
                  wiber bench lines load --messages 500000
                  wiber bench lines load --size 1024 --window 100 --json
                  wiber bench lines load --messages 1000 --window 1
                """
        )
        private struct Output: Document {
            let messages, size, window: Int
            let seconds, perSecond: Double
            let latencyMs: [String: Double]
            let flushesPerSecond: Double?
        }

        @Argument(help: "The topic.") var topic: ProtocolToken
        @Option(help: "Number of messages.") var messages = 100_000
        @Option(help: "Payload size in bytes.") var size = 128
        @Option(help: "Maximum number of unacknowledged messages.") var window = 5_000
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard (1...1_000_000_000).contains(messages), (1...1 << 20).contains(size),
                (1...65_536).contains(window)
            else {
                throw ValidationError(
                    "--messages must be from 1 to 1000000000, --size from 1 to 1048576,"
                        + " and --window from 1 to 65536."
                )
            }
        }

        func run() async throws {
            try await client.guarded {
                let line = try LineClient(servers: client.server)
                let before = await flushes(line)
                var run = Benchmark(
                    line,
                    request: Array("PUB \(topic) \(String(repeating: "x", count: size))\r\n".utf8),
                    messages: messages,
                    window: window
                )
                var bar = ProgressBar(what: "acknowledged", goal: messages)
                defer { bar.finish() }
                let seconds = try run.run { bar.show($0) }
                bar.finish()
                let after = await flushes(line)
                show(run.latencies, seconds, before.flatMap { before in after.map { $0 - before } })
            }
        }

        /// The number of WAL syncs on the connected node; `nil` if the metric is unavailable.
        private func flushes(_ line: LineClient) async -> Double? {
            (try? await ManagementClient(info: line.info, servers: line.servers).metrics()).flatMap
            {
                MetricSample.value(of: "wiber_log_flushes_total", in: $0)
            }
        }

        private func show(_ histogram: LatencyHistogram, _ seconds: Double, _ flushes: Double?) {
            let rate = Double(messages) / seconds
            let shares = [("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p999", 0.999), ("max", 1)]
            let latencies = shares.map { name, share in
                (name, Double(histogram.percentile(share)) / 1_000_000)
            }
            switch client.output {
            case .text:
                Terminal.say(
                    "\(messages) messages of \(size) bytes acknowledged in "
                        + String(format: "%.3f s: %.0f/s, ", seconds, rate)
                        + String(format: "%.1f MB/s", rate * Double(size) / 1e6)
                )
                let times = latencies.map { "\($0.0) " + String(format: "%.2f ms", $0.1) }
                Terminal.say(
                    "Latency with up to \(window) in flight: " + times.joined(separator: ", ")
                )
                guard let flushes else { return }
                Terminal.say(
                    String(format: "Log of this node: %.0f flushes/s, ", flushes / seconds)
                        + String(
                            format: "%.0f messages per flush",
                            Double(messages) / max(1, flushes)
                        )
                )
            case .json:
                let output = Output(
                    messages: messages,
                    size: size,
                    window: window,
                    seconds: seconds,
                    perSecond: rate,
                    latencyMs: Dictionary(uniqueKeysWithValues: latencies),
                    flushesPerSecond: flushes.map { $0 / seconds }
                )
                Terminal.printJSON(output)
            }
        }
    }
}
