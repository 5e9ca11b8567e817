package import WiberBase

/// The memory for subject indexes, shared by all topics of a shard.
///
/// When the budget is used up, leaders refuse new subjects. Followers may exceed it, because they
/// must index everything in the log.
public final class SubjectBudget {
    /// The default limit, in bytes.
    public static let limitDefault = 1 << 30

    /// The limit, in bytes.
    public var limit: Int { shares.limit }
    /// The bytes that all topics use together.
    public var used: Int { shares.used }
    /// The seed for hashing subjects, which keeps clients from forcing collisions.
    public let seed: UInt64

    /// The work in the indexes since ``takeSteps()``.
    var steps = 0
    private var shares: SharedBudget

    /// Creates an unused budget of `limit` bytes.
    public convenience init(limit: Int = SubjectBudget.limitDefault, seed: UInt64 = 0) {
        self.init(limit: limit, seed: seed, Tenancy())
    }

    /// Creates a budget that accounts share.
    package init(limit: Int, seed: UInt64, _ tenancy: Tenancy) {
        shares = SharedBudget(limit: limit, tenancy)
        self.seed = seed
    }

    /// Returns the work of admissions, purges and sweeps since the last call, in lookups.
    public func takeSteps() -> Int {
        defer { steps = 0 }
        return steps
    }

    /// Whether an account's topics may get another subject.
    func hasSpace(in account: AccountName) -> Bool { shares.hasSpace(for: 1, in: account) }

    func change(from before: Int, to after: Int, in account: AccountName) {
        shares.charge(after - before, to: account)
    }
}
