import WiberBase
import WiberClientProtocols
import WiberShardContext

/// Subscriptions to topics that do not exist yet.
///
/// Reading never creates a topic (docs/design/metadata.md#creating-topics). The client
/// has already received `OK`, and its subscription starts when the topic appears on this node.
struct WaitingSubscriptions {
    private var byTopic: [TopicName: [ConnectionID: SubscribeOptions]] = [:]
    private var byConnection: [ConnectionID: Set<TopicName>] = [:]

    /// The number of topics that a connection waits for.
    func count(of connection: ConnectionID) -> Int { byConnection[connection]?.count ?? 0 }

    /// Adds a subscription, replacing the connection's earlier one to the same topic.
    mutating func add(_ topic: TopicName, _ options: SubscribeOptions, for connection: ConnectionID)
    {
        byTopic[topic, default: [:]][connection] = options
        byConnection[connection, default: []].insert(topic)
    }

    /// Removes a subscription, and returns whether the connection was waiting for the topic.
    @discardableResult
    mutating func remove(_ topic: TopicName, of connection: ConnectionID) -> Bool {
        guard byTopic[topic]?.removeValue(forKey: connection) != nil else { return false }
        if byTopic[topic]?.isEmpty == true { byTopic[topic] = nil }
        byConnection[connection]?.remove(topic)
        if byConnection[connection]?.isEmpty == true { byConnection[connection] = nil }
        return true
    }

    mutating func removeAll(of connection: ConnectionID) {
        for topic in byConnection[connection] ?? [] { remove(topic, of: connection) }
    }

    /// Removes and returns the subscriptions to a topic, oldest connection first.
    mutating func take(_ topic: TopicName) -> [(ConnectionID, SubscribeOptions)] {
        let waiting = (byTopic[topic] ?? [:]).sorted { $0.key.rawValue < $1.key.rawValue }
        for (connection, _) in waiting { remove(topic, of: connection) }
        return waiting.map { ($0.key, $0.value) }
    }
}
