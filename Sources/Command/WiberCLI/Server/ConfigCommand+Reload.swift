import ArgumentParser
import WiberAdminClient
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

extension ConfigCommand {
    /// The command `wiber config reload`.
    struct Reload: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "reload",
            abstract: "Make all nodes read their configuration files again.",
            discussion: """
                Each node reads its own files, so copy them to every machine first. The command \
                needs an admin of the cluster. It exits with status 1 if a node does not answer, \
                refuses its files, needs a restart, or still differs from the others.

                Examples:
                  wiber config reload
                  wiber config reload --json
                """
        )

        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let api = try ManagementClient(servers: client.server)
                let reply = try await api.call(API.cluster.reload, body: EmptyRequest())
                let report = try reply.value
                let lines = client.output == .text ? Self.lines(of: report) : [reply.text]
                for line in lines { Terminal.say(line) }
                if !report.complete { throw ExitCode(1) }
            }
        }

        private static func lines(of report: ReloadReport) -> [String] {
            var lines: [String] = []
            let state = report.configuration
            for outcome in report.reloads {
                let node = outcome.node
                lines.append(
                    outcome.problem.map { "\(node): failed. \($0)" } ?? "\(node): reloaded"
                )
                // A node that has refused its files would not start with them either.
                for status in state.nodes
                where status.node == node && !status.needsRestart.isEmpty && outcome.problem == nil
                {
                    lines.append("  Restart it to apply: \(list(status.needsRestart)).")
                }
                for entry in state.differences where entry.node == node {
                    lines.append(
                        "  It differs from \(list(entry.others)) in: \(list(entry.sections))."
                    )
                }
                for entry in state.notCompared where entry.node == node && outcome.problem == nil {
                    lines.append("  Its settings were not compared. \(entry.problem ?? "")")
                }
            }
            lines.append(
                report.complete
                    ? "The configuration is in force on all nodes."
                    : "The reload is incomplete. Correct the problems above, and run it again."
            )
            return lines
        }

        private static func list(_ names: [String]) -> String { names.joined(separator: ", ") }
    }
}
