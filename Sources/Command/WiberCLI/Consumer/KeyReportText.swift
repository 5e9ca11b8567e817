import WiberConsumer
import WiberJetStream
import WiberTerminal

/// Prints the backlogs of the keys of a consumer or a queue.
struct KeyReportText {
    enum Owner {
        case consumer(ConsumerNames)
        case queue(String)
    }

    private let report: KeyReport
    private let isPaused: Bool
    private let isQueue: Bool
    private let name: String
    private var kind: String { isQueue ? "queue" : "consumer" }
    private var noun: String { isQueue ? "job" : "message" }

    init(_ report: KeyReport, of owner: Owner, isPaused: Bool) {
        self.report = report
        self.isPaused = isPaused
        switch owner {
        case .consumer(let names):
            isQueue = false
            name = "the \(names)"
        case .queue(let queue):
            isQueue = true
            name = "queue \(queue)"
        }
    }

    func print(as format: OutputFormat) {
        guard format == .text else {
            return Terminal.say(String(decoding: KeyReport.table.encode(report), as: UTF8.self))
        }
        printBacklogs()
        if isQueue {
            Terminal.say("Keys with only delayed or dead jobs are omitted. See `wiber job ls`.")
        }
        printOverrides()
        if isPaused { Terminal.say("The \(kind) is paused.") }
    }

    private func printBacklogs() {
        if report.count > 0 {
            let heading = [
                "KEY", "WAITING", isQueue ? "RUNNING" : "IN FLIGHT", "OLDEST", "HELD BY",
            ]
            Table(
                columns: [.text, .number, .number, .number, .label],
                rows: [heading] + report.largest.map(row)
            ).print()
            let held = [
                (report.heldByInFlight, "--key-in-flight"), (report.heldByRate, "--key-rate"),
            ].filter { $0.0 > 0 }.map { " \($1) holds back \(Units.count($0, "key"))." }
            let count =
                Units.count(report.count, "key") + (report.count == 1 ? " has" : " have")
            let cut =
                report.count > report.largest.count ? " These are the largest backlogs." : ""
            Terminal.say("\(count) \(noun)s to deliver.\(cut)\(held.joined())")
        } else if report.unread == 0 {
            Terminal.say("No \(noun) of \(name) waits for delivery.")
        }
        if let oldest = report.oldest {
            Terminal.say(
                "The oldest waiting \(noun) has sequence \(oldest.oldestSequence) and key \(Self.name(oldest)),"
                    + " and is \(Self.age(oldest)) old."
            )
        }
        if report.includesDeleted {
            Terminal.say("The backlogs still include some \(noun)s that have been deleted.")
        }
        guard report.unread > 0 else { return }
        let reason =
            report.isFull
            ? "the \(kind) has no space for further keys" : "their keys are still being read"
        Terminal.say(
            "This omits \(Units.count(report.unread, "newer \(noun)")), because \(reason)."
        )
    }

    private func printOverrides() {
        guard !report.overrides.isEmpty else { return }
        let rows = report.overrides.map { key -> [String] in
            let limits =
                [key.ownRate, key.ownInFlight].map { $0.isEmpty ? "-" : $0 }
                + ["\(max(1, key.ownWeight))"]
            return [Self.name(key), key.limit == .paused ? "yes" : "no"] + limits
        }
        Terminal.say("")
        Table(
            columns: [.text, .label, .label, .label, .number],
            rows: [["KEY", "PAUSED", "OWN RATE", "OWN IN FLIGHT", "WEIGHT"]] + rows
        ).print()
        guard report.overrideCount > rows.count else { return }
        Terminal.say("Listed \(rows.count) of \(Units.count(report.overrideCount)) such keys.")
    }

    private func row(_ backlog: KeyBacklog) -> [String] {
        let limit =
            switch backlog.limit {
            case .none: "-"
            case .inFlight: "--key-in-flight"
            case .keyRate: "--key-rate"
            case .ackPending: isQueue ? "--max-running" : "--max-ack-pending"
            case .rate: "--rate"
            case .paused: "pause"
            }
        return [
            Self.name(backlog), Units.count(backlog.waiting), Units.count(backlog.inFlight),
            backlog.oldestSequence == 0 ? "-" : Self.age(backlog), limit,
        ]
    }

    private static func name(_ backlog: KeyBacklog) -> String {
        backlog.key.isEmpty ? "(no key)" : Terminal.safe(backlog.key)
    }

    private static func age(_ backlog: KeyBacklog) -> String {
        ActivityText.time(backlog.oldestAgeSeconds * 1_000)
    }
}
