/// A limit on bytes or items, of which no account can take everything
/// (docs/design/accounts.md#limits-and-fairness).
///
/// Without tenants, it is a plain counter with a limit.
package struct SharedBudget {
    /// The most that all accounts together may use.
    package var limit: Int
    /// The use of all accounts together.
    package private(set) var used = 0
    private let tenancy: Tenancy
    private var globalUse = 0
    private var otherUses: [AccountName: Int] = [:]

    package init(limit: Int, _ tenancy: Tenancy) {
        self.limit = limit
        self.tenancy = tenancy
    }

    /// Whether `amount` more fits both the limit and the account's share.
    package func hasSpace(for amount: Int, in account: AccountName) -> Bool {
        guard used + amount <= limit else { return false }
        guard tenancy.hasTenants else { return true }
        return tenancy.isFair(own: use(of: account) + amount, free: limit - used - amount)
    }

    /// The amount that an account uses.
    package func use(of account: AccountName) -> Int {
        account.isGlobal ? globalUse : otherUses[account] ?? 0
    }

    /// Like ``hasSpace(for:in:)``, for a request that is refused otherwise, which the metrics count.
    package func admits(_ amount: Int, in account: AccountName) -> Bool {
        if amount <= 0 || hasSpace(for: amount, in: account) { return true }
        if tenancy.hasTenants { tenancy.noteRefusal(by: .share, in: account) }
        return false
    }

    /// Adds to an account's use without a check, or releases some if `amount` is negative.
    package mutating func charge(_ amount: Int, to account: AccountName) {
        guard amount != 0 else { return }
        used += amount
        if account.isGlobal {
            globalUse += amount
        } else {
            let own = (otherUses[account] ?? 0) + amount
            otherUses[account] = own == 0 ? nil : own
        }
    }
}
