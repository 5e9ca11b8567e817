import WiberBase
import WiberJetStream
import WiberManagementAPI
import WiberTerminal

/// Describes jobs and their counts.
enum JobText {
    /// A time as its distance from now: `in 5m`, `12s ago`.
    static func relative(_ time: Timestamp) -> String {
        let seconds = Units.secondsUntil(time.rfc3339)
        guard seconds > 0 else { return "\(Units.age(seconds: UInt64(-seconds))) ago" }
        // Rounding down would show a delay of two hours as one hour.
        let unit = [86_400.0, 3_600, 60].first { seconds >= $0 } ?? 1
        return "in \(Units.age(seconds: UInt64((seconds / unit).rounded() * unit)))"
    }

    /// Returns a further sentence about the dead jobs that a retry has skipped, if there are any.
    static func skipped(_ count: UInt64) -> String {
        guard count > 0 else { return "" }
        return " Skipped \(Units.count(count, "dead job")) whose ID an unfinished job has."
    }

    static func exact(_ time: Timestamp) -> String {
        "\(time.rfc3339.prefix(19))Z (\(relative(time)))"
    }

    /// One line of the job's last error.
    static func error(of job: JobStatus) -> String? {
        job.isErrorDropped
            ? "(dropped to save memory)" : given(JobErrorText.summary(of: job.lastError))
    }

    /// A row for each line of the job's last error.
    private static func errorRows(of job: JobStatus) -> [DetailSection.Row] {
        let lines = JobErrorText.lines(of: job.lastError)
        guard !lines.isEmpty else { return [("Last error", error(of: job))] }
        return lines.enumerated().map { ($0 == 0 ? "Last error" : "", Terminal.safe($1)) }
    }

    private static func json(_ value: [UInt8]?) -> String? {
        value.flatMap { given(String(decoding: $0, as: UTF8.self)) }
    }

    /// A client's text that is safe to print; `nil` if it is empty.
    static func given(_ text: String) -> String? { text.isEmpty ? nil : Terminal.safe(text) }

    static func rows(of counts: JobCounts) -> [DetailSection.Row] {
        [
            ("Delayed", Units.count(counts.delayed)),
            ("Waiting", Units.count(counts.waiting)),
            ("Running", Units.count(counts.running)),
            ("Retrying", Units.count(counts.retrying)),
            ("Dead", Units.count(counts.dead)),
        ]
    }

    static func rows(of job: JobStatus) -> [DetailSection.Row] {
        let isLeased = job.state == .running || job.state == .canceling
        return [
            ("State", job.state.rawValue),
            ("Key", given(job.key)),
            ("Subject", given(job.subject)),
            ("Attempts", job.attempts.map { Units.count($0) }),
            ("Releases", job.releases == 0 ? nil : Units.count(job.releases)),
            ("Created", job.created == job.stored ? nil : job.created.map(exact)),
            ("Finished", job.finished.map(exact)),
            (job.state == .dead ? "Died" : "Stored", job.stored.map(exact)),
            (isLeased ? "Lease ends" : "Due", job.next.map(exact)),
            ("Progress", json(job.progress)),
            (
                "Result",
                job.isResultDropped ? "(erased, or dropped for lack of space)" : json(job.result)
            ),
        ] + errorRows(of: job)
    }

    /// The headers and the payload, which is in Base64 if it is not UTF-8.
    static func contents(of message: StoredMessage) -> String {
        let headers = MessagePrinter.headerLines(message).map { "  " + Terminal.safe($0) }
        let lines = message.data.flatMap { $0.isEmpty ? nil : $0.utf8 }?
            .split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
            .map { Terminal.safe(String(decoding: $0, as: UTF8.self)) }
        let payload = (lines ?? [MessagePrinter.oneLine(message.payload)]).map { "  " + $0 }
        let start = headers.isEmpty ? [] : ["Headers"] + headers + [""]
        return (start + ["Payload"] + payload).joined(separator: "\n")
    }

    static func table(of jobs: [JobStatus]) -> Table {
        let rows = jobs.map { job -> [String] in
            let cells: [String?] = [
                given(job.id), given(job.key), job.state.rawValue,
                job.attempts.map { Units.count($0) }, job.next.map(relative), error(of: job),
            ]
            return cells.map { $0 ?? "-" }
        }
        return Table(
            columns: [.label, .text, .label, .number, .label, .summary],
            rows: [["ID", "KEY", "STATE", "ATTEMPTS", "NEXT", "LAST ERROR"]] + rows
        )
    }
}
