package import WiberBase
import WiberClientProtocols
package import WiberShardContext
import WiberSubject
import WiberTransport

/// A read-only view of the clients and the subscriptions, for the monitoring pages.
package final class RouterInspector {
    /// The activity of one connection.
    package struct Client {
        /// Whether the client uses the router, and not the text protocol.
        package var isRouted = false
        /// Whether the system account was told of the client.
        package var hasConnected = false
        package var name = ""
        package var language = ""
        package var version = ""
        package var since: Instant
        package var lastActivity: Instant
        package var roundTrip: Instant.Span?
        package var pendingBytes = 0
        package var messages = (received: UInt64(0), sent: UInt64(0))
        package var bytes = (received: UInt64(0), sent: UInt64(0))
        package var subscriptionCount = 0
        /// Whether the client is not reading its output, so that the socket's buffer is full.
        package var isSlow = false
        package var closeReason = CloseReason.clientClosed
    }

    /// One subscription of a connection to this node.
    package struct Subscription {
        package let interest: Interest
        /// The client's own ID, and its connection; `nil` for another server.
        package let client: (sid: [UInt8], connection: ConnectionID)?
        package let delivered: UInt64
        /// The number of deliveries after which the subscription ends; 0 means no limit.
        package let max: UInt64

        fileprivate init(_ subscription: NATSSubscription) {
            (interest, delivered, max) = (
                subscription.interest, subscription.delivered, subscription.max
            )
            guard case .client(let owner, let sid) = subscription.target else {
                client = nil
                return
            }
            client = (sid, owner.connection)
        }
    }

    /// The statistics of the match caches.
    package struct Matches {
        package var hits: UInt64 = 0
        package var lookups: UInt64 = 0
        package var cached = 0
        package var widest = 0
        /// The sum of the receivers of all cached subjects.
        package var receivers = 0.0
    }

    private let router: NATSRouter

    init(_ router: NATSRouter) { self.router = router }

    /// The number of subscriptions of clients and other nodes, without those of topics.
    package var subscriberCount: Int { router.hub.subscriberCount }

    /// The numbers of subscriptions that were added and removed since the start.
    package var changes: (inserted: UInt64, removed: UInt64) {
        (router.hub.inserted, router.hub.removed)
    }

    /// The number of distinct subjects and queue groups that another node has announced.
    package func interestCount(ofPeer peer: PeerIndex) -> Int {
        router.hub.interestCount(ofPeer: peer)
    }

    package func client(_ session: Session) -> Client {
        guard let client = router.hub.clients[session.connection] else {
            var facts = Client(since: session.since, lastActivity: session.lastHeard)
            (facts.pendingBytes, facts.messages.received) = (
                session.out.count, session.requestCount
            )
            facts.subscriptionCount =
                router.sessions.adapters[session]?.subscriptionCount(of: session) ?? 0
            facts.isSlow = session.unwritableSince != nil
            return facts
        }
        let options = client.options
        var facts = Client(
            since: client.since,
            lastActivity: max(client.lastHeard, client.lastSent)
        )
        (facts.isRouted, facts.hasConnected) = (true, client.hasConnected)
        (facts.name, facts.language, facts.version) = (
            options.name, options.language, options.version
        )
        (facts.roundTrip, facts.pendingBytes) = (client.ping.roundTrip, client.output.count)
        facts.messages = (client.messagesIn, client.messagesOut)
        facts.bytes = (client.bytesIn, client.bytesOut)
        facts.subscriptionCount = client.subscriptions.count
        (facts.isSlow, facts.closeReason) = (client.unwritableSince != nil, client.closeReason)
        return facts
    }

    /// Some subscriptions of a connection; `nil` unless it uses the router.
    package func subscriptions(of connection: ConnectionID, most: Int) -> [Subscription]? {
        // Take the prefix before sorting, because a client may have millions of subscriptions.
        router.hub.clients[connection]?.subscriptions.values.prefix(most).sorted()
            .compactMap { router.hub[$0].map(Subscription.init) }
    }

    /// Whether a connection has a subscription that `filter` covers.
    package func hasSubscription(_ connection: ConnectionID, within filter: [UInt8]) -> Bool {
        filter.withUnsafeBytes { filter in
            router.hub.clients[connection]?.subscriptions.values.contains { id in
                router.hub[id]?.interest.subject.withUnsafeBytes { Subject.covers(filter, $0) }
                    == true
            } == true
        }
    }

    /// One page of the clients' subscriptions, or of those that match `test`, and their total.
    package func subscriptions(
        in account: AccountName?,
        matching test: [UInt8]?,
        offset: Int,
        limit: Int
    ) -> (page: [Subscription], total: Int) {
        guard let test else {
            let found = router.hub.clientSubscriptions(in: account, offset: offset, limit: limit)
            return (found.page.map(Subscription.init), found.total)
        }
        let ids = spaces(of: account).flatMap { space in
            var table = space.table
            let matches = test.withUnsafeBytes { table.match($0) }
            return matches.plain + matches.queues.flatMap(\.members)
        }
        let all = ids.compactMap { id in router.hub[id].flatMap { $0.isOfClient ? $0 : nil } }
        return (all.dropFirst(offset).prefix(limit).map(Subscription.init), all.count)
    }

    /// Whether an account has any subscription, on any node.
    package func hasSubscriptions(in account: AccountName) -> Bool {
        router.hub.spaces.existing(account)?.table.count ?? 0 > 0
    }

    /// Whether a subject has a subscriber, on any node.
    package func hasSubscriber(_ subject: [UInt8], in account: AccountName) -> Bool {
        let matches = subject.withUnsafeBytes(router.hub.spaces[account].match)
        return !matches.plain.isEmpty || !matches.queues.isEmpty
    }

    /// The statistics of one account's match cache, or the sum of all.
    package func matches(in account: AccountName?) -> Matches {
        var sum = Matches()
        for space in spaces(of: account) {
            let fanout = space.table.fanout
            sum.hits &+= space.table.cacheHits
            sum.lookups &+= space.table.cacheHits &+ space.table.cacheMisses
            sum.cached += space.table.cacheCount
            sum.widest = max(sum.widest, fanout.most)
            sum.receivers += fanout.mean * Double(space.table.cacheCount)
        }
        return sum
    }

    private func spaces(of account: AccountName?) -> [AccountSpace] {
        account.map { router.hub.spaces.existing($0).map { [$0] } ?? [] } ?? router.hub.spaces.all
    }
}
