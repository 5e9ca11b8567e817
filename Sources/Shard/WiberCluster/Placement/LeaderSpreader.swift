package import WiberBase
import WiberMeta
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// Gives this node's surplus leaderships to the nodes that lead fewer topics.
///
/// Restarts gather the leaders on few nodes, and a node does its work on one core. Each node decides
/// only about the topics that it leads, so no node has to coordinate the others. A topic with a
/// preferred leader goes to that node, and stays there (docs/design/elections.md#spreading-leaders).
package final class LeaderSpreader {
    private let shard: ShardContext
    private let peers: PeerTable
    private let groups: GroupTable
    private let consensus: RaftDriver
    private let meta: MetaStore
    private let leadership: Leadership
    private let placement: TopicPlacement

    /// The time between two rounds of transfers, which is longer than any transfer may take.
    private static let roundInterval = Instant.Span.seconds(1)
    /// The time between two looks at all topics, while there is nothing to move.
    private static let idleInterval = Instant.Span.seconds(5)
    /// A round moves one topic for every ``topicsPerMove`` that this node leads, up to `movesMax`.
    private static let topicsPerMove = 32
    private static let movesMax = 16
    /// A longer gap between two sweeps means that this node was paused, and has missed events.
    private static let sweepGapMax = Instant.Span.seconds(2)

    /// The time since which each other node has been fit to lead, and the link on which it was.
    private var fitNodes: [NodeID: (since: Instant, link: ConnectionID)] = [:]
    /// The transfers of the last round.
    private var started: [(group: GroupID, target: NodeID)] = []
    private var lastSweep = Instant.zero
    private var nextRound = Instant.zero
    /// Gets each transfer before it starts; only the simulator sets this.
    package var onMove: ((GroupID, NodeID) -> Void)?

    init(
        _ lower: ClusterDependencies,
        _ meta: MetaStore,
        _ leadership: Leadership,
        _ placement: TopicPlacement
    ) {
        shard = lower.shard
        peers = lower.transport.peers
        groups = lower.replicas.groups
        consensus = lower.replicas.consensus
        self.meta = meta
        self.leadership = leadership
        self.placement = placement
    }

    /// Watches the other nodes, and starts the next round of transfers if it is due.
    ///
    /// - Parameter hasTask: Whether a topic has a task that a new leader would not continue.
    package func sweep(hasTask: (GroupSlot) -> Bool) {
        watchNodes()
        guard nextRound <= shard.now else { return }
        // A transfer that fails holds up publishes, so its target has to prove itself again.
        for (group, target) in started where leads(group) { fitNodes[target] = nil }
        started = []
        if mayMove { startTransfers(hasTask) }
        nextRound = shard.now + (started.isEmpty ? Self.idleInterval : Self.roundInterval)
    }

    /// Whether this node knows the operators' preferences, and has nothing more urgent to do.
    ///
    /// Below this level, the cluster cannot record a preference.
    private var mayMove: Bool {
        meta.state.level >= .release05 && meta.isCurrent && !consensus.isRecovering
            && placement.isFitToLead(shard.selfID) && fitNodes.keys.contains(where: isSettled)
    }

    private func leads(_ group: GroupID) -> Bool {
        groups.slotOfGroup[group].map { groups[$0].isLeader } ?? false
    }

    // MARK: Choosing nodes

    private func watchNodes() {
        if shard.now.since(lastSweep) > Self.sweepGapMax { fitNodes = [:] }
        lastSweep = shard.now
        let missesNode = peers.missesNode
        for peer in peers where peer.id != shard.selfID {
            // The clients of a node that the new leader cannot reach would lose the topic.
            let isCutOff = peer.missesNode && !missesNode
            guard peer.isPresent, let link = peer.openLink, !peer.saidGoodbye, !isCutOff,
                placement.isFitToLead(peer.id), !peers.lacksSpace(peer.id)
            else {
                fitNodes[peer.id] = nil
                continue
            }
            if fitNodes[peer.id]?.link != link { fitNodes[peer.id] = (shard.now, link) }
        }
    }

    private func isSettled(_ node: NodeID) -> Bool {
        guard let since = fitNodes[node]?.since else { return false }
        if Mutant.leadersSpreadAtOnce.isOn { return true }
        return shard.now.since(since) >= shard.limits.leaderSettling
    }

    // MARK: Choosing topics

    private func startTransfers(_ hasTask: (GroupSlot) -> Bool) {
        let topics = groups.indices.lazy.filter { $0 != .meta }
        var load = LeaderLoad(leaders: topics.compactMap { [groups] in groups[$0].leader })
        let own = Array(topics.filter { [groups] in groups[$0].isLeader })
        guard !own.isEmpty else { return }
        let limit = min(Self.movesMax, 1 + own.count / Self.topicsPerMove)
        // A random start keeps neighboring topics, which are often equally busy, from staying together.
        let start = Int.random(in: own.indices, using: &shard.random)
        for slot in own[start...] + own[..<start] where started.count < limit {
            guard let target = successor(of: slot, load), !hasTask(slot) else { continue }
            load.move(from: shard.selfID, to: target)
            started.append((groups[slot].id, target))
            onMove?(groups[slot].id, target)
            shard.trace(
                .info,
                "moving a leader to spread the load",
                [("topic", groups[slot].qualifiedName), ("node", peers.name(of: target))]
            )
            leadership.requestTransfer(slot, to: target)
        }
    }

    /// The node that should take a topic from this one now, if there is any.
    private func successor(of slot: GroupSlot, _ load: LeaderLoad) -> NodeID? {
        // A new leader waits, because the operator who has chosen it may not have been recorded yet.
        guard let elected = groups[slot].electedAt,
            shard.now.since(elected) >= shard.limits.leaderSettling,
            let voters = groups[slot].raft?.configuration.voters, voters.count > 1,
            let topic = meta.state.topic(groups[slot].id), topic.move == nil,
            !topic.configuration.isRestoring
        else { return nil }
        var preferred = topic.preferredLeader
        if Mutant.preferredLeaderIgnored.isOn { preferred = nil }
        guard preferred != shard.selfID else { return nil }
        let able = voters.filter { isSettled($0.node) && leadership.isCaughtUp($0, slot) }.map(
            \.node
        )
        // While the preferred node is settling, another move would only be undone.
        if let preferred, fitNodes[preferred] != nil {
            return able.contains(preferred) ? preferred : nil
        }
        return load.successor(of: shard.selfID, among: able + [shard.selfID])
    }
}
