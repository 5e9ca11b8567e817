package import WiberBase
package import WiberShardContext

/// The requests of one kind of caller, which share a limit and continue in the same queue of steps.
package final class RequestLane {
    let steps: StepQueue
    /// The time for which a request beyond the limit waits for a place; `nil` if it is refused.
    let queueTime: Instant.Span?
    private var budget: SharedBudget
    private var waiting: RingBuffer<RequestTicket> = RingBuffer()

    /// Creates a lane; one without a `limit` is for callers that are bounded themselves.
    package init(
        _ shard: ShardContext,
        _ steps: StepQueue,
        limit: Int = .max,
        queueTime: Instant.Span? = nil
    ) {
        self.steps = steps
        self.queueTime = queueTime
        budget = SharedBudget(limit: limit, shard.tenancy)
    }

    var hasWaiting: Bool { !waiting.isEmpty }

    func queueLimit(_ name: String) -> QueueLimit {
        QueueLimit(name, budget.used, limit: budget.limit)
    }

    /// Gives a new request a place, unless the lane or the account's share of it is full.
    func admit(in account: AccountName) -> Bool {
        let hasPlace: Bool =
            queueTime == nil
            ? budget.admits(1, in: account) : !hasWaiting && budget.hasSpace(for: 1, in: account)
        if hasPlace { budget.charge(1, to: account) }
        return hasPlace
    }

    func release(in account: AccountName) { budget.charge(-1, to: account) }

    func enqueue(_ ticket: RequestTicket) { waiting.append(ticket) }

    /// Returns the request that has waited longest, if it now has a place.
    func admitWaiting() -> RequestTicket? {
        while waiting.first?.phase == .ended { waiting.popFirst() }
        guard let account = waiting.first?.request.account, budget.hasSpace(for: 1, in: account)
        else { return nil }
        budget.charge(1, to: account)
        return waiting.popFirst()
    }
}
