import ArgumentParser
import WiberBase
import WiberClient
import WiberConsumer
import WiberJSON
import WiberManagementAPI
import WiberNodeClient
import WiberOperations
import WiberTerminal

extension ConsumerCommand {
    struct Next: AsyncParsableCommand {
        /// The reply to a message after it has been printed.
        enum Action: EnumerableFlag {
            case ack, nak, release, term, noAck

            static func help(for action: Action) -> ArgumentHelp? {
                switch action {
                case .ack: "Acknowledge each message."
                case .nak: "Report a failure, so that each message is delivered again."
                case .release: "Hand each job back to its queue, without using up an attempt."
                case .term: "Give up on each message, so that it is not delivered again."
                case .noAck: "Send no answer, so that the message returns after the ack wait."
                }
            }
        }

        static let configuration = CommandConfiguration(
            commandName: "next",
            abstract: "Fetch, print and acknowledge a pull consumer's next messages.",
            discussion: """
                Each message is printed first and acknowledged afterwards. The command waits until \
                the server confirms the acknowledgement. It exits with status 1 if no message \
                arrives in time.

                Examples:
                  wiber consumer next orders billing
                  wiber consumer next orders billing --count 10 --timeout 1s --json
                  wiber consumer next orders billing --nak
                """
        )
        @OptionGroup var names: ConsumerNames
        @Option(help: ArgumentHelp("Fetch up to this many messages.", valueName: "n"))
        var count = 1
        @Option(help: ArgumentHelp("Wait this long for each message.", valueName: "duration"))
        var timeout = TimeArgument.seconds(5)
        @Flag var action = Action.ack
        @Flag(name: [.short, .long], help: "Print only the payloads, each followed by a newline.")
        var raw = false
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard count >= 1 else { throw ValidationError("--count must be at least 1.") }
            guard !raw || client.output == .text else {
                throw ValidationError("Use either --raw or --json, not both.")
            }
        }

        func run() async throws {
            try await client.guarded {
                try await client.connected(as: "consumer") { try await fetch(on: $0) }
            }
        }

        /// Runs on the main actor, so that a full pipe does not delay the work of the library.
        @MainActor private func fetch(on connection: WiberClient) async throws {
            let server = ConsumerClient(connection)
            let settings = try await server.info(topic: names.topic, consumer: names.consumer)
                .info.configuration
            try check(settings)
            let consumer = try await connection.jetStream.topic(names.topic).consumer(
                names.consumer
            )
            for number in 0..<count {
                guard let next = try await next(of: consumer) else {
                    if number == 0 { throw await nothingArrived(server) }
                    return note("No further message arrived within \(wait).")
                }
                print(next)
                try await answer(next)
                note(summary(of: next, takesAcks: settings.ackPolicy != .none))
            }
        }

        @MainActor private func next(of consumer: Consumer) async throws -> TopicMessage? {
            do {
                return try await consumer.next(within: timeout.duration)
            } catch let error as WiberError
                where [.consumerNotFound, .topicNotFound].contains(error.code)
            {
                throw ClientError.failed(
                    error.code == .topicNotFound ? .noTopic : .noConsumer,
                    "Consumer \(names.consumer) of topic \(names.topic) no longer exists."
                )
            }
        }

        @MainActor private func answer(_ message: TopicMessage) async throws {
            let outcome: TopicMessage.Outcome?
            do {
                switch action {
                case .ack: outcome = try await message.ack(confirmed: true)
                case .nak: outcome = try await message.nak(confirmed: true)
                case .release: outcome = try await message.release()
                case .term: outcome = try await message.term(confirmed: true)
                case .noAck: outcome = nil
                }
            } catch let error as WiberError {
                throw ClientError.unavailable(
                    "The server did not confirm the answer to message \(message.sequence)."
                        + " \(error.message) The message may be delivered again."
                )
            }
            guard let outcome, outcome != .applied else { return }
            let cause = outcome == .canceled ? "the job is canceled" : "its lease has ended"
            throw ClientError.failed(
                .badState,
                "The answer to message \(message.sequence) came too late: \(cause)."
                    + " Check the job with `wiber job info`."
            )
        }

        private var wait: String {
            Units.duration(milliseconds: UInt64(timeout.duration / .milliseconds(1)))
        }

        private func check(_ settings: ConsumerConfiguration) throws {
            guard !settings.isPush else {
                throw ClientError.failed(
                    .badState,
                    "Cannot pull from \(names): it pushes its messages. Subscribe to"
                        + " '\(Terminal.safe(settings.push.subject.text))' instead."
                )
            }
            guard settings.priority.policy != .pinnedClient else {
                throw ClientError.failed(
                    .badState,
                    "Cannot pull from \(names): this command would become its pinned worker, and"
                        + " lock out the others. Read the topic with `wiber sub` instead."
                )
            }
            guard settings.ackPolicy != .none || action == .ack || action == .noAck else {
                throw ClientError.failed(
                    .badState,
                    "Cannot use --\(action) with \(names): it takes no acknowledgements."
                )
            }
            // Only a queue is its own dead-letter topic.
            guard action != .release || settings.deadLetterTopic?.text == names.topic else {
                throw ClientError.failed(
                    .badState,
                    "Cannot use --release with \(names): the topic is not a job queue. Use --nak."
                )
            }
        }

        private func print(_ next: TopicMessage) {
            let message = StoredMessage(next)
            guard client.output == .json else {
                return MessagePrinter(.text, isRaw: raw).print(message, of: names.topic)
            }
            var delivery = JSONObject()
            delivery.set("consumer", names.consumer)
            delivery.set("deliveries", next.deliveryCount)
            delivery.set("pending", next.pending)
            MessagePrinter.printJSON(message, of: names.topic, adding: delivery)
        }

        private func summary(of delivery: TopicMessage, takesAcks: Bool) -> String {
            let verb =
                switch action {
                case .ack: takesAcks ? "Acknowledged" : "Received"
                case .nak: "Requested a redelivery of"
                case .release: "Released"
                case .term: "Terminated"
                case .noAck: takesAcks ? "Did not acknowledge" : "Received"
                }
            return "\(verb) message \(delivery.sequence) (delivery \(delivery.deliveryCount),"
                + " \(Units.count(delivery.pending)) pending)."
        }

        /// Writes to standard error, so that standard output has only the messages.
        private func note(_ text: String) {
            if client.output == .text, !raw { Terminal.printError(text) }
        }

        private func nothingArrived(_ server: ConsumerClient) async -> ClientError {
            // The explanation is only a help, so a failure to get it must not hide the timeout.
            let report = try? await server.info(topic: names.topic, consumer: names.consumer)
            let reason = report?.explanation.map { " " + Terminal.safe($0) } ?? ""
            return .failed(.noMessage, "No message arrived within \(wait).\(reason)")
        }
    }
}
