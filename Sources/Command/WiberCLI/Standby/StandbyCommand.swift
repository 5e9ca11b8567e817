import ArgumentParser
import WiberAdminClient
import WiberBase
import WiberJetStream
import WiberTerminal

/// The command `wiber standby`.
struct StandbyCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "standby",
        abstract: "Make this cluster follow a primary cluster, and take over from it.",
        discussion: """
            A standby has all topics of the chosen accounts, with their settings, deletions, \
            consumers, delayed messages and IDs, and picks up new ones. The nodes do this by \
            themselves. The primary is a remote in their configuration, one for each account.

            Run these commands against the standby. They cover every account that the user can \
            reach, or the one in --account.

            Examples:
              wiber standby start east
              wiber standby status
              wiber standby promote
            """,
        subcommands: [Start.self, Status.self, Promote.self, Stop.self]
    )

    struct Start: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "start",
            abstract: "Start to follow the primary, and wait until the standby is complete.",
            discussion: """
                Each remote's `account` becomes a standby. The nodes go on if the command is \
                interrupted. A topic here that has the name of one on the primary is replaced if \
                it has never had a message. Any other one needs --replace.

                Examples:
                  wiber standby start east
                  wiber standby start east-shop east-audit
                  wiber standby start west --replace
                """
        )
        @Argument(help: "The remotes to follow.") var remotes: [String]
        @Flag(help: "Delete the topics here that have the name of one on the primary.")
        var replace = false
        @Flag(help: "End after the first contact, while the messages are still being copied.")
        var noWait = false
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let standbys = try await Standby.start(remotes, on: client.serverWithAccount)
                var statuses: [StandbyStatus] = []
                for standby in standbys {
                    statuses.append(
                        try await standby.awaitStart(replaces: replace, isBrief: noWait)
                    )
                }
                let report = StandbyReport(Array(zip(standbys, statuses)))
                report.print(as: client.output)
                guard report.hasProblem else { return }
                Terminal.printError("The nodes keep trying. To give up, run `wiber standby stop`.")
                throw ExitCode(1)
            }
        }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "Show how many seconds of data a failover would lose now.",
            discussion: """
                The standby has everything that the primary had acknowledged that long ago. The \
                command exits with status 1 if the standby is incomplete or has a problem.

                Examples:
                  wiber standby status
                  wiber standby status --account shop --json
                """
        )
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                var all: [(Standby, StandbyStatus)] = []
                for standby in try await Standby.all(on: client.serverWithAccount) {
                    all.append((standby, try await standby.status()))
                }
                let report = StandbyReport(all)
                report.print(as: client.output)
                if !report.isHealthy { throw ExitCode(1) }
            }
        }
    }

    struct Promote: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "promote",
            abstract: "Fail over: turn the standby topics into ordinary ones.",
            discussion: """
                All topics of an account are promoted at once. They accept publishes, and their \
                consumers, delays and schedules continue. This cannot be undone.

                The command refuses while the primary can still take writes, or if the standby is \
                incomplete. To switch over without loss, stop the primary's clients and add \
                --planned.

                Examples:
                  wiber standby promote
                  wiber standby promote --planned
                  wiber standby promote --force --account shop
                """,
            aliases: ["failover"]
        )
        @Flag(help: "Wait for the last data of a running primary, and refuse if it is in use.")
        var planned = false
        @Flag(help: "Promote although the primary is running, or the standby is incomplete.")
        var force = false
        @OptionGroup var client: ClientOptions

        func validate() throws {
            if planned, force { throw ValidationError("Pass --planned or --force, not both.") }
        }

        func run() async throws {
            try await client.guarded {
                let standbys = try await Standby.all(on: client.serverWithAccount)
                let mode: Failover.Mode = force ? .forced : planned ? .planned : .afterLoss
                let failovers = try await Failover.prepare(standbys, mode)
                for failover in failovers { try await failover.perform(as: client.output) }
                guard client.output == .text else { return }
                Terminal.say(
                    "Point the clients at this cluster, and keep them away from the old one."
                )
            }
        }
    }

    struct Stop: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "stop",
            abstract: "Stop following the primary, without a failover.",
            discussion: """
                The standby topics stay, and `wiber standby start` continues with them. Until then \
                they still get new messages, but no deletions, consumers or settings.

                Examples:
                  wiber standby stop
                  wiber standby stop --delete-topics --yes
                """
        )
        private static let remains =
            " Its topics remain as mirrors, which get only new messages. To make one writable, run"
            + " `wiber topic promote NAME`."

        @Flag(help: "Delete the standby topics too.") var deleteTopics = false
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let standbys = try await Standby.all(
                    on: client.serverWithAccount,
                    withStopped: deleteTopics
                )
                if deleteTopics {
                    try confirmation.require(to: "delete all standby topics", output: client.output)
                }
                for standby in standbys {
                    let count = try await standby.stop(deletesTopics: deleteTopics)
                    guard client.output == .text else { continue }
                    Terminal.say(
                        "Account \(standby.account) no longer follows its primary."
                            + (deleteTopics
                                ? " Deleted \(Units.count(count, "topic"))." : Self.remains)
                    )
                }
                if client.output == .json { Terminal.printJSON(["status": "done"]) }
            }
        }
    }
}
