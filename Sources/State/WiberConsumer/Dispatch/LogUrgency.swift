/// How soon a consumer's changes must be in the log.
public enum LogUrgency: Comparable, Sendable {
    /// Nothing has changed.
    case none
    /// The changes need no entry of their own, so that an idle topic's log stops growing.
    case whenever
    /// The changes belong into the next periodic entry.
    case soon
    /// The changes belong into an entry at the end of the turn.
    case now
}
