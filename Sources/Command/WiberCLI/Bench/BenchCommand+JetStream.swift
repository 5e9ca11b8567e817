import ArgumentParser
import WiberBench

/// The benchmarks that use the JetStream API.
extension BenchCommand {
    struct ReadOptions: ParsableArguments {
        @Argument(help: "The topic or stream.") var stream: ProtocolToken
        @Option(name: [.customLong("messages"), .customLong("msgs")], help: "Number of messages.")
        var messages = 100_000
        @OptionGroup var client: BenchClientOptions

        func validate() throws {
            guard !stream.isSubject else {
                throw ValidationError("'\(stream)' is a subject. Name a topic or a stream.")
            }
            guard (1...1_000_000_000).contains(messages) else {
                throw ValidationError("--messages must be from 1 to 1000000000.")
            }
        }
    }

    struct CreationOptions: ParsableArguments {
        @Option(help: "Number of objects to create.") var count = 1_000
        @Option(help: "Number of replicas of each stream.") var replicas = 1
        @Flag(help: "Keep the streams, whose names start with bench-.") var keep = false
        @OptionGroup var client: BenchClientOptions

        func validate() throws {
            guard (1...1_000_000).contains(count), (1...5).contains(replicas) else {
                throw ValidationError(
                    "--count must be from 1 to 1000000, and --replicas from 1 to 5."
                )
            }
        }
    }

    struct Ordered: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ordered",
            abstract: "Read stored messages through an ordered push consumer.",
            discussion: """
                The stream must already contain the messages.

                Examples:
                  wiber bench topic orders.new --messages 1000000
                  wiber bench ordered orders --messages 1000000
                """
        )
        @OptionGroup var options: ReadOptions

        func run() throws {
            try options.client.measure("received", goal: options.messages) {
                try Bench.consumeOrdered(
                    $0,
                    stream: options.stream.text,
                    messages: options.messages,
                    progress: $1
                )
            }
        }
    }

    struct Pull: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "pull",
            abstract: "Read and acknowledge stored messages through a durable pull consumer.",
            discussion: """
                The stream must already contain the messages. The client requests one batch at a \
                time, and acknowledges each message.

                Examples:
                  wiber bench pull orders --messages 1000000 --batch 500
                """
        )
        @OptionGroup var options: ReadOptions
        @Option(help: "Number of messages in each pull request.") var batch = 500

        func validate() throws {
            guard (1...10_000).contains(batch) else {
                throw ValidationError("--batch must be from 1 to 10000.")
            }
        }

        func run() throws {
            try options.client.measure("acknowledged", goal: options.messages) {
                try Bench.consumeByPulling(
                    $0,
                    stream: options.stream.text,
                    messages: options.messages,
                    batch: batch,
                    progress: $1
                )
            }
        }
    }

    struct Streams: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "streams",
            abstract: "Create streams one after another, and then delete them.",
            discussion: """
                Only the creation is timed.

                Examples:
                  wiber bench streams --count 1000 --replicas 3
                """
        )
        @OptionGroup var options: CreationOptions

        func run() throws {
            try options.client.measure("created", goal: options.count) {
                try Bench.createStreams(
                    $0,
                    count: options.count,
                    replicas: options.replicas,
                    keeps: options.keep,
                    progress: $1
                )
            }
        }
    }

    struct Consumers: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "consumers",
            abstract: "Create durable consumers on a new stream, and then delete the stream.",
            discussion: """
                Use --keep to measure the server's CPU and memory use with idle consumers.

                Examples:
                  wiber bench consumers --count 10000 --keep
                """
        )
        @OptionGroup var options: CreationOptions

        func run() throws {
            try options.client.measure("created", goal: options.count) {
                try Bench.createConsumers(
                    $0,
                    count: options.count,
                    replicas: options.replicas,
                    keeps: options.keep,
                    progress: $1
                )
            }
        }
    }
}
