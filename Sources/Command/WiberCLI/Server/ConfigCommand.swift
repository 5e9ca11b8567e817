import ArgumentParser
import Foundation
import WiberBase
import WiberConfig
import WiberManagementAPI
import WiberRemote
import WiberServer
import WiberShardContext
import WiberTerminal

/// The command `wiber config`.
struct ConfigCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "config",
        abstract: "Check and reload configuration files.",
        subcommands: [Check.self, Reload.self]
    )

    struct Check: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "check",
            abstract: "List all errors in a configuration file.",
            discussion: """
                Each error has its line and column. The command exits with status 1 if there is an \
                error. For a valid file, it prints the limits on clients and the memory budgets, \
                including the defaults on this machine.

                Examples:
                  wiber config check cluster.yaml
                  wiber config check cluster.yaml --json
                """
        )
        @Argument(help: "The configuration file (YAML).") var file: String?
        @Option(name: .long, help: "The configuration file, as an alternative to the argument.")
        var config: String?
        @OptionGroup var outputOptions: OutputOptions

        private var output: OutputFormat { outputOptions.format }

        private struct Valid: Document {
            var good = true
            let nodes, topics, warnings: [String]
            let limits, memory: [String: Int]
        }

        private struct Invalid: Document {
            struct Problem: Document {
                let line, column: Int
                let text: String
            }

            var good = false
            let errors: [Problem]
        }

        func run() throws {
            guard let path = file ?? config, file == nil || config == nil else {
                throw ValidationError(
                    "Pass exactly one file, as in `wiber config check cluster.yaml`."
                )
            }
            let available = try AvailableMemory.read(from: ProcessInfo.processInfo.environment)
            do {
                let cluster = try ClusterConfiguration.read(path)
                // These are no errors, because the nodes may run in another environment.
                let refusal = cluster.peerRefusal(environment: ProcessInfo.processInfo.environment)
                let exposure = refusal.map { [$0] } ?? cluster.exposureWarnings
                let plan = MemoryPlan(cluster.memory, clients: cluster.limits, available: available)
                let budgets = plan.sizes
                let unusable = cluster.remotes.compactMap { remote in
                    remote.fileProblem.map { "Remote \(remote.name) is unusable here. \($0)" }
                }
                let problems = exposure + (plan.warning.map { [$0] } ?? []) + unusable
                let warnings = cluster.warnings + problems.map { "\(path): warning: \($0)" }
                switch output {
                case .text:
                    for warning in warnings { Terminal.say(Journal.marked(warning, .warning)) }
                    let nodes = Plural.of(cluster.nodes.count, "node")
                    let topics = Plural.of(cluster.topics.count, "topic")
                    Terminal.say("\(path) is valid: \(nodes), \(topics).")
                    let limits = plan.clients.settings.map { "\($0.key) \($0.value)" }
                    Terminal.say("Limits: \(limits.joined(separator: ", ")).")
                    let sizes = budgets.map { "\($0.key) \(MemoryPlan.text($0.bytes))" }
                    let source = plan.total.source.rawValue
                    Terminal.say("Budgets, from the \(source): \(sizes.joined(separator: ", ")).")
                case .json:
                    Terminal.printJSON(
                        Valid(
                            nodes: cluster.nodes.map(\.name),
                            topics: cluster.topics.map(\.qualifiedName.description),
                            warnings: warnings,
                            limits: Self.json(plan.clients),
                            memory: Dictionary(
                                uniqueKeysWithValues: budgets.map { ($0.key, $0.bytes) }
                            )
                        )
                    )
                }
            } catch {
                switch output {
                case .text: Terminal.printError(Journal.marked("\(error)", .error))
                case .json:
                    let problems = error.problems.map {
                        Invalid.Problem(line: $0.line, column: $0.column, text: $0.text)
                    }
                    Terminal.printJSON(Invalid(errors: problems))
                }
                throw ExitCode(1)
            }
        }

        /// The limits in the units of `/varz`: bytes, nanoseconds, and 0 for no limit.
        private static func json(_ limits: ClientLimits) -> [String: Int] {
            [
                "client_memory": limits.memoryBytes, "max_payload": limits.payloadBytes,
                "max_connections": limits.connections, "max_pending": limits.pendingBytes,
                "ping_interval": Int(clamping: limits.pingInterval.nanoseconds),
                "max_topics": limits.topics ?? 0,
            ]
        }
    }
}
