/// The memory for message IDs, shared by all topics of a shard
/// (docs/design/deduplication.md#files-of-ids).
///
/// The newest IDs are in memory. Once they take a quarter of the budget, the oldest of them move to
/// disk. Half of the budget is for the filters of the IDs on disk. The last quarter takes the IDs
/// that arrive during a move, and publishes wait if that is used up too.
///
/// Copies of a ``TopicState`` share this object. The count stays correct only if at most one of the
/// copies is changed afterwards.
public final class DedupBudget {
    /// The default limit, in bytes, of the setting `dedup_memory`.
    public static let limitDefault = 256 << 20
    /// The memory that an ID takes before it moves to disk, in bytes.
    public static let bytesPerID = 64

    /// The limit, in bytes.
    public let limit: Int
    /// The seed for hashing digests, which keeps clients from forcing collisions.
    public let seed: UInt64
    /// The number of IDs in memory.
    public private(set) var recentCount = 0
    /// The size of the filters, in bytes.
    public var filterBytes = 0
    /// The number of topics that have IDs in memory.
    private var topicCount = 0

    /// Creates an unused budget of `limit` bytes.
    public init(limit: Int = DedupBudget.limitDefault, seed: UInt64 = 0) {
        self.limit = limit
        self.seed = seed
    }

    /// The bytes that all topics use together.
    public var used: Int { recentCount * Self.bytesPerID + filterBytes }

    /// The number of IDs in memory above which some must move to disk.
    public var spillCount: Int { max(2, limit / 4 / Self.bytesPerID) }

    /// Whether IDs move to disk as fast as they arrive.
    public var hasSpace: Bool { recentCount < 2 * spillCount }

    /// Whether a topic with `count` IDs in memory may add more.
    ///
    /// A topic that cannot commit cannot move its IDs either. It must not stop the other topics.
    func hasSpace(besides count: Int) -> Bool {
        hasSpace || count <= spillCount / max(1, topicCount)
    }

    /// Records that the number of a topic's IDs in memory has changed.
    func update(from old: Int, to new: Int) {
        recentCount += new - old
        if (new > 0) != (old > 0) { topicCount += new > 0 ? 1 : -1 }
    }
}
