/// The memory for message IDs, shared by all topics of a shard.
///
/// When the budget is used up, leaders refuse publishes with an ID. Followers may exceed it,
/// because they must remember every ID in the log.
///
/// Copies of a ``TopicState`` share this object. The count stays correct only if at most one of the
/// copies is changed afterwards.
public final class DedupBudget {
    /// The default limit, in bytes, of the setting `dedup_memory`.
    public static let limitDefault = 256 << 20

    /// The limit, in bytes.
    public let limit: Int
    /// The bytes that all topics use together.
    public private(set) var used = 0
    /// The seed for hashing digests, which keeps clients from forcing collisions.
    let seed: UInt64

    /// Creates an unused budget of `limit` bytes.
    public init(limit: Int = DedupBudget.limitDefault, seed: UInt64 = 0) {
        self.limit = limit
        self.seed = seed
    }

    /// Whether one more ID fits the budget.
    var hasSpace: Bool { used + DedupTable.entrySize <= limit }

    func charge() { used += DedupTable.entrySize }
    func release() { used -= DedupTable.entrySize }
}
