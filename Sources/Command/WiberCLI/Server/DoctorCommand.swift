import ArgumentParser
import WiberAdminClient
import WiberBase
import WiberManagementAPI
import WiberTerminal

/// The command `wiber doctor`.
struct DoctorCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "doctor",
        abstract: "List what needs attention, with its cause and what to do.",
        discussion: """
            The command checks the nodes, disks, budgets, certificates, clocks, topics, copies, \
            archives, consumers, lost and refused messages, zones, backups and standbys. It lists the worst findings first, and at most \
            10 of one kind. The console's overview and the alerts use the same list. To hide a \
            finding for a time, use `wiber silence`.

            The exit status is 0 if the cluster is healthy, which allows notices. It is 2 if the \
            worst finding is a warning, 3 if it is critical, and 1 if no node answers. With \
            --production, a failed item counts as a warning.

            Examples:
              wiber doctor
              wiber doctor --production
              wiber doctor --json
            """
    )

    /// How long to wait for the first check of a cluster with many consumers.
    private static let checkWait = Duration.seconds(25)

    @Flag(help: "Also check the production checklist, and list the items to check by hand.")
    var production = false

    @OptionGroup var client: ClientOptions

    func run() async throws {
        try await client.guarded {
            let api = try ManagementClient(servers: client.serverWithAccount)
            let deadline = ContinuousClock.now + Self.checkWait
            let query = ["production": production ? "true" : nil]
            var reply = try await api.call(API.cluster.doctor, query: query)
            // The node itself waits before it answers, so this loop needs no pause.
            while try reply.value.checking, ContinuousClock.now < deadline {
                reply = try await api.call(API.cluster.doctor, query: query)
            }
            let report = try reply.value
            if production, report.checklist == nil {
                throw client.output.failure(
                    .badReply,
                    "Node \(report.node) is too old for --production. Upgrade it, or choose"
                        + " another node with --server."
                )
            }
            switch client.output {
            case .json: Terminal.say(reply.text)
            case .text: print(report)
            }
            if let worst = report.findings.first?.severity, worst != "notice" {
                throw ExitCode(worst == "critical" ? 3 : 2)
            }
            if report.checklist?.contains(where: { $0.result == "failed" }) == true {
                throw ExitCode(2)
            }
        }
    }

    private func print(_ report: DoctorReport) {
        FindingTable.print(report.findings)
        let silenced = report.silenced
        if report.findings.isEmpty, silenced.isEmpty { Terminal.say("Nothing needs attention.") }
        if report.omitted > 0 {
            Terminal.say("\(Units.count(report.omitted, "more finding")) of the same kinds.\n")
        }
        FindingTable.print(silenced, report.silences)
        if let versions = report.timeZoneRules {
            Terminal.say(Terminal.safe("Time zone rules: \(versions.joined(separator: ", "))."))
        }
        FindingTable.printSummary(of: report)
        if let checklist = report.checklist { print(checklist) }
    }

    private func print(_ checklist: [DoctorReport.Check]) {
        let rows = checklist.flatMap { check in
            let label = check.result == "failed" ? "FAILED" : check.result
            let details = (check.problems + check.unchecked.map { "By hand: \($0)" }).map {
                ["", $0]
            }
            return [[label, "\(check.title). [\(check.item)]"]] + details
        }
        Terminal.say("")
        Table(columns: [.label, .text], rows: rows).print()
        let counts = DoctorReport.CheckResult.allCases.map { result in
            "\(checklist.count { $0.result == result.rawValue }) \(result.rawValue)"
        }
        Terminal.say("\nProduction checklist: \(counts.joined(separator: ", ")).")
        Terminal.say(
            "For the remedies, and for the checks by hand, see docs/production-checklist.md"
        )
    }
}
