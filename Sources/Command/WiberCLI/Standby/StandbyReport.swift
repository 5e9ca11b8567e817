import Foundation
import WiberBase
import WiberJetStream
import WiberTerminal

/// The output of `wiber standby status`.
struct StandbyReport {
    private let all: [StandbyState]

    init(_ all: [StandbyState]) { self.all = all }

    func print(as format: OutputFormat) {
        guard format == .text else { return Terminal.printJSON(["accounts": all.map(\.fields)]) }
        let rows = all.map { state -> [String] in
            let progress = state.status.map {
                [
                    $0.remote.text, Units.count($0.topicCount),
                    $0.lag.map(Self.seconds) ?? "everything",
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
    }

    /// Rounds up, because the figure is a promise.
    static func seconds(_ nanoseconds: UInt64) -> String {
        String(format: "%.1f s", (Double(nanoseconds) / 1e8).rounded(.up) / 10)
    }
}
