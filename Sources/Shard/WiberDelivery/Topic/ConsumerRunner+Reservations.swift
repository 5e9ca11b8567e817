import WiberBase
import WiberConsumer
import WiberShardContext

/// The running commits that grant a consumer's reservations.
struct ReservationCommits {
    /// One commit, which covers the reservations before its end.
    final class Grant {
        var end: UInt64

        init(end: UInt64) { self.end = end }
    }

    /// The most commits that a consumer waits for, because its topic limits all such waits.
    static let countMax: Int = 8

    var count: Int = 0
    /// The end of the reservations that they cover.
    var end: UInt64 = 0
    /// The commit whose entry is not written yet, and so will have the next reservations too.
    var unwritten: Grant?
}

extension ConsumerRunner {
    /// Commits the reservations so far, and then lets their messages go out.
    ///
    /// Commits overlap, so that a pull waits for one of them, as a publish does.
    func commit(before end: UInt64) {
        guard commits.end < end else { return }
        if let grant = commits.unwritten {
            grant.end = end
            commits.end = end
            return
        }
        guard commits.count < ReservationCommits.countMax else { return }
        let grant: ReservationCommits.Grant = .init(end: end)
        commits.count += 1
        commits.end = end
        if !isVolatile, urgency > .none { commits.unwritten = grant }
        let start: Instant = context.shard.now
        topic.whenCommitted([self]) { [self] isCommitted in
            commits.count -= 1
            if commits.unwritten === grant { commits.unwritten = nil }
            guard !isCancelled else { return }
            guard isCommitted else {
                commits.end = 0
                return context.scheduler.wake(self, by: context.shard.now + .milliseconds(50))
            }
            dispatcher.grantReservations(before: grant.end, after: context.shard.now.since(start))
            context.scheduler.wake(self)
        }
    }
}
