import WiberJetStream
import WiberTerminal

/// The ends of jobs.
extension JobText {
    /// The duration of the last attempt; `nil` if it is unknown.
    static func runTime(of job: JobStatus) -> String? {
        job.runTime == 0 ? nil : Units.measured(milliseconds: Double(job.runTime) / 1e6)
    }

    /// Returns a table of jobs that have ended, or of the runs of a schedule, which also has their starts.
    static func table(ofFinished jobs: [JobStatus], showsCreation: Bool = false) -> Table {
        var columns: [(title: String, kind: Table.Column, cell: (JobStatus) -> String?)] = [
            ("ID", .label, { given($0.id) }),
            ("KEY", .text, { given($0.key) }),
            ("STATE", .label, { $0.isSkipped ? "skipped" : $0.state.rawValue }),
        ]
        if showsCreation { columns.append(("ADDED", .label, { $0.created.map(relative) })) }
        columns.append(("FINISHED", .label, { $0.finished.map(relative) }))
        columns.append(("RUN TIME", .number, runTime))
        columns.append(("ATTEMPTS", .number, { $0.attempts.map { Units.count($0) } }))
        if jobs.contains(where: { !$0.workflow.isEmpty }) {
            columns.append(("WORKFLOW", .text, { given($0.workflow) }))
        }
        return Table(
            columns: columns.map(\.kind),
            rows: [columns.map(\.title)] + jobs.map { job in columns.map { $0.cell(job) ?? "-" } }
        )
    }
}
