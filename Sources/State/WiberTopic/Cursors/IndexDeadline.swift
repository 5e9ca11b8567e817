public import WiberBase
import WiberSubject

/// The deadline of a request by subject, which moves while the request or the index makes progress.
public struct IndexDeadline: Sendable {
    /// The longest that a read may take, which is less than the command line waits.
    public static let readTimeMax = Instant.Span.seconds(40)

    /// The time at which the request fails, unless there is progress before.
    public private(set) var time: Instant
    private let patience: Instant.Span
    private let limit: Instant
    /// The position of the index at the last look, while it is being built.
    private var indexed: Sequence?

    /// Creates a deadline that is `patience` after the last progress, and at most `total` away.
    public init(now: Instant, patience: Instant.Span, total: Instant.Span? = readTimeMax) {
        self.patience = patience
        time = now + patience
        limit = total.map { now + $0 } ?? .distantFuture
    }

    /// Postpones the deadline if the request has moved, or the topic's incomplete index has grown.
    public mutating func update(hasMoved: Bool, in topic: borrowing TopicState, now: Instant) {
        let position = topic.isIndexComplete ? nil : topic.index?.next
        if hasMoved || indexed != nil && position != indexed { time = min(limit, now + patience) }
        indexed = position
    }
}
