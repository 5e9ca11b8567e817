/// The facts that all components need to share a node between accounts
/// (docs/design/accounts.md#limits-and-fairness).
package final class Tenancy {
    /// A limit that has refused a request, whose raw value is its label in the metrics.
    package enum Limit: String {
        case connections, subscriptions, payload, storage, topics, consumers
        /// The account's share of a bounded queue.
        case share
    }

    /// How long an account counts as active after its last operation.
    private static let activeSpan = Instant.Span.seconds(1)
    /// An account may use this many times as much of a budget as remains free.
    private static let usePerFree = 3

    /// Whether there are accounts besides the global one and the system account.
    package var hasTenants: Bool { flags.hasTenants }
    /// Whether there are tenants, or the global account has limits.
    package var isEnabled: Bool { flags.hasTenants || flags.hasGlobalLimits }
    /// Private, so that a read needs no exclusivity check.
    private var flags = (hasTenants: false, hasGlobalLimits: false)
    private var latest = (account: AccountName.global, until: Instant.zero)
    private var contendedUntil = Instant.zero
    /// The numbers of refused requests, for the metrics.
    package private(set) var refusals: [AccountName: [Limit: UInt64]] = [:]

    package init() {}

    /// Follows a change of the accounts.
    package func reload(hasTenants: Bool, hasGlobalLimits: Bool) {
        flags = (hasTenants, hasGlobalLimits)
    }

    /// Records that the node does work for an account.
    package func noteWork(for account: AccountName, at now: Instant) {
        guard hasTenants else { return }
        if now < latest.until, account != latest.account { contendedUntil = now + Self.activeSpan }
        latest = (account, now + Self.activeSpan)
    }

    /// Whether the node has recently worked for several accounts, so that turns must be short.
    package func isContended(at now: Instant) -> Bool { hasTenants && now < contendedUntil }

    /// Whether an account may have `own` of a budget, if `free` of it then remains.
    ///
    /// One account thus stops at three quarters, and any number of accounts leave something for
    /// the next one.
    package func isFair(own: Int, free: Int) -> Bool {
        !hasTenants || own / Self.usePerFree <= free
    }

    /// Whether an account gets one more of `limit` places, of which it has `own` and all have `used`.
    package func admitsPlace(
        own: @autoclosure () -> Int,
        used: Int,
        limit: Int,
        in account: AccountName
    ) -> Bool {
        // No share is reached before half of the places are taken, which saves the count.
        guard hasTenants, used >= limit / 2 else { return used < limit }
        if used < limit, isFair(own: own() + 1, free: limit - used - 1) { return true }
        noteRefusal(by: .share, in: account)
        return false
    }

    /// Counts a refusal for the metrics.
    package func noteRefusal(by limit: Limit, in account: AccountName) {
        refusals[account, default: [:]][limit, default: 0] += 1
    }
}
