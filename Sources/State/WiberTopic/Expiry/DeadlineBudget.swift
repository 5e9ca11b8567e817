/// The memory for tracking message TTLs, shared by all topics of a shard.
///
/// When the budget is used up, leaders refuse messages with a TTL. Followers may exceed it, because
/// they must track everything in the log.
public final class DeadlineBudget {
    /// The default limit in bytes, which is enough for five million messages.
    public static let limitDefault = 256 << 20

    /// The limit, in bytes.
    public let limit: Int
    /// The bytes that all topics use together.
    public private(set) var used = 0

    /// Creates an unused budget of `limit` bytes.
    public init(limit: Int = DeadlineBudget.limitDefault) { self.limit = limit }

    /// Whether one more message fits the budget.
    var hasSpace: Bool { used + Deadlines.entrySize <= limit }

    func change(from before: Int, to after: Int) { used += after - before }
}
