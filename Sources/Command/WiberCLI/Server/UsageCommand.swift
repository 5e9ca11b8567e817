import ArgumentParser
import WiberAdminClient
import WiberJSON
import WiberManagementAPI
import WiberTerminal

extension ClusterCommand {
    struct Usage: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "usage",
            abstract: "Show the disk space and the budgets of each node.",
            discussion: """
                DATA is the size of the node's own files. A budget is a resource that all topics \
                and clients of a node share. The node refuses the work that needs it while it is \
                EXHAUSTED. A full cache is normal. The command exits with status 1 if a node does \
                not answer.

                Examples:
                  wiber cluster usage
                  wiber cluster usage --json
                """
        )

        @OptionGroup var client: ClientOptions

        private struct Output: Document {
            let nodes: [JSONObject]
            let unavailable: [String]
        }

        func run() async throws {
            try await client.guarded {
                let api = try ManagementClient(servers: client.server)
                let cluster = try await api.call(API.cluster.status).value
                // This request comes first, because its refusal applies to all nodes.
                let own = try await api.call(API.monitoring.usage)
                var documents: [Received<UsageReport>] = []
                var silent: [String] = []
                for node in cluster.nodes {
                    if node.id == cluster.node {
                        documents.append(own)
                    } else if node.isUp,
                        let reply = try? await api.call(API.cluster.nodeUsage, node.id)
                    {
                        documents.append(reply)
                    } else {
                        silent.append(node.id)
                    }
                }
                switch client.output {
                case .json:
                    let nodes = documents.compactMap { JSONObject($0.bytes) }
                    Terminal.printJSON(Output(nodes: nodes, unavailable: silent))
                case .text:
                    Self.print(try documents.map { try $0.value })
                    for name in silent {
                        Terminal.printError("Node \(Terminal.safe(name)) is not responding.")
                    }
                }
                guard silent.isEmpty else { throw ExitCode(1) }
            }
        }

        private static func print(_ reports: [UsageReport]) {
            let disks = reports.map { report in
                let (total, free) = (report.disk.totalBytes, report.disk.freeBytes)
                let use = total.map { percent($0 - min($0, free ?? 0), of: $0) }
                let memory = report.memory.map { Units.bytes($0.totalBytes) }
                return [report.node, Units.bytes(report.disk.dataBytes)]
                    + [free.map(Units.bytes), total.map(Units.bytes), use, memory].map { $0 ?? "-" }
            }
            Table(
                columns: [.text, .number, .number, .number, .number, .number],
                rows: [["NODE", "DATA", "DISK FREE", "DISK SIZE", "USE", "MEMORY"]] + disks
            ).print()
            let budgets = reports.flatMap { report in
                report.budgets.map { budget in
                    let amounts = [budget.used, budget.limit].map {
                        budget.unit == "bytes" ? Units.bytes($0) : Units.count($0)
                    }
                    let isCache = budget.cached > budget.limit / 2
                    let state = [
                        percent(budget.used, of: budget.limit),
                        budget.exhausted ? "EXHAUSTED" : isCache ? "ok (cache)" : "ok",
                    ]
                    return [report.node, budget.name] + amounts + state
                }
            }
            Terminal.say("")
            Table(
                columns: [.text, .label, .number, .number, .number, .label],
                rows: [["NODE", "BUDGET", "USED", "LIMIT", "USE", "STATUS"]] + budgets
            ).print()
        }

        private static func percent(_ used: UInt64, of limit: UInt64) -> String {
            limit == 0 ? "-" : "\(Int(min(999, Double(used) * 100 / Double(limit))))%"
        }
    }
}
