package import WiberBase

/// The memory for tracking message TTLs, shared by all topics of a shard.
///
/// When the budget is used up, leaders refuse messages with a TTL. Followers may exceed it, because
/// they must track everything in the log.
public final class DeadlineBudget {
    /// The default limit in bytes, which is enough for five million messages.
    public static let limitDefault = 256 << 20

    /// The limit, in bytes.
    public var limit: Int { shares.limit }
    /// The bytes that all topics use together.
    public var used: Int { shares.used }
    private var shares: SharedBudget

    /// Creates an unused budget of `limit` bytes.
    public convenience init(limit: Int = DeadlineBudget.limitDefault) {
        self.init(limit: limit, Tenancy())
    }

    /// Creates a budget that accounts share.
    package init(limit: Int, _ tenancy: Tenancy) { shares = SharedBudget(limit: limit, tenancy) }

    /// Whether one more message fits the budget.
    var hasSpace: Bool { used + Deadlines.entrySize <= limit }

    /// Whether one more message fits both the budget and the share of the topic's account.
    func fits(_ topic: borrowing TopicConfiguration) -> Bool {
        shares.hasSpace(for: Deadlines.entrySize, in: topic.account)
    }

    func change(by bytes: Int, in account: AccountName) { shares.charge(bytes, to: account) }
}
