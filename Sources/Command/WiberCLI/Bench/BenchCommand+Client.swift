import ArgumentParser
import WiberBench
import WiberClient
import WiberTerminal

extension BenchCommand {
    /// The command `wiber bench client`.
    struct Client: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "client",
            abstract: "Measure the Swift client library, and print its messages per second.",
            discussion: """
                With --topic, the messages go through a temporary topic with one replica. The loads awaited and \
                pipelined time the publishes. The loads pull and ordered fill the topic first, and time the reads.

                Examples:
                  wiber bench client --messages 3000000
                  wiber bench client --subscribe
                  wiber bench client --topic pull --size 65536 --messages 10000
                """
        )
        @Option(help: "Number of messages.") var messages = 1_000_000
        @Option(help: "Size of each message, in bytes.") var size: Int = 128
        @Option(help: ArgumentHelp("Measure this load on a topic.", valueName: "load"))
        var topic: ClientTopicRate.Load?
        @Flag(help: "Also receive the messages, on a second connection.") var subscribe = false
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard (1...10_000_000).contains(messages) else {
                throw ValidationError("--messages must be from 1 to 10000000.")
            }
            guard (0...1 << 20).contains(size) else {
                throw ValidationError("--size must be from 0 to 1048576.")
            }
            guard messages * size <= 4 << 30 else {
                throw ValidationError("All messages together may have 4 GiB. Lower --messages.")
            }
            guard topic == nil || !subscribe else {
                throw ValidationError("Use either --topic or --subscribe.")
            }
        }

        func run() async throws {
            try await client.guarded {
                let rate = try await client.connected(as: "bench") { publisher in
                    if let topic {
                        return try await ClientTopicRate(
                            publisher.jetStream,
                            count: messages,
                            size: size
                        ).measure(topic)
                    }
                    guard subscribe else {
                        return try await ClientRate.measure(
                            messages,
                            size: size,
                            publisher,
                            subscriber: nil
                        )
                    }
                    return try await client.connected(as: "bench") {
                        try await ClientRate.measure(
                            messages,
                            size: size,
                            publisher,
                            subscriber: $0
                        )
                    }
                }
                switch client.output {
                case .text: Terminal.say("\(rate) messages per second")
                case .json: Terminal.printJSON(["messages_per_second": rate])
                }
            }
        }
    }
}

extension ClientTopicRate.Load: ExpressibleByArgument {}
