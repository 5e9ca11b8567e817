import WiberBase
import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberTopic

/// The size and health of all topics in the cluster, as one node sees them.
///
/// The statistics, the metrics and `wiber doctor` all judge a topic by these rules.
struct TopicTotals {
    private(set) var topics: UInt64 = 0
    private(set) var messages: UInt64 = 0
    private(set) var bytes: UInt64 = 0
    /// Topics with a leader, of which a voting replica is missing, down or behind.
    private(set) var underReplicated: UInt64 = 0
    /// Topics that are placed on fewer nodes than they should be.
    private(set) var missingReplicas: UInt64 = 0
    private(set) var leaderless: UInt64 = 0
    /// Topics whose mirror or one of whose sources reports an error.
    var stoppedCopies: UInt64 = 0
    /// Tiered topics whose uploads fail or lag.
    var archivesBehind: UInt64 = 0
    /// By node number minus one: the most committed entries that one of its replicas lacks.
    private(set) var lagEntries: [UInt64]
    /// These count as neither leaders nor in sync, because a report can be several seconds old.
    private let downNodes: [NodeID]
    private let defaultReplicas: Int

    init(nodeCount: Int, downNodes: [NodeID], defaultReplicas: Int) {
        self.defaultReplicas = defaultReplicas
        lagEntries = Array(repeating: 0, count: nodeCount)
        self.downNodes = downNodes
    }

    /// Adds a topic, with the leader's view of its replicas if the leader has reported one.
    mutating func add(
        _ group: Group,
        hasLeader: Bool,
        report: TopicReport?,
        replicas: [TopicReport.Replica]?
    ) -> HealthSnapshot.Availability {
        topics += 1
        let isHere = group.memberID != nil
        messages &+= isHere ? group.topic.liveMessages : report?.messages ?? 0
        bytes &+= isHere ? group.topic.countedBytes : report?.bytes ?? 0
        let wanted = group.configuration.wantedReplicas(default: defaultReplicas)
        let isShort = wanted > group.configuration.replicas
        if isShort { missingReplicas += 1 }
        if let replicas { addLag(of: replicas) }
        guard hasLeader else {
            leaderless += 1
            return group.isLost ? .lost : .leaderless
        }
        let isLagging = isUnderReplicated(group, replicas)
        guard isShort || isLagging else { return .healthy }
        underReplicated += 1
        return isLagging ? .lagging : .short
    }

    private func isUnderReplicated(_ group: Group, _ replicas: [TopicReport.Replica]?) -> Bool {
        // A learner is an additional copy that is still being filled, so it does not count.
        func isVoter(_ node: NodeID) -> Bool {
            group.raft?.configuration.learners.contains { $0.node == node } != true
        }
        guard let replicas else {
            return group.members.contains { downNodes.contains($0.node) && isVoter($0.node) }
        }
        return replicas.contains { replica in
            (!replica.isCurrent || downNodes.contains(replica.node)) && isVoter(replica.node)
        }
    }

    private mutating func addLag(of replicas: [TopicReport.Replica]) {
        // A report has no commit index. The last entry that a majority has stands in for it.
        var committed = LogIndex.zero
        for replica in replicas where replica.match > committed {
            let copies = replicas.count { $0.match >= replica.match }
            if copies > replicas.count / 2 { committed = replica.match }
        }
        for replica in replicas where replica.match < committed {
            let nodeIndex = Int(clamping: replica.node.rawValue) - 1
            // A leader does not know the position of a node that has been down since the election.
            let isKnown = replica.match > .zero || !downNodes.contains(replica.node)
            guard isKnown, lagEntries.indices.contains(nodeIndex) else { continue }
            lagEntries[nodeIndex] = max(
                lagEntries[nodeIndex],
                committed.rawValue - replica.match.rawValue
            )
        }
    }

    /// The gauges that count topics.
    var metrics: [Metric] {
        let counts = [
            ("wiber_topics", "Topics in the cluster.", topics),
            (
                "wiber_topics_under_replicated",
                "Topics that have a leader, and a replica that is missing, down or behind.",
                underReplicated
            ),
            (
                "wiber_topics_missing_replicas",
                "Topics that are placed on too few nodes. `wiber cluster balance` adds replicas.",
                missingReplicas
            ),
            ("wiber_topics_leaderless", "Topics that have no leader.", leaderless),
        ]
        return counts.map { name, help, count in
            Metric(name: name, help: help, kind: .gauge, labels: [], value: Double(count))
        }
    }
}
