import WiberBase
import WiberJetStream
import WiberTerminal

/// Describes workflows, their steps and their results.
enum WorkflowText {
    /// The number of characters in a step's bar.
    private static let barWidth: Int = 10

    /// A table of results that has only its heading.
    static let resultTable: Table = Table(
        columns: [.text, .number, .label, .summary],
        rows: [["ID", "STEP", "STATE", "RESULT"]]
    )

    static func resultRow(of job: JobStatus) -> [String] {
        let state: String = job.isSkipped ? "skipped" : job.state.rawValue
        return [job.id, "\(job.step)", state, JobText.result(of: job) ?? "-"]
    }

    /// The first dead job with its error, or else the number of missing jobs.
    static func problem(of workflow: WorkflowStatus) -> String? {
        if let job = workflow.failed.first {
            return "job \(job.id) is dead" + (JobText.error(of: job).map { ": \($0)" } ?? "")
        }
        if workflow.jobs.dead > 0 { return Units.count(workflow.jobs.dead, "dead job") }
        return workflow.missing > 0 ? Units.count(workflow.missing, "missing job") : nil
    }

    static func table(of workflows: [WorkflowStatus]) -> Table {
        let rows: [[String]] = workflows.map { workflow in
            let cells: [String?] = [
                workflow.name, JobText.given(workflow.key), workflow.state.rawValue,
                workflow.step == 0 ? nil : "\(workflow.step)", progress(of: workflow.jobs),
                workflow.created.map(JobText.relative), problem(of: workflow),
            ]
            return cells.map { $0 ?? "-" }
        }
        return Table(
            columns: [.text, .text, .label, .number, .number, .label, .summary],
            rows: [["NAME", "KEY", "STATE", "STEP", "DONE", "CREATED", "PROBLEM"]] + rows
        )
    }

    /// The lines of each section of `wiber workflow info`.
    static func sections(of workflow: WorkflowStatus, _ names: WorkflowCommand.Names) -> [[String]]
    {
        let title: String = Terminal.safe("Workflow \(names.name) in queue \(names.queue)")
        let isKnown: Bool = workflow.state != .unknown
        let rows: [DetailSection.Row] = [
            ("State", workflow.state.rawValue),
            ("Key", JobText.given(workflow.key)),
            ("Step", workflow.step == 0 ? nil : "\(workflow.step)"),
            ("Jobs done", isKnown ? progress(of: workflow.jobs) : nil),
            ("Jobs missing", workflow.missing == 0 ? nil : Units.count(workflow.missing)),
            ("Created", workflow.created.map(JobText.exact)),
            ("Finished", workflow.finished.map(JobText.exact)),
        ]
        let all: [[String]] = [
            DetailSection.lines(title, rows), steps(of: workflow), deadJobs(of: workflow),
            advice(for: workflow, names).map(Terminal.safe),
        ]
        return all.filter { !$0.isEmpty }
    }

    private static func progress(of jobs: WorkflowCounts) -> String {
        "\(Units.count(jobs.done + jobs.skipped)) of \(Units.count(jobs.total))"
    }

    private static func steps(of workflow: WorkflowStatus) -> [String] {
        guard !workflow.steps.isEmpty else { return [] }
        let rows: [[String]] = workflow.steps.map { step in
            let jobs: WorkflowCounts = step.jobs
            let counts: [(count: UInt64, state: String)] = [
                (jobs.dead, "dead"), (jobs.running, "running"), (jobs.retrying, "retrying"),
                (jobs.waiting, "waiting"), (jobs.delayed, "delayed"), (jobs.blocked, "blocked"),
                (jobs.skipped, "skipped"), (jobs.canceled, "canceled"),
            ]
            let notes: [String] =
                counts.filter { $0.count > 0 }.map { "\(Units.count($0.count)) \($0.state)" }
                + (step.runsAlways ? ["runs always"] : [])
            return [
                "\(step.step)", JobText.given(step.subject) ?? "-", bar(of: jobs),
                progress(of: jobs), notes.isEmpty ? "-" : notes.joined(separator: ", "),
            ]
        }
        let table: Table = Table(
            columns: [.number, .text, .label, .number, .text],
            rows: [["STEP", "SUBJECT", "PROGRESS", "DONE", "JOBS"]] + rows,
            indent: 2
        )
        return ["Steps"] + table.lines
    }

    /// Draws the shares of the states, and gives even one dead job among many a character.
    static func bar(of jobs: WorkflowCounts) -> String {
        let unstarted: UInt64 = jobs.blocked + jobs.delayed + jobs.waiting + jobs.retrying
        let counts: [UInt64] = [
            jobs.done + jobs.skipped, jobs.dead, jobs.canceled, jobs.running, unstarted,
        ]
        var widths: [Int] = counts.map {
            $0 == 0 ? 0 : max(1, Int($0 * UInt64(barWidth) / jobs.total))
        }
        while case let excess = widths.reduce(0, +) - barWidth, excess != 0,
            let widest = widths.indices.max(by: { widths[$0] < widths[$1] }), widths[widest] > 0
        {
            widths[widest] -= excess.signum()
        }
        return "[" + zip("#!x>.", widths).map { String(repeating: $0, count: $1) }.joined() + "]"
    }

    private static func deadJobs(of workflow: WorkflowStatus) -> [String] {
        guard !workflow.failed.isEmpty else { return [] }
        let rows: [[String]] = workflow.failed.map { job in
            [
                job.id, "\(job.step)", JobText.attempts(of: job) ?? "-",
                JobText.error(of: job) ?? "-",
            ]
        }
        let table: Table = Table(
            columns: [.text, .number, .number, .text],
            rows: [["ID", "STEP", "ATTEMPTS", "LAST ERROR"]] + rows,
            indent: 2
        )
        let isPart: Bool = workflow.jobs.dead > rows.count
        let share: String = " (the first \(rows.count) of \(Units.count(workflow.jobs.dead)))"
        return ["Dead jobs" + (isPart ? share : "")] + table.lines
    }

    private static func advice(
        for workflow: WorkflowStatus,
        _ names: WorkflowCommand.Names
    ) -> [String] {
        guard workflow.state != .unknown else { return [names.absence] }
        guard workflow.state == .stuck else { return [] }
        let missing: [String] = [
            "To bring the missing jobs back, repeat the request that added them."
        ]
        let dead: [String] = [
            "Fix the cause, and send the dead jobs back:", "  \(shell: names.command("retry"))",
        ]
        let others: [String] = [
            "To go on without the failed jobs, or to give up:",
            "  \(shell: names.command("skip"))", "  \(shell: names.command("cancel"))",
        ]
        return (workflow.missing > 0 ? missing : []) + (workflow.jobs.dead > 0 ? dead : []) + others
    }
}
