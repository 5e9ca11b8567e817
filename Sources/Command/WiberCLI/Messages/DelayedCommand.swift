import ArgumentParser
import WiberClient
import WiberManagementAPI
import WiberOperations
import WiberTerminal

/// The command `wiber delayed`.
struct DelayedCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "delayed",
        abstract: "List, cancel and reschedule delayed messages.",
        discussion: """
            A message that is published with --delay waits until it is due, and is then appended \
            to its topic. While it waits, it has an ID, which `wiber pub` prints.

            Examples:
              wiber pub reminders "call Ada" --delay 2h
              wiber delayed ls reminders
              wiber delayed cancel reminders 1
            """,
        subcommands: [List.self, Cancel.self, Reschedule.self]
    )

    private struct Output: Document {
        let topic: String
        let id: UInt64
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls",
            abstract: "List a topic's delayed messages, in the order of their IDs.",
            discussion: """
                Examples:
                  wiber delayed ls reminders
                  wiber delayed ls reminders --from 101 --limit 1000 --json
                """,
            aliases: ["list"]
        )
        @Argument(help: "The topic.") var topic: String
        @Option(help: ArgumentHelp("Start at this ID.", valueName: "id")) var from: UInt64 = 1
        @Option(help: ArgumentHelp("List at most this many messages.", valueName: "n"))
        var limit = 100
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard (1...100_000).contains(limit) else {
                throw ValidationError("--limit must be from 1 to 100000.")
            }
        }

        func run() async throws {
            try await client.withDelayQueue(of: topic) { queue in
                let found = try await queue.messages(
                    from: from,
                    limit: limit + 1,
                    truncatedTo: DelayedMessage.previewLength
                )
                let page = found.prefix(limit)
                Listing(
                    columns: [.number, .label, .text, .text],
                    heading: ["ID", "DUE", "SUBJECT", "PAYLOAD"],
                    whenEmpty: "Topic \(topic) has no delayed messages"
                        + (from > 1 ? " from ID \(from) on." : ".")
                )
                .print(page.map(Self.row), json: page.map(\.report), as: client.output)
                guard let next = found.dropFirst(limit).first, client.output == .text else {
                    return
                }
                Terminal.printError("More messages are waiting. Continue with --from \(next.id).")
            }
        }

        private static func row(_ message: DelayedMessage) -> [String] {
            let text = message.payload.text
            let preview = text.count > 40 ? text.prefix(39) + "…" : text
            return [
                String(message.id), Listing.time(message.due), Terminal.safe(message.subject),
                Terminal.safe(preview),
            ]
        }
    }

    struct Cancel: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "cancel",
            abstract: "Delete a delayed message before it is due.",
            discussion: """
                If the command succeeds, the message is never delivered. It exits with status 1 if \
                the message is no longer waiting.

                Examples:
                  wiber delayed cancel reminders 1
                """
        )
        @OptionGroup var name: DelayedName
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.withDelayQueue(of: name.topic) { queue in
                try await queue.cancel(name.id)
                client.report("Canceled \(name).", Output(topic: name.topic, id: name.id))
            }
        }
    }

    struct Reschedule: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "reschedule",
            abstract: "Give a delayed message another due time.",
            discussion: """
                A duration counts from now. The message gets a new ID.

                Examples:
                  wiber delayed reschedule reminders 1 30m
                  wiber delayed reschedule reminders 2 2030-11-23T08:00:00Z
                """
        )
        @OptionGroup var name: DelayedName
        @Argument(help: "A duration, or an RFC 3339 time.", transform: DelayedCommand.delay)
        var delay: Delay
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.withDelayQueue(of: name.topic) { queue in
                let id = try await queue.reschedule(name.id, to: delay)
                client.report(
                    "Rescheduled \(name). Its new ID is \(id).",
                    Output(topic: name.topic, id: id)
                )
            }
        }
    }

    static func delay(_ text: String) throws -> Delay {
        guard let delay = Delay(parsing: text) else { throw ValidationError(Delay.rule) }
        return delay
    }
}

/// The two arguments that name a delayed message.
struct DelayedName: ParsableArguments, CustomStringConvertible {
    @Argument(help: "The topic.") var topic: String
    @Argument(help: "The delayed message's ID.") var id: UInt64

    var description: String { "delayed message \(id) of topic \(topic)" }
}

extension ClientOptions {
    fileprivate func withDelayQueue(
        of topic: String,
        _ body: (DelayedMessages) async throws -> Void
    ) async throws {
        try await guarded {
            try await connected(as: "delayed") {
                try await $0.jetStream.topic(topic).delayed.withRemedies(body)
            }
        }
    }
}
