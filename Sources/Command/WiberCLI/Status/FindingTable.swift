import WiberAdminClient
import WiberTerminal

/// The findings that `doctor` and `cluster status` print.
enum FindingTable {
    /// Prints the title, the cause and the remedy of each finding, and then an empty line.
    static func print(_ findings: [DoctorReport.Finding]) {
        let rows = findings.flatMap { finding in
            let label = finding.severity == "notice" ? "notice" : finding.severity.uppercased()
            return [[label, finding.title + "."], ["", finding.cause], ["", finding.remedy], []]
        }
        Table(columns: [.label, .text], rows: rows).print()
    }

    /// Prints the verdict, which scripts expect on one line.
    static func printSummary(of report: DoctorReport) {
        Terminal.say(Terminal.safe(report.summary))
    }
}
