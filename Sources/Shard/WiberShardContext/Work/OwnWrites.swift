import WiberAuth
package import WiberBase

/// Limits the bytes that this node, as a leader, writes for an account without a publish.
///
/// A schedule writes without any client, and a short request can rewrite a large job. The account's
/// `max_bytes_per_second` applies to such writes too, separately from its publishes
/// (docs/design/jobs.md#limits-on-moves).
package final class OwnWrites {
    /// The reason for a write, each of which has the whole rate, so that no client stops a schedule.
    package enum Cause {
        case timer, request
    }

    private struct Key: Hashable {
        let account: AccountName
        let cause: Cause
    }

    /// The time whose bytes an account may write at once.
    private static let burst = Instant.Span.seconds(2)

    private unowned let shard: ShardContext
    private var buckets: [Key: TokenBucket] = [:]

    init(_ shard: ShardContext) { self.shard = shard }

    /// Counts bytes that this node has appended.
    package func note(_ bytes: Int, by cause: Cause, for account: AccountName) {
        guard var bucket = bucket(cause, account) else { return }
        bucket.take(bytes, at: shard.now)
        buckets[Key(account: account, cause: cause)] = bucket
    }

    /// Returns whether an account's next write must wait.
    package func isOverRate(_ cause: Cause, in account: AccountName) -> Bool {
        bucket(cause, account).map { $0.readyAt > shard.now + Self.burst } ?? false
    }

    /// The bucket for the account's present rate; `nil` if it has no limit.
    private func bucket(_ cause: Cause, _ account: AccountName) -> TokenBucket? {
        guard let rate = shard.accounts[account]?.limits.bytesPerSecond else { return nil }
        let new = TokenBucket(perSecond: rate)
        let old = buckets[Key(account: account, cause: cause)]
        return old?.rate == new.rate ? old : new
    }
}
