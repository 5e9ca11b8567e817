import WiberBase
import WiberJetStream

/// The order to move the jobs of a dead-letter queue.
package struct NewMoveTask: RequestDocument {
    package static let example = #"{"id":"after-fix-17","destination":"mail","rate":100}"#

    /// The task's ID, which makes a repetition harmless; `nil` for a random one.
    let id: String?
    /// The queue that gets all jobs; `nil` to send each job back to its source.
    let destination: String?
    /// The most jobs that move in a second; `nil` for no limit.
    let rate: UInt64?

    package func validate(hasQuery: Bool) throws(APIFailure) {
        // An ignored destination would send the jobs to their sources.
        guard !hasQuery else {
            let text = "Put the task's settings in the body. Example: \(Self.example)"
            throw APIFailure(.badArguments, text)
        }
        // The leader would take an empty name for all sources, and a rate of 0 for no limit.
        guard destination?.isEmpty != true, (1...MoveRequest.rateMax).contains(rate ?? 1) else {
            throw APIFailure(
                .badArguments,
                "Invalid move task: use the name of a queue as the destination, and a rate from 1"
                    + " to \(MoveRequest.rateMax) jobs a second, or omit them."
            )
        }
    }
}
