import ArgumentParser
import WiberManagementAPI
import WiberStandby
import WiberTerminal

extension StandbyCommand {
    /// The command `wiber standby check`.
    struct Check: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "check",
            abstract: "Test the links and permissions between two clusters, in both directions.",
            discussion: """
                Every node of each cluster logs in to every server of its remote for the other \
                one, and asks what a standby may do there. Nothing is changed. The command exits \
                with status 1 unless each cluster could follow and close the other one.

                It logs in to the other cluster with the same credentials, unless the URL or \
                --other-context has others.

                Examples:
                  wiber standby check --other tls://east-1:9101 --other-tlsca east-ca.pem
                  wiber standby check --other-context east --account shop
                """
        )
        @Option(help: ArgumentHelp("The servers of the other cluster.", valueName: "urls"))
        var other: String?
        @Option(help: ArgumentHelp("The authority of the other cluster.", valueName: "file"))
        var otherTlsca: String?
        @Option(help: ArgumentHelp("A `nats` context for the other cluster.", valueName: "name"))
        var otherContext: String?
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard other != nil || otherContext != nil else {
                throw ValidationError("Name the other cluster with --other or --other-context.")
            }
        }

        func run() async throws {
            try await client.guarded {
                let check = try await LinkCheck.run(
                    on: client.serverWithAccount,
                    with: client.otherCluster(
                        at: other,
                        authority: otherTlsca,
                        context: otherContext
                    )
                )
                if client.output == .text { Self.print(check) } else { Terminal.printJSON(check) }
                if !check.good { throw ExitCode(1) }
            }
        }

        private static func print(_ check: LinkCheck) {
            let rows = check.directions.map {
                [
                    $0.account, $0.direction,
                    $0.remotes.isEmpty ? "-" : $0.remotes.joined(separator: ","),
                    "\($0.working) of \($0.tried)", $0.problems.isEmpty ? "ok" : "FAILED",
                ]
            }
            Table(
                columns: [.text, .text, .text, .number, .label],
                rows: [["ACCOUNT", "DIRECTION", "REMOTE", "LINKS", "STATE"]] + rows
            ).print()
            for direction in check.directions {
                for problem in direction.problems {
                    let place = "\(direction.account), \(direction.direction)"
                    Terminal.say(Terminal.safe("\(place): \(problem)"))
                }
            }
            if check.good { Terminal.say("Each cluster can follow and close the other one.") }
        }
    }
}
