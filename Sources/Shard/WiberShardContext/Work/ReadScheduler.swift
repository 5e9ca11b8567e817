import WiberBase

/// Shares the host's read threads among topics and accounts (docs/design/reads.md#read-threads).
///
/// Reads overlap, because a cloud disk is slow for one read and fast for many. No topic and no
/// account gets all threads, so another one's read usually starts at once. Waiting reads take turns
/// by account, and then by topic.
public final class ReadScheduler {
    /// The number of reads that the host must be able to run at the same time.
    public static let threadCount = 16
    private static let topicThreadsMax = 12
    private static let accountThreadsMax = 14

    private final class Topic {
        let group: GroupID
        let account: AccountName
        var waiting = RingBuffer<(token: UInt64, effect: ShardEffect)>()
        var runningCount = 0
        /// Whether the topic is in `order`.
        var isListed = false

        init(_ group: GroupID, _ account: AccountName) {
            self.group = group
            self.account = account
        }
    }

    /// The topics with a waiting or a running read.
    private var topics: [GroupID: Topic] = [:]
    /// The topics whose next read only waits for a thread.
    private let order = FairQueue<Topic>()
    /// The topic of each running read, by its token.
    private var running: [UInt64: Topic] = [:]
    private var runningCounts: [AccountName: Int] = [:]

    func add(_ effect: ShardEffect, token: UInt64, of group: GroupID, in account: AccountName) {
        let topic = topics[group] ?? Topic(group, account)
        topics[group] = topic
        topic.waiting.append((token, effect))
        list(topic)
    }

    /// Frees the thread of a read, and ignores the tokens of other jobs.
    func didEnd(_ token: UInt64) {
        guard let topic = running.removeValue(forKey: token) else { return }
        let count = runningCounts[topic.account, default: 1] - 1
        runningCounts[topic.account] = count > 0 ? count : nil
        topic.runningCount -= 1
        if topic.runningCount == 0, topic.waiting.isEmpty { topics[topic.group] = nil }
        list(topic)
    }

    /// Returns the next read that may start, which then counts as running.
    func next() -> ShardEffect? {
        guard running.count < Self.threadCount else { return nil }
        let topic = order.popFirst { runningCounts[$0.account] ?? 0 < Self.accountThreadsMax }
        guard let topic, let read = topic.waiting.popFirst() else { return nil }
        running[read.token] = topic
        runningCounts[topic.account, default: 0] += 1
        topic.runningCount += 1
        topic.isListed = false
        list(topic)
        return read.effect
    }

    private func list(_ topic: Topic) {
        guard !topic.isListed, !topic.waiting.isEmpty, topic.runningCount < Self.topicThreadsMax
        else { return }
        topic.isListed = true
        order.append(topic, for: topic.account)
    }
}
