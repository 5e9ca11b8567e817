public import WiberBase

/// The facts about a finished job that the lowest byte of its remnant's timestamp has.
///
/// Every copy of the deduplication window keeps that timestamp, so the facts take no space
/// (docs/design/jobs.md#results).
///
///     bit  field
///     0-6  attempts, or 0 if they are unknown or more than 127
///     7    whether the worker has sent a result
public struct JobSummary: Equatable, Sendable {
    /// The number of attempts; `nil` if it is unknown.
    public var attempts: UInt64?
    /// Whether the worker has sent a result, which need not be stored.
    public var hasResult = false

    /// Creates a summary.
    public init(attempts: UInt64? = nil, hasResult: Bool = false) {
        self.attempts = attempts
        self.hasResult = hasResult
    }

    /// Reads the timestamp of a remnant or a result.
    public init(_ time: Timestamp) {
        let count = time.rawValue & 0x7f
        self.init(attempts: count == 0 ? nil : count, hasResult: time.rawValue & 0x80 != 0)
    }

    /// Returns the first timestamp from `earliest` on that has this summary.
    public func timestamp(from earliest: Timestamp) -> Timestamp {
        let count = attempts.flatMap { $0 <= 0x7f ? $0 : nil } ?? 0
        let code = count | (hasResult ? 0x80 : 0)
        return Timestamp(earliest.rawValue &+ ((code &- earliest.rawValue) & 0xff))
    }
}
