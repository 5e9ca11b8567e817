package import WiberBase

/// The memory for subject indexes, shared by all topics of a shard.
///
/// With index files, half of it is for rows and half for the files' filters, and it refuses nothing.
///
/// Without them, leaders refuse new subjects when the budget is used up. Followers may exceed it,
/// because they must index everything in the log. Small indexes may exceed it by a quarter.
public final class SubjectBudget {
    /// The memory of one topic's index, in bytes.
    struct Charge: Equatable {
        var total = 0
        /// The part that waits to be written to a file.
        var unwritten = 0
        /// The total if the index is small, and otherwise zero.
        var small = 0
        /// The total if the index is not small and no setting depends on it, and otherwise zero.
        var optional = 0
    }

    /// The sums of all charges, in one value so that a change needs one exclusivity check.
    private struct Totals {
        var shares: SharedBudget
        /// The small indexes, which are also part of `shares`.
        var reserve: SharedBudget
        var usesFiles = false
        var unwritten = 0
        var optional = 0
        /// The lowest `unwritten` since the files were enabled.
        var inherited = 0
        /// The number of topics that have any rows in memory, and that have unwritten ones.
        var topicCounts = (caching: 0, writing: 0)

        mutating func change(from before: Charge, to after: Charge, in account: AccountName) {
            shares.charge(after.total - before.total, to: account)
            reserve.charge(after.small - before.small, to: account)
            unwritten += after.unwritten - before.unwritten
            inherited = usesFiles ? min(inherited, unwritten) : unwritten
            optional += after.optional - before.optional
            topicCounts.caching += after.total.signum() - before.total.signum()
            topicCounts.writing += after.unwritten.signum() - before.unwritten.signum()
        }
    }

    /// The default limit, in bytes.
    public static let limitDefault = 1 << 30

    /// The limit, in bytes.
    public var limit: Int {
        get { totals.shares.limit }
        set {
            totals.shares.limit = newValue
            totals.reserve.limit = newValue / 4
        }
    }
    /// The bytes that all topics use together.
    public var used: Int { totals.shares.used + filterBytes }
    /// Whether indexes may move to files, which needs feature level 3.
    public var usesFiles: Bool {
        get { totals.usesFiles }
        set { totals.usesFiles = newValue }
    }
    /// Whether no file can be written, so that unwritten rows may take the whole budget or 64 MiB.
    ///
    /// A purge by subject, which may be needed to free the disk, waits for a complete index.
    public var isDiskFull = false
    /// The bytes of the files' filters and roots in memory, which their owner keeps up to date.
    public var filterBytes = 0
    /// The part of ``cacheBytes`` that cannot be evicted until it is in files.
    public var unwrittenBytes: Int { totals.unwritten }
    /// The seed for hashing subjects, which keeps clients from forcing collisions.
    public let seed: UInt64

    /// The work in the indexes since ``takeSteps()``.
    var steps = 0
    /// The bytes of the indexes that are neither small nor needed by a setting.
    var optionalBytes: Int { totals.optional }
    private var totals: Totals

    /// Creates an unused budget of `limit` bytes.
    public convenience init(limit: Int = SubjectBudget.limitDefault, seed: UInt64 = 0) {
        self.init(limit: limit, seed: seed, Tenancy())
    }

    /// Creates a budget that accounts share.
    package init(limit: Int, seed: UInt64, _ tenancy: Tenancy) {
        totals = Totals(
            shares: SharedBudget(limit: limit, tenancy),
            reserve: SharedBudget(limit: limit / 4, tenancy)
        )
        self.seed = seed
    }

    /// Returns the work of admissions, purges and sweeps since the last call, in lookups.
    public func takeSteps() -> Int {
        defer { steps = 0 }
        return steps
    }

    func change(from before: Charge, to after: Charge, in account: AccountName) {
        totals.change(from: before, to: after, in: account)
    }

    // MARK: With files

    /// The bytes of all topics' subjects and rows in memory.
    public var cacheBytes: Int { totals.shares.used }
    /// The limit on ``cacheBytes``, beyond which subjects are evicted.
    public var cacheShare: Int { limit / 2 }
    /// The limit on ``filterBytes``.
    public var filterShare: Int { limit / 2 }
    /// The usual limit on ``unwrittenBytes``, beyond which the topics with the most of them wait.
    public var unwrittenShare: Int { limit / 4 }
    /// The present limit, which lets publishes continue while a whole index first moves to files.
    var unwrittenLimit: Int { max(unwrittenShare, totals.inherited + unwrittenShare / 2) }
    /// Whether the topic with the most unwritten rows should write a file.
    public var needsWrite: Bool { usesFiles && unwrittenBytes > unwrittenShare / 2 }
    /// Whether subjects should be evicted.
    public var needsEviction: Bool { usesFiles && cacheBytes > cacheShare }

    /// Whether too many rows are unwritten, and a topic has more than an equal share of them.
    func hasTooManyUnwritten(_ charge: Charge) -> Bool {
        guard unwrittenBytes > unwrittenShare else { return false }
        let share = isDiskFull ? max(limit, 64 << 20, unwrittenLimit) : unwrittenLimit
        return unwrittenBytes > share && charge.unwritten * totals.topicCounts.writing > share
    }

    /// Whether the cache is too large, and a topic has more than an equal share of it.
    func hasTooManyCached(_ charge: Charge) -> Bool {
        needsEviction && charge.total * totals.topicCounts.caching > cacheShare
    }

    // MARK: Without files

    /// Whether the largest optional index should be dropped.
    public var needsDrop: Bool { !usesFiles && used >= limit && optionalBytes > 0 }
    /// The size up to which an index is small, in bytes.
    var smallBytes: Int { limit / 256 }

    /// Whether an index may stay and grow although the budget is used up.
    func spares(_ charge: Charge, in account: AccountName) -> Bool {
        charge.total <= smallBytes && totals.reserve.hasSpace(for: 1, in: account)
    }

    /// Whether an index may get another subject.
    func hasSpace(beside charge: Charge, in account: AccountName) -> Bool {
        usesFiles || totals.shares.hasSpace(for: 1, in: account) || spares(charge, in: account)
    }
}
