import WiberBase

/// Checks the bookkeeping that the consumers of a node share, in tests and in the simulator.
///
/// See docs/design/consumers.md#delivery-bookkeeping.
struct DeliveryCheck {
    /// The entries that any check counts for, because a node has many turns without deliveries.
    private static let baseSize = 512

    private var pacer = CheckPacer()
    /// The number of entries at the last check, because counting them takes linear time too.
    private var size = 0

    /// Counts a turn, and runs the checks if they are due.
    mutating func endTurn(
        _ context: DeliveryContext,
        _ slots: some Collection<TopicConsumers?>
    ) {
        guard pacer.isDue(size: Self.baseSize + size) else { return }
        let topics = slots.compactMap(\.self)
        context.scheduler.checkConsistency()
        context.cache.checkConsistency()
        context.rangeIndexes.checkConsistency()
        for topic in topics { topic.checkConsistency() }
        let consumers = topics.flatMap(\.all)
        context.backlogs.checkConsistency(with: consumers)
        context.pushTargets.checkConsistency(with: consumers)
        checkMemory(context.memory, topics)
        size = topics.reduce(slots.count) { $0 + 8 + $1.checkSize }
        size += context.scheduler.checkSize + context.cache.checkSize
        size += context.rangeIndexes.checkSize
    }

    private func checkMemory(_ budget: SharedBudget, _ topics: [TopicConsumers]) {
        var uses: [AccountName: Int] = [:]
        for topic in topics { uses[topic.account, default: 0] += topic.memory.used }
        checkCount("consumer_memory", kept: budget.used, found: uses.values.reduce(0, +))
        for (account, bytes) in uses {
            checkCount("consumer_memory of an account", kept: budget.use(of: account), found: bytes)
        }
    }
}
