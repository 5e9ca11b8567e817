/// The memory for subject indexes, shared by all topics of a shard.
///
/// When the budget is used up, leaders refuse new subjects. Followers may exceed it, because they
/// must index everything in the log.
public final class SubjectBudget {
    /// The default limit, in bytes.
    public static let limitDefault = 1 << 30

    /// The limit, in bytes.
    public let limit: Int
    /// The bytes that all topics use together.
    public private(set) var used = 0
    /// The seed for hashing subjects, which keeps clients from forcing collisions.
    public let seed: UInt64

    /// The work in the indexes since ``takeSteps()``.
    var steps = 0

    /// Creates an unused budget of `limit` bytes.
    public init(limit: Int = SubjectBudget.limitDefault, seed: UInt64 = 0) {
        self.limit = limit
        self.seed = seed
    }

    /// Returns the work of admissions, purges and sweeps since the last call, in lookups.
    public func takeSteps() -> Int {
        defer { steps = 0 }
        return steps
    }

    func change(from before: Int, to after: Int) { used += after - before }
}
