import ArgumentParser
import WiberAdminClient
import WiberBase
import WiberJetStream
import WiberPeerProtocol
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
                interrupted. No message is deleted. A former primary keeps what it shares with the \
                new one, and saves its other messages in topics that start with SAVED_. In any \
                other cluster, a used topic with the name of one on the primary needs --replace.

                Examples:
                  wiber standby start east
                  wiber standby start east-shop east-audit
                  wiber standby start west --replace
                """
        )
        @Argument(help: "The remotes to follow.") var remotes: [String]
        @Flag(help: "Rename the topics here that have the name of one on the primary.")
        var replace = false
        @Flag(help: "End after the first contact, while the messages are still being copied.")
        var noWait = false
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let standbys = try await Standby.start(remotes, on: client.serverWithAccount)
                var states: [StandbyState] = []
                for standby in standbys {
                    states.append(try await standby.awaitStart(replaces: replace, isBrief: noWait))
                }
                StandbyReport(states).print(as: client.output)
                guard states.contains(where: \.hasProblem) else { return }
                Terminal.printError("The nodes keep trying. To give up, run `wiber standby stop`.")
                throw ExitCode(1)
            }
        }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "Show each account's role, and how many seconds a failover would lose.",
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
                let all = try await Standby.all(on: client.serverWithAccount)
                StandbyReport(all).print(as: client.output)
                if !all.allSatisfy(\.isHealthy) { throw ExitCode(1) }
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
                incomplete. With --planned, it closes the primary, waits for the last data, \
                promotes, and makes the old primary follow. The nodes go on if the command is \
                interrupted. Run it again to wait for them.

                Examples:
                  wiber standby promote
                  wiber standby promote --planned
                  wiber standby promote --undo
                  wiber standby promote --force --account shop
                """,
            aliases: ["failover"]
        )
        @Flag(help: "Switch over from a running primary without loss.") var planned = false
        @Flag(help: "With --planned, confirm that a primary which cannot be closed has no clients.")
        var clientsStopped = false
        @Flag(help: "Cancel a switchover that has not promoted yet, and open the primary again.")
        var undo = false
        @Flag(help: "Promote although the primary is running, or the standby is incomplete.")
        var force = false
        @OptionGroup var client: ClientOptions

        func validate() throws {
            if [planned, force, undo].count(where: \.self) > 1 {
                throw ValidationError("Pass only one of --planned, --force and --undo.")
            }
            if clientsStopped, !planned {
                throw ValidationError("--clients-stopped needs --planned.")
            }
        }

        func run() async throws {
            try await client.guarded {
                var all = try await Standby.all(on: client.serverWithAccount)
                // The accounts that are primaries already must not keep the others from being changed.
                if !all.allSatisfy(\.isPrimary) { all.removeAll(where: \.isPrimary) }
                guard !all.allSatisfy({ $0.isPrimary && $0.role.epoch == 0 }) else {
                    throw Standby.notStandby
                }
                guard !undo else { return try await cancel(all) }
                let mode: Failover.Mode =
                    force
                    ? .forced
                    : clientsStopped ? .plannedWithoutClients : planned ? .planned : .afterLoss
                let failovers = try await Failover.prepare(all, mode)
                for failover in failovers { try await failover.begin() }
                for failover in failovers { try await failover.finish(as: client.output) }
                if client.output == .text { Terminal.say("Point the clients at this cluster.") }
            }
        }

        private func cancel(_ all: [StandbyState]) async throws {
            for state in all { try await state.standby.change(RoleRequest(.undo)) }
            for state in all {
                let last = try await state.standby.wait(seconds: 15) {
                    $0.role.state != .cancelling
                }
                guard last.role.state != .cancelling else {
                    throw ClientError.refused(
                        "The primary of account \(last.account) may still be closed, and the nodes keep trying to open"
                            + " it. To do so yourself, run `wiber standby promote --force` there. \(last.role.note)"
                    )
                }
                guard client.output == .text else { continue }
                Terminal.say(
                    state.role.state == .standby
                        ? "Account \(last.account) has no switchover to undo."
                        : "Undid the switchover of account \(last.account). It remains the standby."
                )
            }
            if client.output == .json { Terminal.printJSON(["status": "done"]) }
        }
    }

    struct Stop: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "stop",
            abstract: "Stop following the primary, without a failover.",
            discussion: """
                The standby topics stay, and `wiber standby start` continues with them. Until then \
                they still get new messages, but no deletions, consumers or settings. On a \
                promoted account, the command gives up on closing the old primary.

                Examples:
                  wiber standby stop
                  wiber standby stop --delete-topics --yes
                """
        )
        private static let remains =
            " Its topics remain as mirrors, which get only new messages. To make them writable,"
            + " run `wiber standby promote --force`."

        @Flag(help: "Delete the standby topics too.") var deleteTopics = false
        @Flag(help: "Delete them even if no primary is known to have their messages.")
        var discardOnlyCopy = false
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let all = try await Standby.all(on: client.serverWithAccount).filter {
                    !$0.isPrimary || $0.role.owesNotice
                }
                guard !all.isEmpty else { throw Standby.notStandby }
                if deleteTopics {
                    for state in all where !discardOnlyCopy { try await requireOriginal(of: state) }
                    try confirmation.require(to: "delete all standby topics", output: client.output)
                }
                for state in all {
                    let count = try await state.standby.stop(state, deletesTopics: deleteTopics)
                    if client.output == .text {
                        Terminal.say(
                            "Account \(state.account) \(outcome(of: state, deleted: count))"
                        )
                    }
                }
                if client.output == .json { Terminal.printJSON(["status": "done"]) }
            }
        }

        private func outcome(of state: StandbyState, deleted count: Int) -> String {
            if state.isPrimary { return "no longer tries to close its old primary." }
            if state.role.state == .closed { return "stays closed, and keeps its topics." }
            let rest =
                deleteTopics
                ? " Deleted \(Units.count(count, "topic"))."
                : state.report.copyCount > 0 ? Self.remains : ""
            return "no longer follows its primary." + rest
        }

        /// Refuses to delete a standby unless its primary answers now.
        private func requireOriginal(of state: StandbyState) async throws {
            guard state.report.copyCount > 0 else { return }
            let start = state.status?.now ?? .zero
            let last = try await state.standby.wait(seconds: 15) {
                $0.status.map { $0.lastContact ?? .zero > start || !$0.problem.isEmpty } ?? true
            }
            if let status = last.status, status.primary == .answers,
                status.lastContact ?? .zero > start,
                !status.topics.contains(where: { $0.problem == OriginStatus.Problem.behind.text })
            {
                return
            }
            throw ClientError.refused(
                "Nothing was changed. Account \(state.account) is in the state \(last.label), so it may have the only"
                    + " copy of its messages. Promote it or back it up. To delete them anyway, add --discard-only-copy."
            )
        }
    }
}
