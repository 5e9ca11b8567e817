import Foundation
import Logging
import Synchronization
import WiberBase
import WiberClient
import WiberJSON
import WiberJetStream
import WiberTerminal

/// Prints one line for each job to standard output, and all other news to standard error.
///
/// It writes on a queue of its own, because an output that nobody reads must not delay the renewal
/// of a lease. A failed write does not end the process either, whose programs would run on.
final class WorkLog: Sendable {
    private static let backlogMax = 10_000
    /// The limit on the programs' output that waits, in bytes.
    private static let relayedBytesMax = 8 << 20

    private let format: OutputFormat
    private let stop: StopRequest
    private let queue = DispatchQueue(label: "wiber.work.output")
    private let lines = Mutex((waiting: 0, dropped: 0))
    /// Has its own limit, so that the programs cannot crowd out the worker's lines.
    private let relayed = Mutex((waiting: 0, dropped: 0))
    private let isBroken = Atomic(false)
    /// Whether the time for the programs' output has run out at the exit.
    private let isOverdue = Atomic(false)
    /// Before the start, the library would warn of the refused probe for a user's inbox.
    private let hasStarted = Atomic(false)

    /// A failed write to standard output makes the `stop` request.
    init(format: OutputFormat, stop: StopRequest) {
        self.format = format
        self.stop = stop
    }

    /// A logger for the library, which leaves the jobs and the shutdown to the command.
    var logger: Logger { Logger(label: "wiber.work") { _ in Handler(log: self) } }

    /// The first line of an error, which has the status, and its last line that is not indented.
    static func summary(of error: String) -> String {
        let lines = JobErrorText.lines(of: error)
        guard lines.count > 1 else { return error }
        let rest = JobErrorText.summary(of: lines.dropFirst().joined(separator: "\n"))
        return lines[0] + (lines[0].hasSuffix(".") ? " " : ": ") + rest
    }

    func start(worker name: String, sources: [JobSource]) {
        hasStarted.store(true, ordering: .relaxed)
        let names = sources.map { ($0.consumer == nil ? "queue " : "consumer ") + $0.description }
        note("Starting worker \(name) for \(names.joined(separator: ", ")).")
    }

    func note(_ text: String) {
        enqueue { Terminal.printError("wiber: \(Terminal.safe(text))") }
    }

    /// Writes a part of a program's output to standard error, unless too much of it waits.
    func relay(_ bytes: [UInt8], through program: ProgramLog, isLast: Bool = false) {
        // A part also takes memory in the queue.
        let size = bytes.count + 256
        let hasSpace = relayed.withLock { relayed in
            let hasSpace = relayed.waiting < Self.relayedBytesMax || bytes.isEmpty
            if hasSpace { relayed.waiting += size } else { relayed.dropped += bytes.count }
            return hasSpace
        }
        guard hasSpace else { return }
        queue.async { [self] in
            let isSkipped = isOverdue.load(ordering: .relaxed)
            if !isSkipped { Terminal.write(program.text(adding: bytes, isLast: isLast)) }
            let dropped = relayed.withLock { relayed -> Int in
                relayed.waiting -= size
                if isSkipped { relayed.dropped += bytes.count }
                guard !isSkipped || relayed.waiting == 0 else { return 0 }
                defer { relayed.dropped = 0 }
                return relayed.dropped
            }
            guard dropped > 0 else { return }
            let count = Units.count(dropped, "byte")
            Terminal.printError("wiber: Left out \(count) of logs, which come too fast.")
        }
    }

    /// The line names the `source` if the worker has several.
    func print(_ report: JobWorker.Report, from source: JobSource, amongOthers: Bool) {
        let time = Date().formatted(.iso8601)
        let line =
            format == .json
            ? Self.json(report, of: source.consumer, at: time)
            : Self.text(report, after: amongOthers ? "\(time) \(source)" : time)
        enqueue { [self] in
            guard !isBroken.load(ordering: .relaxed),
                (try? FileHandle.standardOutput.write(contentsOf: Data((line + "\n").utf8))) == nil
            else { return }
            isBroken.store(true, ordering: .relaxed)
            Terminal.printError("wiber: Cannot write to standard output. Stopping.")
            stop.make()
        }
    }

    /// Waits until all lines are written, and returns `false` if the output has failed or is not read.
    func finish() async -> Bool {
        let written = StopRequest()
        queue.async { written.make() }
        await written.wait(upTo: .seconds(3))
        // The lines about the last jobs wait behind the programs' output.
        isOverdue.store(true, ordering: .relaxed)
        await written.wait(upTo: .seconds(2))
        return written.isMade && !isBroken.load(ordering: .relaxed)
    }

    private func enqueue(_ write: @escaping @Sendable () -> Void) {
        let hasSpace = lines.withLock { lines in
            let hasSpace = lines.waiting < Self.backlogMax
            if hasSpace { lines.waiting += 1 } else { lines.dropped += 1 }
            return hasSpace
        }
        guard hasSpace else { return }
        queue.async { [self] in
            write()
            let dropped = lines.withLock { lines in
                defer { lines = (lines.waiting - 1, 0) }
                return lines.dropped
            }
            guard dropped > 0 else { return }
            let count = Units.count(dropped, "line")
            Terminal.printError("wiber: Left out \(count), because the output is read too slowly.")
        }
    }

    private static func text(_ report: JobWorker.Report, after start: String) -> String {
        let job = report.job
        let name = [job.key, job.id].compactMap(\.self).joined(separator: " ")
        let attempt = "\(job.attempt)" + (job.attemptsMax.map { " of \($0)" } ?? "")
        let duration = Units.duration(milliseconds: milliseconds(of: report))
        var line = "\(start) \(name): \(ending(of: report)) after \(duration), attempt \(attempt)."
        if report.isResultDropped { line += " Its result could not be stored." }
        if report.outcome == nil { line += " The queue has not confirmed this." }
        if isTooLate(report) { line += " That was too late to count." }
        if let error = report.error { line += " \(summary(of: error))" }
        return Terminal.safe(line)
    }

    private static func json(
        _ report: JobWorker.Report,
        of consumer: String?,
        at time: String
    ) -> String {
        var object = JSONObject()
        object.set("time", time)
        object.set("queue", report.job.queue)
        object.set("consumer", consumer)
        object.set("key", report.job.key)
        object.set("id", report.job.id)
        object.set("attempt", report.job.attempt)
        object.set("ending", ending(of: report).replacing(" ", with: "_"))
        object.set("duration_ms", milliseconds(of: report))
        object.set("confirmed", report.outcome != nil && !isTooLate(report))
        object.set("result_cut", report.isResultDropped ? true : nil)
        object.set("error", report.error)
        return String(decoding: object.bytes, as: UTF8.self)
    }

    private static func ending(of report: JobWorker.Report) -> String {
        switch report.ending {
        case .released: "handed back"
        case .leaseLost: "lease lost"
        case _: report.ending.rawValue
        }
    }

    private static func isTooLate(_ report: JobWorker.Report) -> Bool {
        report.outcome == .stale && [.done, .dead].contains(report.ending)
    }

    private static func milliseconds(of report: JobWorker.Report) -> UInt64 {
        UInt64(max(1, report.duration / .milliseconds(1)))
    }

    private struct Handler: LogHandler {
        let log: WorkLog
        var logLevel = Logger.Level.info
        var metadata = Logger.Metadata()

        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { metadata[key] }
            set { metadata[key] = newValue }
        }

        func log(event: LogEvent) {
            guard log.hasStarted.load(ordering: .relaxed) else { return }
            let facts = metadata.merging(event.metadata ?? [:]) { $1 }
            guard facts["job"] == nil, facts["running"] == nil else { return }
            let details = facts.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }
            log.note((["\(event.message)"] + details).joined(separator: " "))
        }
    }
}
