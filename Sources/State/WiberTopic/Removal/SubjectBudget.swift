package import WiberBase

/// The memory for subject indexes, shared by all topics of a shard.
///
/// Half of it is for rows, and half for the filters of the index files. It refuses nothing, because
/// the rows that do not fit move to files (docs/design/subject-index.md#the-cache).
public final class SubjectBudget {
    /// The memory of one topic's index, in bytes.
    struct Charge: Equatable {
        var total = 0
        /// The part that waits to be written to a file.
        var unwritten = 0
        /// The total if the index is small, and otherwise zero.
        var small = 0
    }

    /// The sums of all charges, in one value so that a change needs one exclusivity check.
    private struct Totals {
        var total = 0
        /// The small indexes, which are also part of `total`.
        var reserve: SharedBudget
        var unwritten = 0
        /// The number of topics that have any rows in memory, and that have unwritten ones.
        var topicCounts = (caching: 0, writing: 0)

        mutating func change(from before: Charge, to after: Charge, in account: AccountName) {
            total += after.total - before.total
            reserve.charge(after.small - before.small, to: account)
            unwritten += after.unwritten - before.unwritten
            topicCounts.caching += after.total.signum() - before.total.signum()
            topicCounts.writing += after.unwritten.signum() - before.unwritten.signum()
        }
    }

    /// The default limit, in bytes.
    public static let limitDefault = 384 << 20

    /// The limit, in bytes.
    public var limit: Int { didSet { totals.reserve.limit = limit / 4 } }
    /// The bytes that all topics use together.
    public var used: Int { cacheBytes + filterBytes }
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
    private var totals: Totals

    /// Creates an unused budget of `limit` bytes.
    public convenience init(limit: Int = SubjectBudget.limitDefault, seed: UInt64 = 0) {
        self.init(limit: limit, seed: seed, Tenancy())
    }

    /// Creates a budget that accounts share.
    package init(limit: Int, seed: UInt64, _ tenancy: Tenancy) {
        totals = Totals(reserve: SharedBudget(limit: limit / 4, tenancy))
        self.limit = limit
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

    // MARK: Shares

    /// The bytes of all topics' subjects and rows in memory.
    public var cacheBytes: Int { totals.total }
    /// The limit on ``cacheBytes``, beyond which subjects are evicted.
    public var cacheShare: Int { limit / 2 }
    /// The limit on ``filterBytes``.
    public var filterShare: Int { limit / 2 }
    /// The usual limit on ``unwrittenBytes``, beyond which the topics with the most of them wait.
    public var unwrittenShare: Int { limit / 4 }
    /// The limit on ``unwrittenBytes`` for rows that are read from the log.
    ///
    /// Each file costs several syncs, so with a small budget, the size of the files limits the rows
    /// per second. An index that is behind gains on the publishers only if its files are larger.
    public var loadingShare: Int { max(unwrittenShare, min(limit, 16 << 20)) }
    /// Whether the topic with the most unwritten rows should write a file.
    public var needsWrite: Bool { unwrittenBytes > unwrittenShare / 2 }
    /// Whether subjects should be evicted.
    public var needsEviction: Bool { cacheBytes > cacheShare }

    /// Whether over `usual` bytes are unwritten, and a topic has more than an equal share of them.
    func hasTooManyUnwritten(_ charge: Charge, over usual: Int) -> Bool {
        guard unwrittenBytes > usual else { return false }
        let share = isDiskFull ? max(limit, 64 << 20) : usual
        return unwrittenBytes > share && charge.unwritten * totals.topicCounts.writing > share
    }

    /// Whether the cache is too large, and a topic has more than an equal share of it.
    func hasTooManyCached(_ charge: Charge) -> Bool {
        needsEviction && charge.total * totals.topicCounts.caching > cacheShare
    }

    // MARK: Temporary indexes

    /// The size up to which an index is small, in bytes.
    var smallBytes: Int { limit / 256 }

    /// Whether a temporary index, which has no files, may stay although the budget is used up.
    func spares(_ charge: Charge, in account: AccountName) -> Bool {
        charge.total <= smallBytes && totals.reserve.hasSpace(for: 1, in: account)
    }
}
