import ArgumentParser
import WiberAdminClient
import WiberConsumer

extension ConsumerCommand {
    struct Next: ParsableCommand {
        /// The reply to a message after it has been printed.
        enum Action: EnumerableFlag {
            case ack, nak, term, noAck

            static func help(for action: Action) -> ArgumentHelp? {
                switch action {
                case .ack: "Acknowledge each message."
                case .nak: "Ask for each message to be delivered again at once."
                case .term: "Give up on each message, so that it is not delivered again."
                case .noAck: "Send no answer, so that the message returns after the ack wait."
                }
            }

            var answer: ConsumerClient.Answer? {
                switch self {
                case .ack: .ack
                case .nak: .nak
                case .term: .term
                case .noAck: nil
                }
            }
        }

        static let configuration = CommandConfiguration(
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

        func run() throws {
            try client.guarded {
                let server = try ConsumerClient(servers: client.server)
                let report = try server.info(topic: names.topic, consumer: names.consumer)
                let answer = try answer(for: report.info.configuration)
                for number in 0..<count {
                    guard let next = try server.next(of: report, within: timeout.duration) else {
                        if number == 0 { throw nothingArrived(server) }
                        return note("No further message arrived within \(wait).")
                    }
                    print(next)
                    if let answer { try server.send(answer, for: next) }
                    let takesAcks = report.info.configuration.ackPolicy != .none
                    note(summary(of: next.delivery, takesAcks: takesAcks))
                }
            }
        }

        private var wait: String {
            Units.duration(milliseconds: UInt64(timeout.duration / .milliseconds(1)))
        }

        private func answer(for settings: ConsumerConfiguration) throws -> ConsumerClient.Answer? {
            guard !settings.isPush else {
                throw ClientError.refused(
                    "Cannot pull from \(names): it pushes its messages. Subscribe to"
                        + " '\(Terminal.safe(settings.push.subject))' instead."
                )
            }
            guard settings.priority.policy != .pinnedClient else {
                throw ClientError.refused(
                    "Cannot pull from \(names): this command would become its pinned worker, and"
                        + " lock out the others. Read the topic with `wiber sub` instead."
                )
            }
            guard settings.ackPolicy == .none else { return action.answer }
            guard action == .ack || action == .noAck else {
                throw ClientError.refused(
                    "Cannot use --\(action) with \(names): it takes no acknowledgements."
                )
            }
            return nil
        }

        private func print(_ next: ConsumerClient.Delivered) {
            guard client.output == .json else {
                return MessagePrinter(.text, isRaw: raw).print(next.message, of: names.topic)
            }
            let delivery: [String: Any] = [
                "topic": names.topic, "consumer": names.consumer,
                "deliveries": next.delivery.count, "pending": next.delivery.pending,
            ]
            Terminal.printJSON(next.message.fields.merging(delivery) { $1 })
        }

        private func summary(of delivery: Delivery, takesAcks: Bool) -> String {
            let verb =
                switch action {
                case .ack: takesAcks ? "Acknowledged" : "Received"
                case .nak: "Requested a redelivery of"
                case .term: "Terminated"
                case .noAck: takesAcks ? "Did not acknowledge" : "Received"
                }
            return "\(verb) message \(delivery.sequence) (delivery \(delivery.count),"
                + " \(Units.count(delivery.pending)) pending)."
        }

        /// Writes to standard error, so that standard output has only the messages.
        private func note(_ text: String) {
            if client.output == .text, !raw { Terminal.printError(text) }
        }

        private func nothingArrived(_ server: ConsumerClient) -> ClientError {
            // The explanation is only a help, so a failure to get it must not hide the timeout.
            let report = try? server.info(topic: names.topic, consumer: names.consumer)
            let reason = report?.explanation.map { " " + Terminal.safe($0) } ?? ""
            return .refused("ERR NO_MESSAGE No message arrived within \(wait).\(reason)")
        }
    }
}
