import WiberBase

/// The checks that only tests and the simulator run
/// (docs/design/consumers.md#consumer-bookkeeping).
extension Dispatcher {
    /// Ends the process if the consumer is inconsistent after a run.
    ///
    /// A large consumer is checked only in some calls, so the average cost is constant.
    public mutating func checkConsistency() {
        let words = backlog?.candidates.wordCount(from: .zero) ?? 0
        let size = progress.checkSize + words + pulls.count + (keys?.scheduler.slotCount ?? 0)
        guard checkPacer.isDue(size: size) else { return }
        progress.checkConsistency()
        let unread = progress.firstNotDone(from: progress.cursor)
        invariant(unread == nil, "message \(unread ?? .zero) is taken, but not before the cursor")
        pulls.checkConsistency()
        backlog?.candidates.checkConsistency()
        backlog?.counted.checkConsistency()
        // The scheduler learns of closed messages only in the next run.
        keys?.scheduler.checkConsistency { tracker.hasClosed || progress.isOpen($0) }
    }
}
