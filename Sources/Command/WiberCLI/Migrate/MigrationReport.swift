import Foundation
import WiberTerminal

/// Prints the steps of a migration, as text or as one JSON object on each line.
struct MigrationReport {
    let format: OutputFormat

    func show(_ items: [Migration.Item]) {
        guard format == .text else {
            for item in items {
                let plan = item.plan
                Terminal.printJSON([
                    "event": "plan", "stream": plan.name, "kind": plan.kind,
                    "stage": item.stage.rawValue, "messages": plan.messages, "bytes": plan.bytes,
                    "consumers": plan.consumers.map(\.name), "notes": plan.notes,
                    "obstacles": plan.obstacles,
                ])
            }
            return
        }
        let rows = items.map { item in
            [
                item.plan.name, item.plan.kind, Units.count(item.plan.messages),
                Units.bytes(item.plan.bytes), Units.count(item.plan.consumers.count),
                item.plan.obstacles.isEmpty ? item.stage.rawValue : "BLOCKED",
            ]
        }
        Table(
            columns: [.text, .label, .number, .number, .number, .label],
            rows: [["NAME", "KIND", "MESSAGES", "SIZE", "CONSUMERS", "STAGE"]] + rows
        ).print()
        for plan in items.map(\.plan) {
            for note in plan.notes { say(plan, note) }
            for obstacle in plan.obstacles { say(plan, "Cannot move. \(obstacle)") }
        }
    }

    func didVerify(_ plan: StreamPlan, _ result: StreamComparison) {
        let checksum = result.checksum.map { String(format: "%08x", $0) }
        guard format == .text else {
            var fields: [String: Any] = [
                "event": "verified", "stream": plan.name, "messages": result.verified,
                "removed": result.removed, "retimed": result.retimed,
            ]
            fields["checksum"] = checksum
            return Terminal.printJSON(fields)
        }
        var text = Units.count(result.verified, "message")
        text = checksum.map { "Verified \(text), checksum \($0)." } ?? "Counted \(text)."
        if result.removed > 0 {
            text += " Removed \(Units.count(result.removed)) that the origin no longer has."
        }
        if result.retimed > 0 {
            text += " Raised \(Units.count(result.retimed, "timestamp")) that were out of order."
        }
        say(plan, text)
    }

    func didMove(_ plan: StreamPlan, raisedLimit: UInt64?) {
        guard format == .text else {
            var fields: [String: Any] = ["event": "moved", "stream": plan.name]
            fields["max_bytes"] = raisedLimit
            return Terminal.printJSON(fields)
        }
        say(plan, "Moved with \(Units.count(plan.consumers.count, "consumer")).")
        if let raisedLimit {
            say(plan, "Raised max_bytes to \(raisedLimit), to keep all messages.")
        }
        for consumer in plan.consumers where consumer.unacknowledged > 0 {
            let open = Units.count(consumer.unacknowledged, "unacknowledged message")
            say(plan, "Consumer \(consumer.name) had \(open), and continues at the oldest.")
        }
    }

    /// Prints the next step, which only a person needs.
    func conclude(_ text: String) { if format == .text { Terminal.say(text) } }

    private func say(_ plan: StreamPlan, _ text: String) {
        Terminal.say(Terminal.safe("\(plan.name): \(text)"))
    }
}
