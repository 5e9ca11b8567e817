package import WiberBase

/// The memory for tracking message TTLs and timers, shared by all topics of a shard
/// (docs/design/resources.md#memory-budgets).
///
/// Most of it is a cache: a large topic forgets its latest expiry times, and reads them from its log
/// again. The other entries are pinned. When they fill the budget, leaders refuse more of
/// them in the topics that have many. Followers may exceed it, because they must follow the log.
public final class DeadlineBudget {
    /// The memory of one topic, in bytes.
    struct Charge {
        /// Expiry times and delays, which the topic can read again.
        var cached = 0
        /// Schedules, and messages that never expire or whose expiry is held back.
        var pinned = 0
    }

    /// The default limit in bytes, which is enough for five million messages.
    public static let limitDefault = 256 << 20

    /// The limit, in bytes.
    public var limit: Int { pinned.limit }
    /// The bytes that all topics use together.
    public var used: Int { pinned.used + cachedBytes }
    /// The part of ``used`` that topics can forget.
    public private(set) var cachedBytes = 0
    private var pinned: SharedBudget

    /// Creates an unused budget of `limit` bytes.
    public convenience init(limit: Int = DeadlineBudget.limitDefault) {
        self.init(limit: limit, Tenancy())
    }

    /// Creates a budget that accounts share.
    package init(limit: Int, _ tenancy: Tenancy) { pinned = SharedBudget(limit: limit, tenancy) }

    /// The use up to which a topic is small, in bytes.
    private var smallBytes: Int { limit / 64 }
    /// The bytes by which small topics may exceed a limit that others have reached.
    private var reserveBytes: Int { limit / 8 }

    /// The number of expiry times that a topic may keep in any case, which is lower only in tests.
    var keptEntries: Int { max(8, min(512, limit / 2_048)) }
    /// The same for the timers of a delay queue.
    var keptTimers: Int { max(8, min(2_048, limit / 512)) }

    /// Whether one more pinned entry fits the budget.
    var hasSpace: Bool { pinned.used + Deadlines.entrySize <= limit }

    /// Whether messages under a retention hold may stay in memory, and leave space for the others.
    var mayHold: Bool { pinned.used < limit / 2 }

    /// Whether a topic may get one more pinned entry.
    func hasSpace(beside charge: Charge, in account: AccountName) -> Bool {
        let reserve = charge.pinned <= smallBytes ? reserveBytes : 0
        return charge.pinned == 0
            || pinned.hasSpace(for: Deadlines.entrySize - reserve, in: account)
    }

    /// Whether a topic must halve its cache, because it has more than remains free.
    func isExcessive(_ charge: Charge) -> Bool {
        let free = max(limit - pinned.used, reserveBytes) - cachedBytes
        return charge.cached - (charge.cached <= smallBytes ? reserveBytes : 0) > free
    }

    func change(from before: Charge, to after: Charge, in account: AccountName) {
        cachedBytes += after.cached - before.cached
        pinned.charge(after.pinned - before.pinned, to: account)
    }
}
