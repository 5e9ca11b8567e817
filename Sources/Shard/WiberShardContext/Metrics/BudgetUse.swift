package import WiberPeerProtocol

/// A component's measurement of one budget.
package struct BudgetUse {
    let budget: Budget
    /// The use and the limit, in bytes or as a count; `nil` if the budget has no known limit.
    let amounts: (used: UInt64, limit: UInt64)?
    /// The part of the use that is a cache, and so never leads to a refusal.
    let cached: UInt64
    /// Whether work that needs the budget would be refused now.
    let isExhausted: Bool
    /// The file whose write was blocked, for the log.
    package var file: String?

    package init<Amount: BinaryInteger>(
        _ budget: Budget,
        used: Amount,
        cached: Int = 0,
        limit: Amount?,
        isExhausted: Bool
    ) {
        self.budget = budget
        amounts = limit.map { (UInt64(clamping: used), UInt64(clamping: $0)) }
        self.cached = UInt64(clamping: cached)
        self.isExhausted = isExhausted
    }
}
