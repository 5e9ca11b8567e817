import WiberBase
import WiberConsumer
import WiberShardContext

extension ConsumerRunner {
    /// The most commits that a consumer waits for, because its topic limits all such waits.
    private static let commitsMax = 8

    /// Commits the reservations so far, and then lets their messages go out.
    ///
    /// Commits overlap, so that a pull waits for one of them, as a publish does.
    func commit(before end: UInt64) {
        guard commits.end < end, commits.count < Self.commitsMax else { return }
        commits = (commits.count + 1, end)
        let start = context.shard.now
        topic.whenCommitted([self]) { [self] isCommitted in
            commits.count -= 1
            guard !isCancelled else { return }
            guard isCommitted else {
                commits.end = 0
                return context.scheduler.wake(self, by: context.shard.now + .milliseconds(50))
            }
            dispatcher.grantReservations(before: end, after: context.shard.now.since(start))
            context.scheduler.wake(self)
        }
    }
}
