/// The order to move the jobs of a dead-letter queue.
package struct NewMoveTask: RequestDocument {
    package static let example = #"{"id":"after-fix-17","destination":"mail","rate":100}"#

    /// The task's ID, which makes a repetition harmless; `nil` for a random one.
    package let id: String?
    /// The queue that gets all jobs; `nil` to send each job back to its source.
    package let destination: String?
    /// The most jobs that move in a second; `nil` for no limit.
    package let rate: UInt64?
}

/// A move task and its progress.
package struct MoveTaskDocument: Document {
    enum State: String, NamedCases { case running, canceling, completed, canceled, failed }

    let id: String
    let state: State
    /// `nil` if each job goes back to its source.
    let destination: String?
    let rate: UInt64?
    let started: String
    /// The number of jobs at the start, and the number that have moved or are on their way.
    let total, moved: UInt64
    /// The reason why the task has failed, or why an active one is blocked.
    let problem: String?
}

/// The last ten move tasks of a queue, newest first.
package struct MoveTaskList: Document {
    let tasks: [MoveTaskDocument]
}
