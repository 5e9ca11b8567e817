import ArgumentParser
import WiberBase
import WiberClient
import WiberJetStream
import WiberManagementAPI
import WiberNodeClient
import WiberOperations
import WiberTerminal

/// Follows the move tasks of one queue for a command.
struct MoveWatch {
    private static let pause = Duration.milliseconds(200)
    /// How long a request is repeated while the queue has no leader.
    private static let outageMax = Duration.seconds(30)

    let queue: String
    let server: WiberClient
    let output: OutputFormat

    /// Sends a request that is safe to repeat.
    func send<Reply>(_ call: QueueCall<Reply>) async throws -> Reply {
        try await call.send(with: server, repeatingFor: Self.outageMax)
    }

    /// Returns the task with this ID, or else the newest one.
    func task(_ id: String?) async throws -> MoveTask {
        let tasks = try await send(QueueCall.moves(of: queue)).tasks
        guard let task = tasks.first(where: { $0.id == id ?? $0.id }) else {
            throw ClientError.failed(
                .notFound,
                "Queue \(queue) has no move task\(id.map { " '\($0)'" } ?? ""). List its tasks with"
                    + " `\(shell: "wiber queue task ls \(queue)")`."
            )
        }
        return task
    }

    /// Waits for a task's end, and prints its outcome.
    ///
    /// - Throws: An `ExitCode` unless the task is completed.
    func awaitEnd(of first: MoveTask, within timeout: Duration?) async throws {
        let end = timeout.map { ContinuousClock.now + $0 }
        var current = first
        var shown = ""
        while current.isActive, end.map({ .now < $0 }) ?? true {
            if !current.problem.isEmpty, current.problem != shown {
                shown = current.problem
                Terminal.printError(Terminal.safe("Task \(current.id) is blocked. \(shown)"))
            }
            try await Task.sleep(for: Self.pause)
            current = try await task(first.id)
        }
        let (status, text) = Self.outcome(of: current)
        switch output {
        case .json: printJSON(current)
        case .text where status == 0: Terminal.say(Terminal.safe(text))
        case .text: Terminal.printError(Terminal.safe(text))
        }
        if status != 0 { throw ExitCode(status) }
        if current.problem.isEmpty { await printLeftovers() }
    }

    func printJSON(_ task: MoveTask) {
        Terminal.say(JobText.line(ofJSON: MoveTask.table.encode(task)))
    }

    /// Names the jobs that no task moves, on standard error.
    func printLeftovers() async {
        do {
            let info = try await QueueCall.info(of: queue).send(with: server)
            if let text = MoveText.leftovers(in: info) { Terminal.printError(text) }
        } catch {
            Terminal.printError("Any blocked, delayed or dead jobs stay in queue \(queue).")
        }
    }

    private static func outcome(of task: MoveTask) -> (status: Int32, text: String) {
        let start = "Task \(task.id)"
        let progress = MoveText.progress(of: task)
        let note = task.problem.isEmpty ? "" : " " + task.problem
        return switch task.state {
        case .completed: (0, "\(start) is completed, and has moved \(progress).\(note)")
        case .failed: (2, "\(start) has failed, and has moved \(progress).\(note)")
        case .canceled: (3, "\(start) was canceled, and has moved \(progress).")
        case .running, .canceling:
            (
                4,
                "\(start) has not ended in time, and has moved \(progress)."
                    + MoveText.blockage(task.problem)
            )
        }
    }
}
