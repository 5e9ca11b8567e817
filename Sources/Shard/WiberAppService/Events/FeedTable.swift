import WiberBase
import WiberReplica
import WiberShardContext

/// The feeds of the topics that clients of this node follow.
final class FeedTable {
    /// The reads that one account may have for streams that are behind, each of about 256 KiB.
    private static let readsPerAccountMax = 16

    private var feeds: [GroupID: TopicFeed] = [:]
    private var readCounts: [AccountName: Int] = [:]

    func feed(of slot: GroupSlot, _ context: AppContext) -> TopicFeed {
        let feed =
            feeds[context.groups[slot].id].flatMap { $0.isOutdated ? nil : $0 }
            ?? TopicFeed(slot, context)
        feeds[feed.group] = feed
        return feed
    }

    func hasStreams(of group: GroupID) -> Bool { feeds[group]?.hasStreams == true }

    func remove(_ feed: TopicFeed) { if feeds[feed.group] === feed { feeds[feed.group] = nil } }

    /// Counts a read for a stream that is behind, unless the account has too many.
    func beginRead(in account: AccountName) -> Bool {
        guard readCounts[account, default: 0] < Self.readsPerAccountMax else { return false }
        readCounts[account, default: 0] += 1
        return true
    }

    func endRead(in account: AccountName) {
        readCounts[account] = readCounts[account].flatMap { $0 > 1 ? $0 - 1 : nil }
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_app_event_streams",
                "Open streams of Server-Sent Events.",
                feeds.values.reduce(0) { $0 + $1.streamCount }
            )
        ]
    }
}
