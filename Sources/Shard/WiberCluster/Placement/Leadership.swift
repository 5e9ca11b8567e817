package import WiberBase
import WiberMeta
package import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// Transfers the leadership of groups to other nodes.
///
/// A leader steps aside on request, when its disk is full or hangs, and when its clock is an
/// outlier.
package final class Leadership: TopicComponent {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let consensus: RaftDriver
    private let meta: MetaStore

    /// The number of entries by which a replica may lag and still count as caught up.
    private static let lagMax: UInt64 = 64
    /// A log write that takes longer than this makes the node give up its leaderships.
    private static let hungWriteTimeout = Instant.Span.seconds(2)

    /// The earliest time of the next handover because of this node's disk or clock.
    private var nextHandover = Instant.zero
    /// The state of each group, by slot.
    private var states = TypedArray<GroupSlot, State>()

    private final class State {
        /// The last two samples of the commit index, taken a second apart, and the time of the
        /// newer.
        var commitSamples = (old: LogIndex.zero, new: LogIndex.zero, at: Instant.zero)
    }

    init(_ lower: ClusterDependencies, _ meta: MetaStore) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        consensus = lower.replicas.consensus
        self.meta = meta
    }

    /// Clears the state of a slot that is being freed or reused.
    package func reset(_ slot: GroupSlot) { states.store(State(), at: slot) }

    // MARK: Requested transfers

    /// Asks a group's leader, which may be this node, to transfer the leadership to `target`.
    func requestTransfer(_ slot: GroupSlot, to target: NodeID) {
        guard let leader = groups[slot].leader else { return }
        if leader == shard.selfID {
            // Publishes wait during a transfer, so skip a target that is far behind.
            guard let member = groups[slot].member(on: target), isCaughtUp(member, slot) else {
                return
            }
            consensus.step(slot, .transfer(to: member))
            groups.markDirty(slot)
        } else if let peerIndex = peers.index(of: leader) {
            let request = TransferLeadership(group: groups[slot].id, node: target)
            links.send(.transferLeadership(request), to: peerIndex)
        }
    }

    /// Handles another node's request to transfer a group that this node leads.
    package func receive(_ request: TransferLeadership) {
        guard let slot = groups.slotOfGroup[request.group], groups[slot].isLeader,
            request.node != shard.selfID, let member = groups[slot].member(on: request.node),
            isCaughtUp(member, slot)
        else { return }
        consensus.step(slot, .transfer(to: member))
    }

    /// Transfers a group to its best other voter.
    ///
    /// Drained nodes are not preferred, because they would give the leadership back.
    package func handOver(_ slot: GroupSlot) {
        consensus.step(slot, .transfer(to: transferee(slot, among: groups[slot].members)))
        groups.markDirty(slot)
    }

    // MARK: Disk and clock faults

    /// Gives up this node's leaderships if its disk is full or hangs, where other nodes can lead.
    package func handOver() {
        let isHung = log.hasLogJob && shard.now.since(log.logJobSince) > Self.hungWriteTimeout
        guard disk.fullDisk != nil || isHung, nextHandover <= shard.now else { return }
        nextHandover = shard.now + .seconds(2)
        for slot in groups.indices where groups[slot].isLeader && canOthersLead(slot) {
            consensus.step(slot, .transfer(to: nil))
        }
    }

    /// Hands leaderships over at once, because the disk has become full.
    package func handOverNow() {
        nextHandover = shard.now
        handOver()
    }

    /// Hands this node's leaderships to nodes with good clocks, if its own is an outlier.
    package func handOverAsOutlier() {
        guard shard.clock.isUnfitToLead(shard.selfID), nextHandover <= shard.now else { return }
        nextHandover = shard.now + .seconds(1)
        for slot in groups.indices where groups[slot].isLeader {
            guard let transferee = transferee(slot, among: groups[slot].members),
                !shard.clock.isUnfitToLead(transferee.node)
            else { continue }
            consensus.step(slot, .transfer(to: transferee))
        }
    }

    /// Whether the other nodes form a healthy majority of a group.
    ///
    /// This node does not count, because its vote may have to wait for disk space.
    package func canOthersLead(_ slot: GroupSlot) -> Bool {
        // Avoid recently stalled nodes, or leadership would bounce between equally slow disks.
        let span = Instant.Span.seconds(disk.fullDisk == nil ? 5 : 0)
        return groups[slot].raft?.configuration.isQuorum { node in
            guard let peerIndex = peers.index(of: node), peers[peerIndex].health == .alive else {
                return false
            }
            return !peers.liveness.wasDiskStalled(node, within: span, at: shard.now)
        } ?? false
    }

    // MARK: Choosing the next leader

    /// The best next leader among `nodes`: a healthy, caught-up voter that is not drained.
    ///
    /// The longest log wins, then the lowest ID. A node whose clock is an outlier is the last
    /// choice.
    func transferee(_ slot: GroupSlot, among nodes: [NodeID]) -> NodeID? {
        guard let raft = groups[slot].raft else { return nil }
        let candidates = nodes.filter { node in
            guard node != raft.id, raft.configuration.voters.contains(node),
                let peerIndex = peers.index(of: node)
            else { return false }
            return peers[peerIndex].health == .alive && peers[peerIndex].openLink != nil
                && !peers[peerIndex].saidGoodbye && !peers.liveness.isDiskStalled(node)
                && meta.state.node(node)?.isDrained == false
                && isCaughtUp(node, slot)
        }
        return candidates.max { first, second in
            if shard.clock.isUnfitToLead(first.node) != shard.clock.isUnfitToLead(second.node) {
                return shard.clock.isUnfitToLead(first.node)
            }
            let firstMatch = raft.progress(of: first)?.match ?? .zero
            let secondMatch = raft.progress(of: second)?.match ?? .zero
            return (firstMatch, second) < (secondMatch, first)
        }
    }

    /// Whether a replica is close to the leader's commit index.
    ///
    /// A distant replica also qualifies if it has everything that was committed a second or two
    /// ago.
    func isCaughtUp(_ node: NodeID, _ slot: GroupSlot) -> Bool {
        guard let raft = groups[slot].raft, let match = raft.progress(of: node)?.match,
            match > .zero
        else { return false }
        let hasCaughtUp = recentCommit(slot).map { match >= $0 } ?? false
        return hasCaughtUp || match.rawValue + Self.lagMax >= raft.commitIndex.rawValue
    }

    /// Samples the commit index for ``recentCommit(_:)``, at most once a second.
    func sampleCommit(_ slot: GroupSlot) {
        let samples = states[slot].commitSamples
        let span = shard.now.since(samples.at)
        guard span >= .seconds(1), let commit = groups[slot].raft?.commitIndex else { return }
        states[slot].commitSamples = (isSampled(slot) ? samples.new : .zero, commit, shard.now)
    }

    /// The commit index of one or two seconds ago; `nil` if it has not been recorded.
    func recentCommit(_ slot: GroupSlot) -> LogIndex? {
        let samples = states[slot].commitSamples
        // A sleeping topic is not sampled, and commits nothing.
        let commit = shard.now.since(samples.at) < .seconds(3) ? samples.old : samples.new
        return commit > .zero && isSampled(slot) ? commit : nil
    }

    /// Whether the commit index was sampled since this node became the leader.
    private func isSampled(_ slot: GroupSlot) -> Bool {
        groups[slot].electedAt.map { $0 <= states[slot].commitSamples.at } ?? false
    }
}
