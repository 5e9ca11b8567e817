/// The reason why an operator's command has no effect.
public struct CommandRefusal: Error, Equatable, Sendable {
    /// The reason, for programs.
    public let code: ErrorCode
    /// The reason and the remedy, for people.
    public let text: String

    /// Creates a refusal.
    public init(_ code: ErrorCode, _ text: String) {
        self.code = code
        self.text = text
    }

    /// Refuses a command for a topic that does not exist.
    public static func noTopic(_ name: some CustomStringConvertible) -> Self {
        Self(.noTopic, "Topic '\(name)' does not exist.")
    }

    /// Refuses a command whose topic was deleted after its name had been resolved.
    public static let topicDeleted = Self(.noTopic, "The topic no longer exists.")

    /// Refuses a command that no state would allow, if there is a `problem`.
    public static func invalid(_ problem: String?) -> Self? {
        problem.map { Self(.badArguments, $0) }
    }

    /// Refuses a command that the current state does not allow, if there is a `problem`.
    public static func badState(_ problem: String?) -> Self? { problem.map { Self(.badState, $0) } }

    /// Refuses a command whose replicas cannot be placed, if there is a `problem`.
    public static func placement(_ problem: String?) -> Self? {
        problem.map { Self(.placement, $0) }
    }
}
