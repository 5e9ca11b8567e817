import Foundation
import WiberBase
import WiberJetStream
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// Describes jobs and their counts.
enum JobText {
    /// The bytes of a payload that a terminal gets, so that the status stays in view.
    private static let shownPayloadMax = 4 << 10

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

    /// A sentence about the jobs that a cancel has found running.
    static func stillRunning(_ count: UInt64) -> String {
        "\(Units.count(count, "running job")) may still finish, but will get no further attempt."
    }

    static func exact(_ time: Timestamp) -> String {
        "\(time.rfc3339.prefix(19))Z (\(relative(time)))"
    }

    /// A sentence to append if a pause keeps the job from starting.
    static func pause(of job: JobStatus) -> String {
        job.isQueuePaused ? " Its queue is paused." : ""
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

    /// Returns valid JSON with the same value, on one line and without control characters.
    static func line(ofJSON json: [UInt8]) -> String {
        // JSON allows these bytes only as white space, and other unsafe characters only in strings.
        let flat: [UInt8] = json.map { max($0, 0x20) }
        return SafeText.escaped(String(decoding: flat, as: UTF8.self), as: .json)
    }

    /// Whether a payload is text whose only control characters are tabs and line breaks.
    static func isPrintable(_ payload: [UInt8]) -> Bool {
        guard let text = String(validating: payload, as: UTF8.self) else { return false }
        return JobErrorText.lines(of: text).allSatisfy { Terminal.safe($0) == $0 }
    }

    /// A client's text that is safe to print; `nil` if it is empty.
    static func given(_ text: String) -> String? { text.isEmpty ? nil : Terminal.safe(text) }

    static func rows(of counts: JobCounts) -> [DetailSection.Row] {
        [
            ("Blocked", counts.blocked == 0 ? nil : Units.count(counts.blocked)),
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
            ("State", job.state.rawValue + (job.isQueuePaused ? " (the queue is paused)" : "")),
            ("Skipped", job.isSkipped ? "yes, by an operator" : nil),
            ("Blocked by", given(job.blockedBy)),
            ("Moving to", given(job.movingTo)),
            ("Source", given(job.source)),
            ("Source error", given(job.sourceError)),
            ("Key", given(job.key)),
            ("Subject", given(job.subject)),
            ("Workflow", given(job.workflow)),
            ("Step", job.step == 0 ? nil : "\(job.step)\(job.runsAlways ? " (runs always)" : "")"),
            ("Attempts", attempts(of: job)),
            ("Releases", job.releases == 0 ? nil : Units.count(job.releases)),
            ("Created", job.created == job.stored ? nil : job.created.map(exact)),
            ("Finished", job.finished.map(exact)),
            ("Run time", runTime(of: job)),
            (job.state == .dead ? "Died" : "Stored", job.stored.map(exact)),
            (isLeased ? "Lease ends" : "Due", job.next.map(exact)),
            ("Progress", job.progress.map(line)),
            ("Result", result(of: job)),
        ] + errorRows(of: job)
    }

    /// The attempts that have started, with the job's own limit if it has one.
    static func attempts(of job: JobStatus) -> String? {
        let limit: String = job.attemptsMax == 0 ? "" : " of \(Units.count(job.attemptsMax))"
        return job.attempts.map { Units.count($0) + limit }
    }

    static func result(of job: JobStatus) -> String? {
        if job.isResultDropped { return "(too large, erased, or dropped for lack of space)" }
        if let json = job.result, json.count <= shownPayloadMax { return line(ofJSON: json) }
        return (job.result ?? job.resultBytes).map {
            "(\(Units.count(UInt64($0.count), "byte")), which `wiber job wait` prints)"
        }
    }

    /// The headers and the payload, which is in Base64 if it is not UTF-8.
    ///
    /// With `cuts`, only the start of a long payload is shown. A `task` replaces the payload.
    static func contents(
        of message: StoredMessage,
        task: FrameworkTask? = nil,
        cuts: Bool
    ) -> String {
        var message = message
        // The status has the error in its original lines, and only the server reads the others.
        let hidden: [Header] = [.deadDetail, .deadReceipt, .deadDestination, .movedFrom]
        for header in hidden + Header.internalToQueues {
            message.headers?[header.description] = nil
        }
        let headers = message.headerLines.map { "  " + Terminal.safe($0) }
        var lines = headers.isEmpty ? [] : ["Headers"] + headers + [""]

        let payload = message.payload
        let isText = message.data != nil
        var end = cuts ? min(payload.count, shownPayloadMax) : payload.count
        while isText, end < payload.count, UTF8.isContinuation(payload[end]) { end -= 1 }
        let size = Units.count(UInt64(payload.count), "byte")
        if let task {
            lines += DetailSection.lines("\(task.framework.capitalized) task", rows(of: task))
            lines += ["", "For the payload (\(size)), use --raw."]
            return lines.joined(separator: "\n")
        }
        lines.append("Payload (\(size)\(isText ? "" : ", in Base64"))")
        if !isText {
            lines.append("  " + Data(payload[..<end]).base64EncodedString())
        } else if end > 0 {
            lines += payload[..<end].split(separator: 0x0a, omittingEmptySubsequences: false)
                .map { "  " + Terminal.safe(String(decoding: $0, as: UTF8.self)) }
        }
        if end < payload.count {
            lines += ["", "The payload is cut after 4 KiB. For all of it, use --raw."]
        }
        return lines.joined(separator: "\n")
    }

    /// A blocked job has no attempt, no due time and no error.
    private static func table(ofBlocked jobs: [JobStatus]) -> Table {
        let rows: [[String]] = jobs.map { job in
            let cells: [String?] = [
                given(job.id), given(job.key), given(job.workflow),
                job.step == 0 ? nil : "\(job.step)", given(job.blockedBy),
            ]
            return cells.map { $0 ?? "-" }
        }
        return Table(
            columns: [.label, .text, .text, .number, .summary],
            rows: [["ID", "KEY", "WORKFLOW", "STEP", "BLOCKED BY"]] + rows
        )
    }

    private static func rows(of task: FrameworkTask) -> [DetailSection.Row] {
        [
            ("Name", given(task.name)),
            ("Arguments", given(task.arguments)),
            ("Keywords", given(task.keywords)),
            ("Task ID", given(task.id)),
        ]
    }

    static func table(of jobs: [JobStatus]) -> Table {
        if jobs.allSatisfy({ $0.state == .blocked }) { return table(ofBlocked: jobs) }
        let hasTasks = jobs.contains { $0.task != nil }
        // The tasks need the width of an empty column.
        let showsErrors =
            !hasTasks || jobs.contains { error(of: $0) != nil || !$0.sourceError.isEmpty }
        let hasSources = jobs.contains { !$0.source.isEmpty }
        let rows = jobs.map { job -> [String] in
            let state = given(job.movingTo).map { "moving to \($0)" } ?? job.state.rawValue
            var cells: [String?] = [
                given(job.id), given(job.key), state, attempts(of: job),
                job.next.map(relative),
            ]
            if hasSources { cells.append(given(job.source)) }
            if hasTasks {
                let arguments = [job.task?.arguments, job.task?.keywords].compactMap {
                    $0.flatMap(given)
                }
                cells += [given(job.task?.name ?? ""), given(arguments.joined(separator: " "))]
            }
            if showsErrors { cells.append(error(of: job) ?? given(job.sourceError)) }
            return cells.map { $0 ?? "-" }
        }
        var columns: [(title: String, kind: Table.Column)] = [
            ("ID", .label), ("KEY", hasTasks ? .label : .text), ("STATE", .label),
            ("ATTEMPTS", .number),
            ("NEXT", .label),
        ]
        if hasSources { columns.append(("SOURCE", .text)) }
        if hasTasks { columns += [("TASK", .label), ("ARGUMENTS", .summary)] }
        if showsErrors { columns.append(("LAST ERROR", .summary)) }
        return Table(
            columns: columns.map(\.kind),
            rows: [columns.map(\.title)] + rows
        )
    }
}
