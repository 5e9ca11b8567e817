import ArgumentParser
import WiberBench

/// The benchmarks that use the NATS protocol.
extension BenchCommand {
    struct Publish: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "pub",
            abstract: "Publish at full speed, without acknowledgements.",
            discussion: """
                Examples:
                  wiber bench pub load --messages 10000000 --clients 4
                """
        )
        @OptionGroup var options: BenchOptions

        func run() throws {
            try options.measure("published") { try Bench.publish($0, progress: $1) }
        }
    }

    struct Subscribe: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "sub",
            abstract: "Receive messages from a separate publisher.",
            discussion: """
                Each client waits for the number of messages that --messages sets.

                Examples:
                  wiber bench sub load --messages 1000000
                """
        )
        @OptionGroup var options: BenchOptions

        func run() throws {
            let goal = options.messages * options.clients
            try options.measure("received", goal: goal) { try Bench.subscribe($0, progress: $1) }
        }
    }

    struct PublishAndSubscribe: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "pubsub",
            abstract: "Publish and subscribe in one process.",
            discussion: """
                Every subscriber receives every message.

                Examples:
                  wiber bench pubsub load --subscribers 8
                """
        )
        @OptionGroup var options: BenchOptions
        @Option(help: "Number of subscriber connections.") var subscribers = 1

        func validate() throws {
            guard (1...1_000).contains(subscribers) else {
                throw ValidationError("--subscribers must be from 1 to 1000.")
            }
        }

        func run() throws {
            try options.measure("received", goal: options.messages * subscribers) {
                try Bench.publishAndSubscribe($0, subscribers: subscribers, progress: $1)
            }
        }
    }

    struct Request: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "request",
            abstract: "Send requests one at a time, and measure their latency.",
            discussion: """
                Examples:
                  wiber bench request echo --messages 10000
                """
        )
        @OptionGroup var options: BenchOptions
        @Option(help: "Number of connections that reply. Use 0 for a separate service.")
        var services = 1

        func validate() throws {
            guard (0...1_000).contains(services) else {
                throw ValidationError("--services must be from 0 to 1000.")
            }
        }

        func run() throws {
            try options.measure("answered") {
                try Bench.request($0, services: services, progress: $1)
            }
        }
    }

    struct Service: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "service",
            abstract: "Answer the requests of `wiber bench request --services 0`.",
            discussion: """
                Examples:
                  wiber bench service echo --messages 10000
                """
        )
        @OptionGroup var options: BenchOptions

        func run() throws {
            try options.measure("answered") { try Bench.serve($0, progress: $1) }
        }
    }

    struct Topic: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "topic",
            abstract: "Publish to a topic or a JetStream stream, with acknowledgements.",
            discussion: """
                Latency is the time from sending a message to its acknowledgement. Wiber \
                acknowledges a message once a majority of the replicas has it on disk.

                Examples:
                  wiber bench topic orders.new --window 1000
                """
        )
        @OptionGroup var options: BenchOptions
        @Option(help: "Maximum number of unacknowledged messages.")
        var window = 1_000
        @Option(help: "Publish at random to this many subjects: SUBJECT.1, SUBJECT.2 and so on.")
        var subjects = 1
        @Flag(help: "Give each message a unique ID, which the topic checks for duplicates.")
        var ids = false

        func validate() throws {
            guard (1...65_536).contains(window), (1...1_000_000_000).contains(subjects) else {
                throw ValidationError(
                    "--window must be from 1 to 65536, and --subjects from 1 to 1000000000."
                )
            }
        }

        func run() throws {
            try options.measure("stored") {
                try Bench.store($0, window: window, subjects: subjects, hasIDs: ids, progress: $1)
            }
        }
    }
}
