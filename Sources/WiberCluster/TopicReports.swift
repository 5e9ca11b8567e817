package import WiberBase
import WiberRaft
import WiberReplica
import WiberShard
import WiberTopic
import WiberTransport
package import WiberWire

/// Spreads each leader's view of its topics to the other nodes.
///
/// What leaders tell the other nodes about their topics, so that every node can answer STATS.
package final class TopicReports {
    private let shard: ShardContext
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let leadership: Leadership

    /// The state of each group, by slot.
    private var states: ContiguousArray<State> = []

    private final class State {
        /// What the leader said last about the topic, on a node that does not lead it.
        var report: TopicReport?
        /// What this node said last about it, as the leader, and when.
        var reported: (report: TopicReport, at: Instant)?
    }

    init(_ lower: ClusterDependencies, _ leadership: Leadership) {
        shard = lower.shard
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        self.leadership = leadership
    }

    /// Reports a topic that this node leads, at most twice a second while something happens in it.
    package func sendIfDue(_ slot: Int) {
        guard groups[slot].isLeader, groups[slot].id != .meta, peers.count > 1 else { return }
        let pause = groups.isActive(slot) ? Instant.Span.milliseconds(500) : .seconds(10)
        if let last = states[slot].reported?.at, shard.now.since(last) < pause { return }
        let report = report(slot)
        if let last = states[slot].reported, last.report == report,
            shard.now.since(last.at) < .seconds(10)
        {
            return
        }
        states[slot].reported = (report, shard.now)
        links.broadcast(.topicReport(report))
    }

    private func report(_ slot: Int) -> TopicReport {
        let group = groups[slot]
        // What was committed within the last second or two may be on its way.
        let needed = min(leadership.recentCommit(slot) ?? group.applied, group.applied)
        let replicas = group.members.map { node in
            let match =
                node.node == shard.selfID
                ? group.raft?.durableIndex : group.raft?.progress(of: node)?.match
            let isHeard =
                peers.index(of: node).map { peers[$0].health == .alive }
                ?? (node.node == shard.selfID)
            let isCurrent = isHeard && (match ?? .zero) >= needed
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

    package func receive(_ report: TopicReport, from node: NodeID) {
        guard let slot = groups.slotOfGroup[report.group], !groups[slot].isLeader,
            report.term >= states[slot].report?.term ?? .zero
        else { return }
        states[slot].report = report
        if groups[slot].raft == nil { groups[slot].leaderHint = node }
    }

    /// What is known about the topic's replicas: on the leader its own view, elsewhere its report.
    package func current(_ slot: Int) -> TopicReport? {
        groups[slot].isLeader ? report(slot) : states[slot].report
    }

    /// Forgets the state of a slot, which now holds another group or none.
    func reset(_ slot: Int) { states.store(State(), at: slot) }

    /// The last report from the leader, on a node that does not lead the topic.
    package func received(_ slot: Int) -> TopicReport? { states[slot].report }

    /// The last report that this node has sent as the leader.
    package func lastSent(_ slot: Int) -> TopicReport? { states[slot].reported?.report }

    /// Sends all reports again soon, for a peer that has just connected.
    package func resendAll() { for state in states { state.reported = nil } }
}
