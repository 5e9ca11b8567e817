import WiberFrontend
import WiberShardContext
import WiberTransport

/// Measures the memory of text-protocol clients.
final class SessionMeter {
    private let shard: ShardContext
    private let sessions: SessionTable
    private let subscriptions: TopicSubscriptions
    private let proxy: ReadProxy

    init(
        _ lower: FrontendDependencies,
        _ sessions: SessionTable,
        _ subscriptions: TopicSubscriptions,
        _ proxy: ReadProxy
    ) {
        shard = lower.shard
        self.sessions = sessions
        self.subscriptions = subscriptions
        self.proxy = proxy
    }

    /// Updates a client's account, including its proxied reads and waiting subscriptions.
    func charge(_ session: Session) {
        let (state, waitingCount) = (
            session.text, subscriptions.waiting.count(of: session.connection)
        )
        var usage = ClientUsage()
        usage.input = session.inbox.inputMemoryBytes
        usage.output = session.out.count + proxy.reads.inboxBytes(of: session.connection)
        usage.subscriptions = state.subscriptions.count * 128 + waitingCount * 768
        for index in state.subscriptions.indices {
            usage.subscriptions += state.subscriptions[index].reader?.byteCount ?? 0
        }
        usage.history = state.historyBytes
        usage.publishes = session.channel.replies.memoryBytes
        let isPaused = !session.isReading || session.channel.replies.requestCount > 0
        sessions.clientMemory.charge(session.ledger) {
            $0.update(usage, requestCount: session.requestCount, isPaused: isPaused, at: shard.now)
        }
    }
}
