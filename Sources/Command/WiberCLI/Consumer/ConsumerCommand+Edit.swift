import ArgumentParser
import WiberBase
import WiberConsumer
import WiberJSON
import WiberManagementAPI
import WiberOperations
import WiberTerminal

extension ConsumerCommand {
    struct Edit: AsyncParsableCommand, TopicAction {
        static let creates = false
        static let configuration = CommandConfiguration(
            commandName: "edit",
            abstract: "Change a consumer's settings.",
            discussion: """
                Settings that you omit stay as they are, and so does the consumer's position. The \
                value `none` removes a limit, a backoff, a queue group or a dead-letter topic. \
                --filter replaces all filters, and --filter '>' selects all messages. The start, \
                the ack policy, the order, the key and the choice of push or pull cannot be changed.

                A topic with interest retention deletes the messages that no filter selects any \
                more. The command asks before it narrows the filters there.

                Examples:
                  wiber consumer edit orders billing --max-deliver 5 --dead-letters failed
                  wiber consumer edit orders billing --ack-wait 2m --filter 'orders.eu.>'
                  wiber consumer edit orders billing --dead-letters none
                  wiber consumer edit orders billing --rate 100/s --message-priorities
                """,
            aliases: ["update"]
        )

        @OptionGroup var names: ConsumerNames
        @OptionGroup var options: ConsumerOptions<Self>
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            let edit = ConsumerEdit(try options.changes())
            let topic = names.topic
            try await client.withConsumers { server in
                try await server.edit(
                    topic: topic,
                    consumer: names.consumer,
                    edit,
                    isConfirmed: confirmation.isGiven
                ) {
                    try confirmation.require(
                        to: "narrow the filters of \(names), and let interest retention delete the"
                            + " messages that only the old filters need",
                        output: client.output
                    )
                }
                client.report("Changed \(names).")
            }
            if options.has("dead_letters") { await client.warnOfDeadLetterProblem(of: names) }
        }
    }

    struct Reset: AsyncParsableCommand {
        enum Start: String, ExpressibleByArgument, CaseIterable { case all, new }

        static let configuration = CommandConfiguration(
            commandName: "reset",
            abstract: "Move a consumer forward or back.",
            discussion: """
                The consumer forgets its deliveries, and continues at the new position. The \
                command first says which messages are skipped or delivered again. A consumer \
                cannot go back before the start with which it was created.

                Examples:
                  wiber consumer reset orders billing --from 1500
                  wiber consumer reset orders billing --since 1h --dry-run
                  wiber consumer reset orders billing --deliver new --yes
                """
        )

        @OptionGroup var names: ConsumerNames
        @Option(help: ArgumentHelp("Continue at this sequence.", valueName: "sequence"))
        var from: UInt64?
        @Option(
            help: ArgumentHelp(
                "Continue at this age (30s, 1h, 7d) or time (2026-11-23T08:00:00Z).",
                valueName: "age-or-time"
            ),
            transform: ReadOptions.time
        )
        var since: Timestamp?
        @Option(help: ArgumentHelp("Deliver all messages, or only new ones.", valueName: "start"))
        var deliver: Start?
        @Flag(help: "Only say what would happen.") var dryRun = false
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        private var targets: [ConsumerReset.Target] {
            let given: [ConsumerReset.Target?] = [
                from.map { .sequence($0) }, since.map { .time($0) },
                deliver.map { $0 == .all ? .first : .end },
            ]
            return given.compactMap { $0 }
        }

        func validate() throws {
            guard targets.count == 1 else {
                throw ValidationError("Pass one of --from, --since and --deliver.")
            }
        }

        func run() async throws {
            try await client.withConsumers { server in
                let (topic, consumer) = (names.topic, names.consumer)
                let plan = try await server.planReset(
                    topic: topic,
                    consumer: consumer,
                    to: targets[0]
                )
                if dryRun { return client.report(plan.summary, plan.document) }
                if client.output == .text { Terminal.say(plan.summary) }
                try confirmation.require(to: "reset \(names)", output: client.output)
                try await server.reset(topic: topic, consumer: consumer, plan)
                client.report("Reset \(names).", plan.document)
            }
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
