import WiberShardContext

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
        session.charge(
            sessions.clientMemory,
            proxyBytes: proxy.reads.inboxBytes(of: session.connection),
            waitingSubscriptions: subscriptions.waiting.count(of: session.connection),
            at: shard.now
        )
    }
}
