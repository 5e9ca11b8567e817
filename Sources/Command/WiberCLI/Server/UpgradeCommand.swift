import ArgumentParser
import WiberAdminClient
import WiberBase
import WiberConfig
import WiberManagementAPI
import WiberTerminal

/// The command `wiber upgrade`.
struct UpgradeCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "upgrade",
        abstract: "Prepare an upgrade or a downgrade.",
        subcommands: [Check.self]
    )

    struct Check: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "check",
            abstract: "Check that a running cluster can switch to this binary.",
            discussion: """
                All nodes must be up, no node may be leaving, and no topic may be moving or \
                incomplete. This binary must support the cluster's feature level and its protocol \
                between nodes. A note names the topics that a restart would stop, because they \
                have fewer than three replicas.

                Run the check with the binary that you want to switch to, and again before you \
                restart each node. It applies to upgrades and downgrades. The command exits with \
                status 1 if it finds a problem or no node answers.

                Examples:
                  ./wiber-new upgrade check
                """
        )
        @Option(
            help: ArgumentHelp(
                "The node that you restart first. It may be down or behind.",
                valueName: "node"
            )
        )
        var first: String?
        @OptionGroup var client: ClientOptions

        private struct Output: Document {
            let ready: Bool
            let problems, notes, interruptedTopics: [String]
            var version = Version.current
            var featureLevelMin = Int(Version.levels.min.rawValue)
            var featureLevelMax = Int(Version.levels.max.rawValue)
        }

        func run() async throws {
            try await client.guarded {
                let api = try ManagementClient(servers: client.server)
                let check = try UpgradeCheck(
                    cluster: try await api.confirmedCluster().text,
                    topics: try await api.confirmedTopics().text,
                    first: first
                )
                show(check)
                if !check.isReady { throw ExitCode(1) }
            }
        }

        private func show(_ check: UpgradeCheck) {
            switch client.output {
            case .json:
                Terminal.printJSON(
                    Output(
                        ready: check.isReady,
                        problems: check.problems,
                        notes: check.notes,
                        interruptedTopics: check.interruptedTopics
                    )
                )
            case .text:
                Terminal.say(Terminal.safe(check.summary))
                Terminal.say(
                    "This binary: wiber \(Version.current), feature levels \(Version.levels),"
                        + " protocol between nodes \(WireVersions.supported)"
                )
                for problem in check.problems { Terminal.say("Problem: \(Terminal.safe(problem))") }
                for note in check.notes { Terminal.say("Note: \(Terminal.safe(note))") }
                Terminal.say(
                    check.isReady
                        ? "Ready. Restart the nodes with this binary, one at a time."
                        : "Not ready. Fix the problems above before you switch to this binary."
                )
            }
        }
    }
}
