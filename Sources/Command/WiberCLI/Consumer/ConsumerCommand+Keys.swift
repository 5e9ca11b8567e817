import ArgumentParser
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberNodeClient
import WiberOperations

extension ConsumerCommand {
    struct Keys: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "keys",
            abstract: "Show the keys with the largest backlogs, and what holds them back.",
            discussion: """
                The table has the ten keys with the most waiting messages. OLDEST is the age of a \
                key's oldest waiting message. HELD BY names the limit that keeps a key from its \
                next turn. A key without one waits only for its turn, or for a worker.

                Examples:
                  wiber consumer keys jobs workers
                  wiber consumer keys jobs workers --json
                """
        )
        @OptionGroup var names: ConsumerNames
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.withConsumers { server in
                let (topic, consumer) = (names.topic, names.consumer)
                let settings = try await server.info(topic: topic, consumer: consumer)
                guard settings.info.configuration.keySource != nil else {
                    throw ClientError.failed(
                        .badState,
                        "The \(names) has no key. Create a consumer with `wiber consumer add --key`."
                    )
                }
                let report = try await server.keys(topic: topic, consumer: consumer)
                KeyReportText(report, of: .consumer(names), isPaused: settings.pausedUntil != nil)
                    .print(as: client.output)
            }
        }
    }
}
