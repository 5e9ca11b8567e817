package import WiberBase
import WiberClientProtocols
package import WiberFrontend
import WiberReplica
package import WiberShardContext

/// The adapter for the text protocol, with the readers of its subscriptions and of `HISTORY`.
package final class TextService {
    package let subscriptions: TopicSubscriptions
    package let proxy: ReadProxy
    package let listing: TopicListing

    private let groups: GroupTable
    private let sessions: SessionTable
    private let routing: SubjectRouting
    private let meter: SessionMeter
    private let history: HistoryResponder
    private let review: SubscriptionReview
    private let lines: LineFrontend

    /// Creates the service, and adds it to the frontend.
    package init(_ lower: FrontendDependencies, _ frontend: Frontend) {
        (groups, sessions, routing) = (lower.replicas.groups, frontend.sessions, frontend.routing)
        subscriptions = TopicSubscriptions(lower, sessions)
        proxy = ReadProxy(lower, sessions, subscriptions)
        meter = SessionMeter(lower, sessions, subscriptions, proxy)
        history = HistoryResponder(lower, sessions, proxy, meter)
        listing = TopicListing(lower, subscriptions)
        review = SubscriptionReview(lower, frontend)
        let requests = LineRequests(
            lower,
            sessions,
            routing,
            subscriptions,
            proxy,
            history,
            listing
        )
        lines = LineFrontend(
            lower,
            frontend,
            meter,
            requests,
            review,
            (subscriptions, proxy, history)
        )
        frontend.install(text: lines)
    }

    // MARK: Proxied reads

    /// Handles bytes from a replica that serves a proxied read.
    package func receiveProxied(_ bytes: UnsafeRawBufferPointer, on connection: ConnectionID) {
        if let session = proxy.receive(bytes, on: connection) { meter.charge(session) }
    }

    /// Handles a connection that has closed, and returns whether it belongs to the read proxy.
    package func closed(_ connection: ConnectionID) -> Bool {
        guard proxy.owns(connection) else { return false }
        proxy.connectionEnded(connection)
        return true
    }

    // MARK: Topics

    /// Starts the subscriptions that waited for a topic to be created.
    package func startWaitingSubscriptions(_ slot: GroupSlot) {
        for (connection, options) in subscriptions.waiting.take(groups[slot].qualifiedName) {
            sessions[connection]?.text.subscribedTopics.insert(groups[slot].id)
            var start = options
            start.from = options.from ?? Sequence(1)
            if groups[slot].proxiesReads {
                proxy.resumeSubscription(slot, start, for: connection)
            } else {
                subscriptions.subscribe(connection, slot, start)
            }
        }
        review.topicsChanged()
    }

    /// Moves all reads of a topic to another node, because the local replica is being removed.
    package func proxyReads(_ slot: GroupSlot) {
        let id = groups[slot].id
        for connection in subscriptions.subscribers(slot) {
            let current = sessions[connection]?.text.subscriptions.first { $0.group == id }
            _ = subscriptions.unsubscribe(connection, slot)
            let options = current?.resumption() ?? SubscribeOptions(from: nil, format: .text)
            proxy.resumeSubscription(slot, options, for: connection)
        }
        history.proxyAll(slot)
    }

    /// Ends all reads of a deleted topic.
    ///
    /// Unanswered requests fail with `text`.
    package func topicDeleted(_ slot: GroupSlot, _ text: String) {
        let (id, name) = (groups[slot].id, groups[slot].configuration.name)
        history.failAll(of: id, text)
        for connection in subscriptions.subscribers(slot) {
            _ = subscriptions.unsubscribe(connection, slot)
            subscriptions.announceEnd(of: name, to: connection)
        }
        proxy.topicDeleted(id, named: name, text)
        for session in sessions.values { session.existingText?.subscribedTopics.remove(id) }
    }

    /// Ends the subscriptions that a change of a topic's subjects makes forbidden.
    package func topicsChanged() { review.topicsChanged() }

    /// The topic that stores the publishes to a literal subject, after any mapping.
    ///
    /// - Returns: `nil` unless the same topic captures every destination.
    package func topicName(storing subject: String, in account: AccountName) -> ByteString? {
        let subjects = routing.destinations(of: Array(subject.utf8), in: account)
        let names = Set(
            subjects.map {
                listing.topicName(capturing: String(decoding: $0, as: UTF8.self), in: account)
            }
        )
        return names.count == 1 ? names.first ?? nil : nil
    }

    package var metrics: [Metric] { subscriptions.metrics + proxy.metrics + history.metrics }
}
