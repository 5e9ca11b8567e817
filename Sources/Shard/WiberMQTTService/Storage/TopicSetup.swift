import WiberAuth
import WiberBase
import WiberDelivery
import WiberJetStream
import WiberMQTT
import WiberReplica
import WiberShardContext

/// Makes sure that an account has the topics of MQTT, with settings under which they keep its promises.
final class TopicSetup {
    private let store: MQTTStore
    private let context: MQTTContext
    private var waiters: [(MQTTError?) -> Void] = []
    /// The topic for messages that this node has tried to give its own settings, and the result.
    ///
    /// It replaces another limit only once, so that nodes with different settings do not take turns.
    private var queueUpdate: (topic: GroupID?, isRefused: Bool) = (nil, false)
    /// The version of the metadata with which the topics were last found to be fit.
    private var fitVersion: (index: LogIndex, topics: UInt64) = (.zero, 0)

    init(_ store: MQTTStore) {
        self.store = store
        context = store.context
    }

    /// Whether the topic for messages can delete a message when it expires.
    var expiresMessages: Bool { settings(of: .messages)?.allowsTimeToLive == true }

    /// Creates the topics that are missing, turns on what others lack, and refuses unfit ones.
    func prepare(_ completion: @escaping (MQTTError?) -> Void) {
        let (shard, account) = (context.shard, store.inbox.account)
        guard shard.configuration.jetStream.isEnabled, shard.accounts[account]?.jetStream != nil
        else {
            let text = "MQTT needs JetStream. Enable it for the account \(account)."
            return completion(MQTTError(.serverUnavailable, text))
        }
        guard fitVersion != version || !waiters.isEmpty else { return completion(nil) }
        waiters.append(completion)
        if waiters.count == 1 { advance(until: store.deadline) }
    }

    /// Changes with the settings of any topic, and with the role of any account.
    private var version: (index: LogIndex, topics: UInt64) {
        (context.groups.meta.visible, context.groups.topicsVersion)
    }

    private func settings(of topic: MQTTTopic) -> TopicConfiguration? {
        store.slot(of: topic).map { context.groups[$0].configuration }
    }

    /// The value of ``BacklogLimit/metadataKey`` that this node's settings ask for.
    private var backlogLimit: ByteString {
        context.settings.queuedBytesMax.map { "\($0)" } ?? "none"
    }

    /// Returns the request that a topic still needs, if any.
    private func request(for topic: MQTTTopic) -> (endpoint: Endpoint, payload: [UInt8])? {
        guard let current = settings(of: topic) else {
            let replicas = context.settings.replicas
            return (
                .streamCreate, topic.configuration(replicas: replicas, backlogLimit: backlogLimit)
            )
        }
        let isComplete =
            current.allowsTimeToLive && current.stream.metadata[BacklogLimit.metadataKey] != nil
        guard queueUpdate.topic != store.group(of: topic) || !queueUpdate.isRefused && !isComplete,
            let completed = topic.completing(current, backlogLimit: backlogLimit)
        else { return nil }
        return (.streamUpdate, StreamConfiguration.table.encode(StreamConfiguration(completed)))
    }

    private func advance(until deadline: Instant) {
        for topic in MQTTTopic.allCases {
            if let text = store.inertText(of: topic) {
                return finish(MQTTError(.serverUnavailable, text))
            }
            guard let problem = settings(of: topic).flatMap(topic.problem) else { continue }
            let text =
                "MQTT cannot use the topic \(topic.name), because \(problem). Change that, or delete"
                + " the topic so that MQTT creates its own."
            return finish(MQTTError(.serverUnavailable, text))
        }
        let requests = MQTTTopic.allCases.compactMap { topic in
            request(for: topic).map { (topic, $0) }
        }
        guard !requests.isEmpty else {
            fitVersion = version
            return finish(nil)
        }
        var (pendingCount, failure): (Int, MQTTError?) = (requests.count, nil)
        for (topic, (endpoint, payload)) in requests {
            store.call(endpoint.path(topic.name), payload, until: deadline) {
                [self] result in
                failure = note(result.failure, of: endpoint, topic) ?? failure
                pendingCount -= 1
                guard pendingCount == 0 else { return }
                if let failure { return finish(failure) }
                guard MQTTTopic.allCases.contains(where: { request(for: $0) != nil }) else {
                    return advance(until: deadline)
                }
                store.retry(until: deadline, { self.advance(until: deadline) }, else: finish)
            }
        }
    }

    /// Returns the error with which a request ends the setup, if it does.
    private func note(_ error: MQTTError?, of endpoint: Endpoint, _ topic: MQTTTopic) -> MQTTError?
    {
        if endpoint == .streamUpdate, topic == .messages, error?.reason != .serverUnavailable {
            queueUpdate = (store.group(of: topic), error != nil)
            guard let error else { return nil }
            context.warn(
                "MQTT messages will neither expire nor be limited: cannot update their topic",
                [("account", store.inbox.account.description), ("reason", error.text)]
            )
            return nil
        }
        // Another node may have been faster.
        guard let error, request(for: topic)?.endpoint == endpoint else { return nil }
        let verb = endpoint == .streamCreate ? "create" : "update"
        let text = "Cannot \(verb) the topic \(topic.name): \(error.text)"
        return MQTTError(error.reason, text)
    }

    private func finish(_ error: MQTTError?) {
        let waiting = waiters
        waiters = []
        for waiter in waiting { waiter(error) }
    }
}
