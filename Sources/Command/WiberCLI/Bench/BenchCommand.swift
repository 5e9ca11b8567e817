import ArgumentParser
import WiberBench
import WiberNodeClient
import WiberTerminal

/// The command `wiber bench`.
struct BenchCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bench",
        abstract: "Measure the throughput and latency of Wiber or any NATS server.",
        discussion: """
            Examples:
              wiber bench pub load --messages 10000000
              wiber bench pubsub load --subscribers 8
              wiber bench request echo --messages 10000
              wiber bench topic orders.new --window 1000
              wiber bench pull orders --batch 500
            """,
        subcommands: [
            Publish.self, Subscribe.self, PublishAndSubscribe.self, Request.self, Service.self,
            Topic.self, Lines.self, Ordered.self, Pull.self, Streams.self, Consumers.self,
            KeyValue.self, Client.self,
        ]
    )
}

/// The output format of `wiber bench`.
enum BenchOutput: String, ExpressibleByArgument, CaseIterable {
    case text, json, csv
}

/// The options of the benchmarks that publish or subscribe to a subject.
struct BenchOptions: ParsableArguments {
    @Argument(help: "The subject.") var subject: ProtocolToken
    @Option(name: [.customLong("messages"), .customLong("msgs")], help: "Number of messages.")
    var messages = 100_000
    @Option(help: "Payload size in bytes.") var size = 128
    @Option(help: "Number of client connections.") var clients = 1
    @OptionGroup var client: BenchClientOptions

    func validate() throws {
        guard (1...1_000_000_000).contains(messages), (0...1 << 26).contains(size),
            (1...1_000).contains(clients)
        else {
            throw ValidationError(
                "--messages must be from 1 to 1000000000, --size from 0 to 67108864,"
                    + " and --clients from 1 to 1000."
            )
        }
    }

    /// Runs a benchmark with this workload, and prints its result.
    func measure(
        _ what: String,
        goal: Int? = nil,
        _ body: @escaping (BenchLoad, BenchProgress) throws -> [BenchResult]
    ) throws {
        try client.measure(what, goal: goal ?? messages) { servers, progress in
            let load = BenchLoad(
                servers: servers,
                subject: subject.text,
                messages: messages,
                size: size,
                clients: clients
            )
            return try body(load, progress)
        }
    }
}

/// The options that choose a benchmark's server and its output.
struct BenchClientOptions: ParsableArguments {
    @Flag(help: "Hide the progress bar.") var noProgress = false
    @OptionGroup var server: ServerOptions
    // These mirror `OutputOptions`, which has no CSV format.
    @Option(name: [.customShort("o"), .customLong("output")], help: "Output format.")
    var format: BenchOutput = .text
    @Flag(help: "Same as --output json.") var json = false

    private var output: BenchOutput { json ? .json : format }

    /// Runs a benchmark and prints its result.
    ///
    /// A failure prints one line and exits with status 1.
    func measure(
        _ what: String,
        goal: Int,
        _ body: (Servers, BenchProgress) throws -> [BenchResult]
    ) throws {
        do {
            let servers = try server.resolve()
            var bar = ProgressBar(what: what, goal: goal)
            let results: [BenchResult]
            do {
                defer { bar.finish() }
                results = try body(servers) { if !noProgress { bar.show($0) } }
            }
            let report = BenchReport(results)
            switch output {
            case .text: Terminal.say(report.text)
            case .json: Terminal.printJSON(report.json)
            case .csv: Terminal.say(report.csv)
            }
        } catch {
            guard let error = ClientError(reporting: error) else { throw error }
            throw (output == .json ? OutputFormat.json : .text).failure(error)
        }
    }
}
