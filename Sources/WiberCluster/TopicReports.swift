package import WiberBase
import WiberRaft
import WiberReplica
import WiberShard
import WiberTopic
import WiberTransport
package import WiberWire

/// Broadcasts each leader's view of its topics, so that every node can answer `STATS`.
package final class TopicReports {
    private let shard: ShardContext
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let leadership: Leadership

    /// The state of each group, by slot.
    private var states: ContiguousArray<State> = []

    private final class State {
        /// The leader's last report, on a node that does not lead the topic.
        var received: TopicReport?
        /// The last report that this node sent as the leader, and its time.
        var sent: (report: TopicReport, at: Instant)?
    }

    init(_ lower: ClusterDependencies, _ leadership: Leadership) {
        shard = lower.shard
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        self.leadership = leadership
    }

    // MARK: Sending

    /// Broadcasts the report of a topic that this node leads, if one is due.
    ///
    /// An active topic reports changes at most twice a second. Every topic reports every 10
    /// seconds.
    package func sendIfDue(_ slot: Int) {
        guard groups[slot].isLeader, groups[slot].id != .meta, peers.count > 1 else { return }
        let interval = groups.isActive(slot) ? Instant.Span.milliseconds(500) : .seconds(10)
        if let last = states[slot].sent?.at, shard.now.since(last) < interval { return }
        let report = report(slot)
        if let last = states[slot].sent, last.report == report,
            shard.now.since(last.at) < .seconds(10)
        {
            return
        }
        states[slot].sent = (report, shard.now)
        links.broadcast(.topicReport(report))
    }

    /// Sends all reports again soon, for a peer that has just connected.
    package func resendAll() { for state in states { state.sent = nil } }

    /// The last report that this node has sent as the leader.
    package func lastSent(_ slot: Int) -> TopicReport? { states[slot].sent?.report }

    // MARK: Receiving

    /// Stores a leader's report, unless one from a later term is known.
    package func receive(_ report: TopicReport, from node: NodeID) {
        guard let slot = groups.slotOfGroup[report.group], !groups[slot].isLeader,
            report.term >= states[slot].received?.term ?? .zero
        else { return }
        states[slot].received = report
        if groups[slot].raft == nil { groups[slot].leaderHint = node }
    }

    /// The last report from the leader, on a node that does not lead the topic.
    package func received(_ slot: Int) -> TopicReport? { states[slot].received }

    /// A fresh report if this node leads the topic, or else the last one received, if any.
    package func current(_ slot: Int) -> TopicReport? {
        groups[slot].isLeader ? report(slot) : states[slot].received
    }

    // MARK: Helpers

    /// Clears the state of a slot that is being freed or reused.
    func reset(_ slot: Int) { states.store(State(), at: slot) }

    private func report(_ slot: Int) -> TopicReport {
        let group = groups[slot]
        // Entries committed in the last second or two may still be in flight to a healthy replica.
        let needed = min(leadership.recentCommit(slot) ?? group.applied, group.applied)
        let replicas = group.members.map { node in
            let match =
                node.node == shard.selfID
                ? group.raft?.durableIndex : group.raft?.progress(of: node)?.match
            let isAlive =
                peers.index(of: node).map { peers[$0].health == .alive }
                ?? (node.node == shard.selfID)
            let isCurrent = isAlive && (match ?? .zero) >= needed
            return TopicReport.Replica(node: node.node, match: match ?? .zero, isCurrent: isCurrent)
        }
        return TopicReport(
            group: group.id,
            term: group.raft?.currentTerm ?? .zero,
            first: group.topic.firstSequence,
            next: group.topic.appliedNextSequence,
            messages: group.topic.liveMessages,
            bytes: group.topic.liveBytes,
            lastTime: group.lastMessageTime ?? .zero,
            replicas: Array(replicas.prefix(TopicReport.replicasMax))
        )
    }
}
