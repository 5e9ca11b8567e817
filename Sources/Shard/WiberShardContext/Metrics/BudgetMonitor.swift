package import WiberBase
package import WiberPeerProtocol

/// Decides which budgets count as exhausted, for the log, the metrics and the cluster's status.
///
/// It only reports. Each component enforces its own budget, and resumes as soon as it can.
package final class BudgetMonitor {
    /// How long a budget must have had space before it counts as recovered.
    ///
    /// A budget that hovers at its limit is therefore reported once.
    static let recoveryDelay = Instant.Span.seconds(10)
    /// How long publishes must have waited for `dedup_memory`, because short waits are normal.
    static let dedupDelay = Instant.Span.seconds(1)
    /// The same for `subject_memory`, whose files take longer to write.
    static let indexDelay = Instant.Span.seconds(10)

    /// A period in which a budget has been exhausted again and again.
    private struct Shortage {
        let since: Instant
        var lastSeen: Instant
    }

    /// The budgets that have been reported as exhausted, and have not yet recovered.
    package private(set) var exhausted = BudgetSet()
    private var refused = BudgetSet()
    private var shortages: [Budget: Shortage] = [:]

    /// Records a refusal that the next measurement may not show, because the budget has space again.
    package func noteRefusal(by budget: Budget) { refused.insert(BudgetSet(budget)) }

    /// Takes new measurements, and returns a log line for each budget whose state has changed.
    package func review(_ uses: [BudgetUse], at now: Instant) -> [TraceEvent] {
        defer { refused = [] }
        return uses.compactMap { use in
            use.isExhausted || refused.contains(BudgetSet(use.budget))
                ? beginOrExtendShortage(use, at: now) : endShortage(of: use.budget, at: now)
        }
    }

    private func beginOrExtendShortage(_ use: BudgetUse, at now: Instant) -> TraceEvent? {
        let budget = use.budget
        let since = shortages[budget]?.since ?? now
        shortages[budget] = Shortage(since: since, lastSeen: now)
        guard budget != .dedupMemory || since + Self.dedupDelay <= now,
            budget != .subjectMemory || since + Self.indexDelay <= now,
            exhausted.insert(BudgetSet(budget)).inserted
        else { return nil }
        var metadata = [("budget", budget.name)]
        if let (used, limit) = use.amounts {
            metadata += [("used", "\(used)"), ("limit", "\(limit)")]
        }
        if let file = use.file { metadata.append(("file", file)) }
        metadata += [("effect", budget.effect), ("remedy", budget.remedy)]
        return TraceEvent(level: .warning, message: "budget exhausted", metadata: metadata)
    }

    private func endShortage(of budget: Budget, at now: Instant) -> TraceEvent? {
        guard let shortage = shortages[budget] else { return nil }
        let isReported = exhausted.contains(BudgetSet(budget))
        guard !isReported || shortage.lastSeen + Self.recoveryDelay <= now else { return nil }
        shortages[budget] = nil
        guard exhausted.remove(BudgetSet(budget)) != nil else { return nil }
        let seconds = shortage.lastSeen.since(shortage.since).nanoseconds / 1_000_000_000
        let metadata = [("budget", budget.name), ("exhausted_seconds", "\(seconds)")]
        return TraceEvent(level: .info, message: "budget recovered", metadata: metadata)
    }

    /// The use, the limit and the state of each budget.
    package func metrics(of uses: [BudgetUse]) -> [Metric] {
        func series(_ name: String, _ help: String, _ value: (BudgetUse) -> UInt64?) -> [Metric] {
            uses.compactMap { use in
                guard let value = value(use) else { return nil }
                var metric = Metric.gauge(name, help, value)
                metric.labels = [("budget", use.budget.name)]
                return metric
            }
        }
        let used = series("wiber_budget_used", "Use of the budget, in bytes or as a count.") {
            $0.amounts?.used
        }
        let cached = series("wiber_budget_cached", "Part of the use that is a cache, in bytes.") {
            $0.amounts == nil ? nil : $0.cached
        }
        let limits = series("wiber_budget_limit", "Limit of the budget, in bytes or as a count.") {
            $0.amounts?.limit
        }
        let help = "1 if the budget is exhausted, or was in the last 10 seconds."
        let states = series("wiber_budget_exhausted", help) {
            exhausted.contains(BudgetSet($0.budget)) ? 1 : 0
        }
        return used + cached + limits + states
    }
}
