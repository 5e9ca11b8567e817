/// A line for the node's log.
public struct TraceEvent: Sendable {
    /// The severity of an event.
    public enum Level: Sendable {
        /// Detail for developers.
        case debug
        /// A normal event.
        case info
        /// An abnormal event that the node can handle.
        case warning
        /// A failure that needs an operator.
        case error
        /// An administrative action or its refusal, for the audit log.
        case audit
    }
    /// The severity.
    public var level: Level
    /// A description that is the same for all events of this kind.
    public var message: StaticString
    /// The details, as keys and values in the order in which they are printed.
    public var metadata: [(String, String)]
    /// Creates an event.
    public init(level: Level, message: StaticString, metadata: [(String, String)]) {
        self.level = level
        self.message = message
        self.metadata = metadata
    }
}
