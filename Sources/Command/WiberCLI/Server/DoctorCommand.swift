import ArgumentParser
import WiberAdminClient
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
            worst finding is a warning, 3 if it is critical, and 1 if no node answers.

            Examples:
              wiber doctor
              wiber doctor --json
            """
    )

    /// How long to wait for the first check of a cluster with many consumers.
    private static let checkWait = Duration.seconds(25)

    @OptionGroup var client: ClientOptions

    func run() async throws {
        try await client.guarded {
            let api = try ManagementClient(servers: client.serverWithAccount)
            let deadline = ContinuousClock.now + Self.checkWait
            var json = try await api.read("/api/doctor")
            // The node itself waits before it answers, so this loop needs no pause.
            while try DoctorReport(json: json).checking, ContinuousClock.now < deadline {
                json = try await api.read("/api/doctor")
            }
            let report = try DoctorReport(json: json)
            switch client.output {
            case .json: Terminal.say(json)
            case .text: print(report)
            }
            if let worst = report.findings.first?.severity, worst != "notice" {
                throw ExitCode(worst == "critical" ? 3 : 2)
            }
        }
    }

    private func print(_ report: DoctorReport) {
        FindingTable.print(report.findings)
        let silenced = report.silenced ?? []
        if report.findings.isEmpty, silenced.isEmpty { Terminal.say("Nothing needs attention.") }
        if report.omitted > 0 {
            Terminal.say("\(Units.count(report.omitted, "more finding")) of the same kinds.\n")
        }
        FindingTable.print(silenced, report.silences ?? [])
        FindingTable.printSummary(of: report)
    }
}
