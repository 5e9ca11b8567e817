import WiberBase
import WiberJSON

/// An interactive guide: a scripted story and a sandbox, run by the simulator (docs/guides.md).
package enum Guide: String, CaseIterable, Sendable {
    case election, replication, storage, topics, consumers, failures, clocks
    case eventTime = "event-time"

    /// The name of the topic that every guide shows.
    static let topicName = "orders"
    /// The most messages that the topic of the ``topics`` guide keeps.
    static let retainedMessages: UInt64 = 3

    /// The JSON of `GET /api/guides`.
    package static var listJSON: [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.array("guides", allCases) { json, guide in json.object(guide.describe) }
        }
        return json.bytes
    }

    var nodeCount: Int { self == .election || self == .failures ? 5 : 3 }

    var topic: TopicConfiguration {
        var topic = TopicConfiguration(name: Self.topicName, replicas: nodeCount)
        topic.dedupKey = .id
        if self == .topics { topic.retention.maxMessages = Self.retainedMessages }
        return topic
    }

    /// The rule for the first event, which introduces the subject.
    var openingRule: GuideRule {
        switch self {
        case .election: .copies
        case .replication: .sameLogs
        case .storage: .writeAhead
        case .topics: .topic
        case .consumers: .consumer
        case .failures: .majority
        case .clocks: .clocksDiffer
        case .eventTime: .twoTimes
        }
    }

    /// Whether the viewer gets the events of this kind that have no caption.
    ///
    /// A guide that is not about Raft leaves out its steps, so that the rules stay on the subject.
    func shows(_ kind: GuideEvent.Kind) -> Bool {
        switch self {
        case .election, .replication, .storage, .topics, .failures: true
        case .consumers, .clocks, .eventTime: !kind.isStepOfRaft
        }
    }

    private var title: String {
        switch self {
        case .election: "Leader election"
        case .replication: "Log replication and commit"
        case .storage: "Message storage"
        case .topics: "Topics, retention and deduplication"
        case .consumers: "Consumers and workers"
        case .failures: "Partitions and catch-up"
        case .clocks: "Clocks"
        case .eventTime: "Event-time order"
        }
    }

    private var summary: String {
        switch self {
        case .election: "Why copies need a leader, and how the nodes agree on a new one."
        case .replication: "What happens between a publish and its acknowledgement."
        case .storage: "How a write-ahead log and checksums survive power cuts and corruption."
        case .topics: "How a topic numbers messages, recognizes retries and deletes old messages."
        case .consumers: "How workers share messages, and what happens when one of them fails."
        case .failures: "What each side of a split network can do, and how the logs agree again."
        case .clocks: "How Lamport and hybrid clocks keep messages in order when a clock is wrong."
        case .eventTime: "How a window puts delayed messages back into the order of their events."
        }
    }

    /// Experiments for the sandbox.
    private var ideas: [String] {
        switch self {
        case .election:
            [
                "Crash the leader. Then cut the next leader's power. Which is noticed sooner?",
                "Stop three of the five nodes. Can the other two elect a leader?",
            ]
        case .replication:
            [
                "Publish through a follower, and follow the message to the leader.",
                "Crash both followers and publish. Then restart one of them.",
            ]
        case .storage:
            [
                "Publish, pause while the entry is only in memory, and cut the power.",
                "Publish, corrupt a node's disk, then crash and restart that node.",
            ]
        case .topics:
            [
                "Publish twice with the same message ID, with a leader crash in between.",
                "Publish more than \(Self.retainedMessages) messages, and watch the oldest expire.",
            ]
        case .consumers:
            [
                "Publish twice for one customer. Which answers to the first free the second?",
                "Crash the leader while a worker has a message. Does any message come twice?",
            ]
        case .failures:
            [
                "Isolate the leader and publish through it at once. Then heal the network.",
                "Cut only the link between the leader and one follower. Does the leader change?",
            ]
        case .clocks:
            [
                "Move the leader's clock by a few seconds and publish. Check the timestamp.",
                "Move two of the three clocks by the same amount. Which node is the outlier now?",
            ]
        case .eventTime:
            [
                "Publish a fresh message, and then one whose event happened 500 ms ago.",
                "Move the slider to find the smallest window in which no message is late.",
            ]
        }
    }

    func describe(into json: inout JSONWriter) {
        json.field("id", rawValue)
        json.field("title", title)
        json.field("summary", summary)
        json.field("topic", Self.topicName)
        json.array("nodes", 0..<nodeCount) { $0.string(GuideNode.name($1)) }
        json.array("ideas", ideas) { $0.string($1) }
    }
}
