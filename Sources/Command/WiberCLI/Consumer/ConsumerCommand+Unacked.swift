import ArgumentParser
import WiberConsumer
import WiberJetStream
import WiberOperations
import WiberTerminal

extension ConsumerCommand {
    struct Unacked: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "unacked",
            abstract: "List a consumer's unacknowledged messages.",
            discussion: """
                AGE is the time since the first delivery. A message is marked as blocking if others \
                wait for it, because of max_ack_pending or because they have the same key.

                Examples:
                  wiber consumer unacked orders billing
                  wiber consumer unacked orders billing --from 500 --count 20 --json
                """
        )
        @OptionGroup var names: ConsumerNames
        @Option(help: ArgumentHelp("Start at this sequence.", valueName: "sequence"))
        var from: UInt64?
        @Option(help: ArgumentHelp("List at most n messages, up to 256.", valueName: "n"))
        var count: UInt64 = 50
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard (1...UnackedQuery.limitMax).contains(count) else {
                throw ValidationError("--count must be from 1 to \(UnackedQuery.limitMax).")
            }
        }

        func run() async throws {
            var query = UnackedQuery()
            (query.from, query.limit) = (from ?? 0, count)
            try await client.withConsumers { server in
                let page = try await server.unacked(
                    topic: names.topic,
                    consumer: names.consumer,
                    query
                )
                switch client.output {
                case .json:
                    Terminal.say(String(decoding: UnackedPage.table.encode(page), as: UTF8.self))
                case .text: print(page)
                }
            }
        }

        private func print(_ page: UnackedPage) {
            guard !page.messages.isEmpty else {
                let range = from.map { " from sequence \($0) on" } ?? ""
                return Terminal.say("The \(names) has no unacknowledged messages\(range).")
            }
            let heading = ["SEQUENCE", "SUBJECT", "AGE", "DELIVERIES", "NEXT ATTEMPT", "STATE"]
            Table(
                columns: [.number, .text, .number, .number, .label, .label],
                rows: [heading] + page.messages.map(Self.row)
            ).print()
            guard page.next > 0 else { return }
            Terminal.say(
                "Listed \(page.messages.count) of \(Units.count(page.total)). Continue with --from \(page.next)."
            )
        }

        private static func row(_ message: UnackedMessage) -> [String] {
            let state =
                switch message.state {
                case .inFlight: "in flight"
                case .inProgress: "in progress"
                case .delayed: "delayed"
                case .due: "waiting for a worker"
                case .dead: "waiting for the dead-letter topic"
                }
            let next = message.nextAttemptMilliseconds.map {
                $0 == 0 ? "now" : "in \(ActivityText.time($0))"
            }
            return [
                "\(message.sequence)",
                message.subject.isEmpty ? "-" : Terminal.safe(message.subject),
                ActivityText.age(of: message), Units.count(message.deliveries), next ?? "none",
                state + (message.isBlocking ? ", blocking" : ""),
            ]
        }
    }

    struct Retry: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "retry",
            abstract: "Deliver an unacknowledged message again now.",
            discussion: """
                This ends the message's ack wait, backoff or delay. A worker that still has the \
                message is not told, so two workers may process it at once.

                Examples:
                  wiber consumer retry orders billing 42
                """
        )
        @OptionGroup var names: ConsumerNames
        @Argument(help: "The message's sequence.") var sequence: UInt64
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.send(
                .retry(topic: names.topic, consumer: names.consumer, sequence: sequence)
            ) { _ in
                "Message \(sequence) goes to the next worker of \(names)."
            }
        }
    }

    struct Terminate: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "terminate",
            abstract: "Give up on an unacknowledged message.",
            discussion: """
                The consumer never delivers the message again, as if a worker had terminated it. A \
                consumer with a dead-letter topic copies the message there. Otherwise, with the ack \
                policy `all`, this also acknowledges all earlier messages. A work queue deletes the \
                message.

                Examples:
                  wiber consumer terminate orders billing 42
                  wiber consumer terminate orders billing 42 --reason 'invalid order' --yes
                """,
            aliases: ["term"]
        )
        @OptionGroup var names: ConsumerNames
        @Argument(help: "The message's sequence.") var sequence: UInt64
        @Option(
            help: ArgumentHelp("A text for the dead letter and the advisory.", valueName: "text")
        )
        var reason: String?
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try confirmation.require(
                to: "terminate message \(sequence) for \(names)",
                output: client.output
            )
            let request = ConsumerRequest.terminate(
                topic: names.topic,
                consumer: names.consumer,
                sequence: sequence,
                reason: reason
            )
            try await client.send(request) { _ in "Terminated message \(sequence) for \(names)." }
        }
    }
}
