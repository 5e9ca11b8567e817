import ArgumentParser
import WiberAdminClient
import WiberBase
import WiberConsumer
import WiberJetStream

extension ConsumerCommand {
    struct Edit: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Change a consumer's settings.",
            discussion: """
                Settings that you omit stay as they are, and so does the consumer's position.

                Examples:
                  wiber consumer edit orders billing --max-deliver 5 --dead-letters failed
                  wiber consumer edit orders billing --dead-letters none
                """,
            aliases: ["update"]
        )
        @OptionGroup var names: ConsumerNames
        @Option(help: "A description of the consumer.") var description: String?
        @Option(
            help: ArgumentHelp("Deliver a message at most n times.", valueName: "n"),
            transform: ConsumerOptions.limit
        )
        var maxDeliver: UInt64?
        @Option(
            name: [.long, .customLong("max-pending")],
            help: ArgumentHelp(
                "Stop delivering while n messages are unacknowledged.",
                valueName: "n"
            ),
            transform: ConsumerOptions.limit
        )
        var maxAckPending: UInt64?
        @Option(
            help: ArgumentHelp(
                "Copy terminated and exhausted messages to this topic, or to `none`.",
                valueName: "topic"
            ),
            transform: ConsumerNames.name
        )
        var deadLetters: String?
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard description == nil, maxDeliver == nil, maxAckPending == nil, deadLetters == nil
            else { return }
            throw ValidationError("Pass at least one setting to change, such as --max-deliver 5.")
        }

        func run() async throws {
            try await client.withConsumers { server in
                var settings = try await server.info(topic: names.topic, consumer: names.consumer)
                    .info.configuration
                if let description { settings.description = ByteString(description) }
                if let maxDeliver { settings.deliveriesMax = maxDeliver }
                if let maxAckPending { settings.ackPendingMax = maxAckPending }
                if let deadLetters {
                    settings.deadLetterTopic = deadLetters == "none" ? nil : ByteString(deadLetters)
                }
                try await server.send(
                    ConsumerRequest(
                        .consumerCreate,
                        topic: names.topic,
                        consumer: names.consumer,
                        payload: settings.json(stream: names.topic, action: .update)
                    )
                )
                switch client.output {
                case .text: Terminal.say("Changed \(names).")
                case .json: Terminal.printJSON(["status": "done"])
                }
            }
            if deadLetters != nil { await client.warnOfDeadLetterProblem(of: names) }
        }
    }
}

extension ClientOptions {
    /// Warns if a consumer's dead-letter topic cannot take letters, which is no reason to refuse it.
    func warnOfDeadLetterProblem(of names: ConsumerNames) async {
        // The change is made, so a failure of this query must not fail the command.
        let report = try? await connected(as: "consumer") { client in
            try await ConsumerClient(client).info(topic: names.topic, consumer: names.consumer)
        }
        guard let problem = report?.info.deadLetters.problem, !problem.isEmpty else { return }
        Terminal.printError("Warning: \(Terminal.safe(problem))")
    }
}
