import ArgumentParser
import WiberBench
import WiberTerminal

extension BenchCommand {
    /// The command `wiber bench client`.
    struct Client: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "client",
            abstract: "Measure the Swift client library, and print its messages per second.",
            discussion: """
                Examples:
                  wiber bench client --messages 3000000
                  wiber bench client --subscribe
                """
        )
        @Option(help: "Number of messages, each of 128 bytes.") var messages = 1_000_000
        @Flag(help: "Also receive the messages, on a second connection.") var subscribe = false
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard (1...10_000_000).contains(messages) else {
                throw ValidationError("--messages must be from 1 to 10000000.")
            }
        }

        func run() async throws {
            try await client.guarded {
                let rate = try await client.connected(as: "bench") { publisher in
                    guard subscribe else {
                        return try await ClientRate.measure(messages, publisher, subscriber: nil)
                    }
                    return try await client.connected(as: "bench") {
                        try await ClientRate.measure(messages, publisher, subscriber: $0)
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
