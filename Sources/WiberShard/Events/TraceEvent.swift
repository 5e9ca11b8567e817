/// Something worth a line in the log.
public struct TraceEvent: Sendable {
    /// How much it matters.
    public enum Level: Sendable {
        /// For developers.
        case debug
        /// Normal, and worth knowing.
        case info
        /// Not normal.
        case warning
        /// Somebody has to act.
        case error
    }
    /// How much it matters.
    public var level: Level
    /// What happened: constant for all events of the kind.
    public var message: StaticString
    /// The facts.
    public var metadata: [(String, String)]
    /// An event.
    public init(level: Level, message: StaticString, metadata: [(String, String)]) {
        self.level = level
        self.message = message
        self.metadata = metadata
    }
}
