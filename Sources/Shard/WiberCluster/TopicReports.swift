package import WiberBase
package import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberTopic
import WiberTransport

/// Broadcasts each leader's view of its topics, so that every node can answer `STATS`.
package final class TopicReports: TopicComponent {
    private let shard: ShardContext
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let leadership: Leadership
    private let usage: DiskUsage
    package let troubles: TopicTroubles

    private static let idleInterval = Instant.Span.seconds(10)

    /// Returns the progress of the mirror or the sources of the topic in a slot that this node leads.
    package var describeOrigins: (GroupSlot) -> [OriginStatus] = { _ in [] }
    /// Returns the state of the archive of the topic in a slot that this node leads.
    package var describeArchive: (GroupSlot) -> ArchiveStatus? = { _ in nil }

    /// The state of each group, by slot.
    private var states = TypedArray<GroupSlot, State>()

    private final class State {
        /// The leader's last report, on a node that does not lead the topic.
        var received: TopicReport?
        /// Whether a request in the term of that report has been refused since.
        var isInDoubt: Bool = false
        /// The last report that this node sent as the leader, and its time.
        var sent: (report: TopicReport, at: Instant)?
        /// The last known number of consumers, which a new leader reports until it has taken them over.
        var consumerCount: UInt32 = 0
        /// The time of a message that is or was the oldest one.
        var first: (sequence: Sequence, time: Timestamp)?
        /// Whether this node has been elected, and has not told the other nodes yet.
        var isNewLeader = false
    }

    init(
        _ lower: ClusterDependencies,
        _ meta: MetaStore,
        _ leadership: Leadership,
        _ usage: DiskUsage
    ) {
        troubles = TopicTroubles(lower)
        shard = lower.shard
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        self.leadership = leadership
        self.usage = usage
    }

    // MARK: Sending

    /// Broadcasts the report of a topic that this node leads, if one is due.
    ///
    /// An active topic reports changes at most twice a second. Every topic reports every 10
    /// seconds.
    package func sweep(_ slot: GroupSlot) {
        guard groups[slot].isLeader, groups[slot].id != .meta, peers.count > 1 else { return }
        defer {
            let next = (states[slot].sent?.at ?? .zero) + Self.idleInterval
            groups.requestSweep(of: slot, after: next.since(shard.now))
        }
        let interval = groups.isActive(slot) ? Instant.Span.milliseconds(500) : Self.idleInterval
        if let last = states[slot].sent?.at, shard.now.since(last) < interval { return }
        let report = report(slot)
        if let last = states[slot].sent, last.report == report,
            shard.now.since(last.at) < Self.idleInterval
        {
            return
        }
        states[slot].sent = (report, shard.now)
        links.broadcast(.topicReport(report))
    }

    /// Broadcasts the report of a topic that this node leads, even if none is due.
    func sendNow(_ slot: GroupSlot) {
        guard peers.count > 1 else { return }
        let report = report(slot)
        states[slot].sent = (report, shard.now)
        links.broadcast(.topicReport(report))
    }

    /// Schedules the report that announces a new leader.
    package func didBecomeLeader(_ slot: GroupSlot) { states[slot].isNewLeader = true }

    /// Broadcasts a new leader's first report, as soon as an entry of its term is committed.
    ///
    /// Nodes without a replica learn of the leader only from its reports.
    func sendFirst(_ slot: GroupSlot) {
        guard states[slot].isNewLeader, groups[slot].isTermCommitted else { return }
        states[slot].isNewLeader = false
        // The slower replicas have not replied yet, so the next sweep reports again.
        states[slot].sent = nil
        if peers.count > 1 { links.broadcast(.topicReport(report(slot))) }
    }

    /// Sends the report to a node that has named another term than the one in which this node leads.
    package func correct(_ term: Term, of group: GroupID, at node: NodeID) {
        guard let slot = groups.slotOfGroup[group], groups[slot].isTermCommitted,
            groups[slot].term != term, let peerIndex = peers.index(of: node)
        else { return }
        links.send(.topicReport(report(slot)), to: peerIndex)
    }

    /// Sends all reports again soon, for a peer that has just connected.
    package func resendAll() {
        for state in states { state.sent = nil }
        groups.requestSweepOfAll()
    }

    /// The last report that this node has sent as the leader.
    package func lastSent(_ slot: GroupSlot) -> TopicReport? { states[slot].sent?.report }

    /// Sets the number of consumers that this node reports as the topic's leader.
    package func setConsumerCount(_ count: Int, _ slot: GroupSlot) {
        states[slot].consumerCount = UInt32(clamping: count)
        // Report the change without delay, also if the topic is quiescent.
        if let sent = states[slot].sent, sent.report.consumers != states[slot].consumerCount {
            states[slot].sent?.at = .zero
            groups.requestSweep(of: slot)
        }
    }

    /// Remembers the time of a message, if it is the oldest one.
    package func noteTime(of message: Message, _ slot: GroupSlot) {
        guard message.sequence == groups[slot].topic.firstSequence else { return }
        states[slot].first = (message.sequence, message.time)
    }

    /// Returns the time of the local replica's oldest message, if it is known without a disk read.
    package func firstTime(_ slot: GroupSlot) -> Timestamp? {
        guard groups[slot].topic.liveMessages > 0 else { return nil }
        if let time = groups[slot].topic.firstTime { return time }
        let first = groups[slot].topic.firstSequence
        if states[slot].first?.sequence != first,
            case .chunk(let chunk) = groups.locate(of: first, slot)
        {
            chunk.forEachMessage(from: first) { message in
                noteTime(of: message, slot)
                return false
            }
        }
        return states[slot].first.flatMap { $0.sequence == first ? $0.time : nil }
    }

    // MARK: Receiving

    /// Stores a leader's report, unless one from a later term is known.
    package func receive(_ report: TopicReport, from node: NodeID) {
        guard let slot = groups.slotOfGroup[report.group], !groups[slot].isLeader,
            states[slot].isInDoubt || report.term >= states[slot].received?.term ?? .zero
        else { return }
        states[slot].received = report
        states[slot].isInDoubt = false
        states[slot].consumerCount = report.consumers
        guard groups[slot].raft == nil, groups[slot].leaderHint != node else { return }
        groups.setLeaderHint(node, slot)
        groups.markDirty(slot)  // Requests may be waiting for the leader.
    }

    /// Accepts the next report in any term, because terms go back if all replicas start from copies.
    package func doubt(_ slot: GroupSlot) { states[slot].isInDoubt = true }

    /// The last report from the leader, on a node that does not lead the topic.
    package func received(_ slot: GroupSlot) -> TopicReport? { states[slot].received }

    /// A fresh report if this node leads the topic, or else the last one received, if any.
    package func current(_ slot: GroupSlot) -> TopicReport? {
        groups[slot].isLeader ? report(slot) : states[slot].received
    }

    /// The leader that a status may name: `nil` if there is none, or if its node is down.
    ///
    /// A node without a replica only guesses the leader, so it also needs a majority to be up.
    package func leader(_ slot: GroupSlot) -> NodeID? {
        guard let leader = groups[slot].leader, peers.isUp(leader) else { return nil }
        guard groups[slot].raft == nil else { return leader }
        let members = groups[slot].members
        // During a move, there are more members than voters.
        let voters = min(members.count, max(1, groups[slot].configuration.replicas))
        return members.count(where: peers.isUp) > voters / 2 ? leader : nil
    }

    /// Whether a mirror or a source has an error in ``current(_:)``.
    package func isCopyingStopped(_ slot: GroupSlot) -> Bool {
        guard groups[slot].configuration.copiesMessages else { return false }
        return current(slot)?.origins.contains { $0.problem != nil } ?? false
    }

    /// Whether the uploads of a tiered topic fail or lag in ``current(_:)``.
    package func isArchiveBehind(_ slot: GroupSlot) -> Bool {
        guard groups[slot].configuration.isTiered else { return false }
        let status = groups[slot].isLeader ? describeArchive(slot) : states[slot].received?.archive
        return (status?.health ?? .ok) != .ok
    }

    /// The faults of a topic as its leader sees them, without the cost of a whole report.
    package func trouble(_ slot: GroupSlot) -> TopicTrouble {
        groups[slot].isLeader
            ? troubles.trouble(slot) : states[slot].received?.trouble ?? TopicTrouble()
    }

    /// The last known number of consumers, without the cost of a whole report.
    package func consumerCount(_ slot: GroupSlot) -> Int { Int(states[slot].consumerCount) }

    // MARK: Helpers

    /// Clears the state of a slot that is being freed or reused.
    package func reset(_ slot: GroupSlot) {
        states.store(State(), at: slot)
        troubles.reset(slot)
    }

    private func report(_ slot: GroupSlot) -> TopicReport {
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
        var report = TopicReport(
            group: group.id,
            term: group.raft?.currentTerm ?? .zero,
            first: group.topic.firstSequence,
            next: group.topic.appliedNextSequence,
            messages: group.topic.liveMessages,
            bytes: group.topic.countedBytes,
            lastTime: group.lastMessageTime ?? .zero,
            replicas: Array(replicas.prefix(TopicReport.replicasMax))
        )
        report.firstTime = firstTime(slot) ?? .zero
        report.trimmed = group.raft?.log.base.index ?? .zero
        report.consumers = states[slot].consumerCount
        report.disk = usage.local(slot)
        report.origins = describeOrigins(slot)
        report.archive = describeArchive(slot)
        report.trouble = troubles.trouble(slot)
        return report
    }
}
