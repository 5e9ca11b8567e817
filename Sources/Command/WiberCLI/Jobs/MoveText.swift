import WiberBase
import WiberJetStream
import WiberOperations
import WiberTerminal

/// Describes move tasks, and the links between queues.
enum MoveText {
    /// A phrase for a queue with these sources; `nil` if it has none.
    static func role(_ sources: [String]) -> String? {
        guard let first = sources.first else { return nil }
        let rest = sources.count == 2 ? sources[1] : Units.count(sources.count - 1, "other queue")
        return "dead-letter queue of \(first)" + (sources.count > 1 ? " and \(rest)" : "")
    }

    /// Sentences to append if there is a reason why jobs cannot move.
    static func blockage(_ problem: String) -> String {
        problem.isEmpty ? "" : " The moves are blocked. \(problem)"
    }

    static func destination(of task: MoveTask) -> String {
        guard task.destination.isEmpty else { return "queue \(task.destination)" }
        return task.total == 1 ? "its source" : "their sources"
    }

    /// A phrase such as `3 of 10 jobs to their sources`.
    static func progress(of task: MoveTask) -> String {
        "\(Units.count(task.moved)) of \(Units.count(task.total, "job")) to \(destination(of: task))"
    }

    /// A phrase that starts with the task's ID.
    static func summary(of task: MoveTask) -> String {
        Terminal.safe(
            "\(task.id), which is \(task.state.rawValue) and has moved \(progress(of: task))"
        )
    }

    /// A sentence about the jobs that no task moves; `nil` if the queue has none.
    static func leftovers(in queue: QueueInfo) -> String? {
        let states: [(count: UInt64, name: String)] = [
            (queue.jobs.delayed, "delayed"), (queue.stayingDeadCount, "dead"),
            (queue.jobs.blocked, "blocked"),
        ]
        let counts = states.filter { $0.count > 0 }
        guard let first = counts.first else { return nil }
        let jobs = counts.map { Units.count($0.count, "\($0.name) job") }.joined(separator: " and ")
        let text: String = "Queue \(queue.name) also has \(jobs), which a task does not move."
        guard queue.jobs.delayed > 0 || queue.stayingDeadCount > 0 else { return text }
        return text + " To include the \(first.name) ones, run"
            + " `\(shell: "wiber job retry \(queue.name) --state \(first.name)")`, and start"
            + " another task."
    }

    static func table(of tasks: [MoveTask]) -> Table {
        let rows = tasks.map { task -> [String] in
            let cells: [String?] = [
                JobText.given(task.id), task.state.rawValue, JobText.relative(task.started),
                JobText.given(task.destination.text) ?? "(sources)",
                task.rate == 0 ? nil : "\(task.rate)/s", Units.count(task.moved),
                Units.count(task.total), JobText.given(task.problem),
            ]
            return cells.map { $0 ?? "-" }
        }
        let heading = ["ID", "STATE", "STARTED", "TO", "RATE", "MOVED", "TOTAL", "PROBLEM"]
        return Table(
            columns: [.label, .label, .label, .text, .number, .number, .number, .text],
            rows: [heading] + rows
        )
    }
}
