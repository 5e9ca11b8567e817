import WiberBase
import WiberJetStream
import WiberManagementAPI
import WiberStandby
import WiberTerminal

/// The output of `wiber standby status`.
struct StandbyReport {
    private struct Accounts: Document {
        let accounts: [StandbySummary]
        let code: ErrorCode?
        let error: String?
    }

    private let all: [StandbyState]

    init(_ all: [StandbyState]) { self.all = all }

    func print(as format: OutputFormat, failure: APIFailure? = nil) {
        guard format == .text else {
            let accounts = all.map { StandbySummary($0) }
            return Terminal.printJSON(
                Accounts(accounts: accounts, code: failure?.code, error: failure?.error)
            )
        }
        let rows = all.map { state -> [String] in
            let progress = state.status.map {
                [
                    $0.remote.text, Units.count($0.topicCount),
                    state.lagText ?? "everything",
                ]
            }
            return [state.account.description, "\(state.role.epoch)"]
                + (progress ?? ["-", "-", "-"]) + [state.label]
        }
        Table(
            columns: [.text, .number, .text, .number, .number, .label],
            rows: [["ACCOUNT", "EPOCH", "PRIMARY", "TOPICS", "WOULD LOSE", "STATE"]] + rows
        ).print()
        for state in all {
            for line in state.problems.map({ "\(state.account): \($0)" }) + state.laggards
                + state.savedLines
            {
                Terminal.say(Terminal.safe(line))
            }
        }
        if let failure { Terminal.printError("wiber: \(failure.error)") }
    }

    /// Prints the end of a promotion.
    static func print(_ outcome: Failover.Outcome, as format: OutputFormat) {
        guard format == .text else { return Terminal.printJSON(StandbySummary(outcome)) }
        for line in outcome.lines { Terminal.say(Terminal.safe(line)) }
    }

    static func showProgress(_ line: String) { Terminal.printError(Terminal.safe(line)) }
}
