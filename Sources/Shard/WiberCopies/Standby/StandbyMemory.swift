import WiberBase
import WiberShardContext

/// Counts what the standbys on this node hold of their primaries' responses, for each account.
final class StandbyMemory {
    /// Bytes that count for an account until the last reference to this object is gone.
    final class Lease {
        private let memory: StandbyMemory
        private let account: AccountName
        private var bytes = 0

        fileprivate init(_ memory: StandbyMemory, _ account: AccountName) {
            self.memory = memory
            self.account = account
        }

        deinit { memory.budget.charge(-bytes, to: account) }

        /// Whether half of the memory is in use that any account may have, or that all share.
        var isScarce: Bool {
            memory.budget.use(of: account) > accountBytesMin / 2
                || memory.budget.used > bytesMax / 2
        }

        /// Gives the bytes back before the last reference is gone.
        func release() { add(-bytes) }

        /// Adds memory that is already in use, such as the decoded form of a response.
        func add(_ more: Int) {
            bytes += more
            memory.budget.charge(more, to: account)
        }
    }

    /// The limit for all accounts together, in bytes.
    private static let bytesMax = 512 << 20
    /// The limit for an account whose limit on storage is lower, in bytes.
    private static let accountBytesMin: UInt64 = 32 << 20

    private let shard: ShardContext
    private var budget: SharedBudget

    init(_ shard: ShardContext) {
        self.shard = shard
        budget = SharedBudget(limit: Self.bytesMax, shard.tenancy)
    }

    /// Reserves memory, unless the account's share is used up or it holds more than it may store.
    ///
    /// The last response may exceed `storageLimit`, so that a large message gets through.
    func lease(_ bytes: Int, for account: AccountName, storageLimit: UInt64?) -> Lease? {
        guard budget.use(of: account) < max(storageLimit ?? .max, Self.accountBytesMin),
            budget.admits(bytes, in: account)
        else { return nil }
        let lease = Lease(self, account)
        lease.add(bytes)
        return lease
    }

    var metric: Metric {
        .gauge(
            "wiber_standby_memory_bytes",
            "Bytes of their primaries' responses that the standbys on this node hold.",
            budget.used
        )
    }
}
