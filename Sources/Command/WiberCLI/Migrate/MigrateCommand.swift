import ArgumentParser
import WiberAdminClient
import WiberMigration
import WiberTerminal

/// The command `wiber migrate`.
struct MigrateCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "migrate",
        abstract: "Move streams, buckets and consumers from nats-server to this cluster.",
        discussion: """
            The origin is a remote in the nodes' configuration. It keeps serving its clients \
            until the last step, and is never changed. Each step can be interrupted and run again.

            One migration moves the account of the remote's user into the account of this \
            command's user.

            Examples:
              wiber migrate plan old --config cluster.yaml
              wiber migrate copy old --config cluster.yaml
              wiber migrate finish old --config cluster.yaml
            """,
        subcommands: [Plan.self, Copy.self, Finish.self]
    )

    struct Plan: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "plan",
            abstract: "Show what would move, and what cannot be carried over.",
            discussion: """
                This changes nothing. It exits with status 1 if a stream cannot move.

                Examples:
                  wiber migrate plan old --config cluster.yaml
                """
        )
        @OptionGroup var options: MigrationOptions

        func run() async throws {
            try await options.run(
                .plan,
                conclusion: "Nothing was changed. Next, run `wiber migrate copy`."
            )
        }
    }

    struct Copy: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "copy",
            abstract: "Start a mirror of each stream, and verify it.",
            discussion: """
                The command ends once every mirror has caught up and matches its origin. The \
                mirrors then keep following the origin. Run it again to remove the messages that \
                the origin has deleted meanwhile.

                Examples:
                  wiber migrate copy old --config cluster.yaml
                  wiber migrate copy old --config cluster.yaml --stream ORDERS --replicas 1
                """
        )
        @OptionGroup var options: MigrationOptions

        func run() async throws {
            try await options.run(
                .copy,
                conclusion:
                    "The mirrors keep following the origin. To cut over, stop its clients, and run"
                    + " `wiber migrate finish`."
            )
        }
    }

    struct Finish: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "finish",
            abstract: "Cut over: move the consumers, and turn the mirrors into ordinary topics.",
            discussion: """
                Stop the origin's publishers and consumers first. The command copies the last \
                messages, removes those that the origin has deleted, and verifies what `copy` has \
                not. It promotes no mirror while the origin is still in use.

                Examples:
                  wiber migrate finish old --config cluster.yaml
                  wiber migrate finish old --config cluster.yaml --without mqtt-sessions
                """
        )
        @OptionGroup var options: MigrationOptions

        func run() async throws {
            try await options.run(.finish, conclusion: "Done. Point the clients at this cluster.")
        }
    }
}

/// The options that all steps of a migration share.
struct MigrationOptions: ParsableArguments {
    @Argument(help: "The name of the remote to move from.") private var remote: String
    @Option(
        name: [.short, .long],
        help: ArgumentHelp("A YAML file with the nodes' `remotes`.", valueName: "file")
    )
    private var config: String
    @Option(help: ArgumentHelp("Move only this stream. (repeatable)", valueName: "name"))
    private var stream: [String] = []
    @Option(help: ArgumentHelp("Leave this stream out. (repeatable)", valueName: "name"))
    private var exclude: [String] = []
    @Option(
        help: ArgumentHelp(
            "Keep the mirrors and sources that use this imported API. (repeatable)",
            valueName: "prefix"
        )
    )
    private var keepImport: [String] = []
    @Option(help: "Number of replicas of each topic. (default: as at the origin)")
    private var replicas: UInt64?
    @Option(
        help: ArgumentHelp(
            "Leave out mqtt-sessions, delayed-messages or placement. (repeatable)",
            valueName: "what"
        )
    )
    private var without: [Omission] = []
    @OptionGroup private var client: ClientOptions

    /// Runs a step, and then prints `conclusion` for a person.
    func run(_ step: MigrationRun.Step, conclusion: String) async throws {
        try await client.guarded {
            let choices = MigrationChoices(
                replicas: replicas,
                imports: keepImport,
                omissions: Set(without)
            )
            let run = try await MigrationRun(from: remote, in: config, choices)
            try await client.connected(as: "migrate") { target in
                try await run.perform(
                    step,
                    streams: stream,
                    excluding: exclude,
                    into: target,
                    report: MigrationReport(format: client.output)
                )
            }
            if client.output == .text { Terminal.say(conclusion) }
        }
    }
}
