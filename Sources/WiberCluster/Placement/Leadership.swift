import WiberBase
import WiberMeta
import WiberRaft
import WiberReplica
import WiberShard
import WiberStorage
import WiberTransport
package import WiberWire

/// Transfers the leadership of groups to other nodes.
package final class Leadership {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let consensus: RaftDriver
    private let meta: MetaStore

    /// When to look again for replicas that can lead in place of those whose disk is full or hangs.
    private var nextHandover = Instant.zero
    /// The state of each group, by slot.
    private var states: ContiguousArray<State> = []

    private final class State {
        /// What was committed when its leader looked last, and the time before, a second or two ago.
        var commitMarks = (old: LogIndex.zero, new: LogIndex.zero, at: Instant.zero)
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

    /// Asks a group's leader, this node or another, to let another replica lead.
    func askForTransfer(_ slot: Int, to target: NodeID) {
        guard let leader = groups[slot].leader else { return }
        if leader == shard.selfID {
            // Publishes would wait for one that is far behind.
            guard let member = groups[slot].member(on: target), hasNearlyAll(member, slot) else {
                return
            }
            consensus.step(slot, .transfer(to: member))
            groups.markDirty(slot)
        } else if let place = peers.index(of: leader) {
            let request = TransferLeadership(group: groups[slot].id, node: target)
            links.send(.transferLeadership(request), to: place)
        }
    }

    /// Another node was asked for a transfer of what this one leads.
    package func receive(_ request: TransferLeadership) {
        guard let slot = groups.slotOfGroup[request.group], groups[slot].isLeader,
            request.node != shard.selfID, let member = groups[slot].member(on: request.node),
            hasNearlyAll(member, slot)
        else { return }
        consensus.step(slot, .transfer(to: member))
    }

    /// How many entries a new node may lack when it gets its vote.
    private static let nearlyAll: UInt64 = 64

    /// Whether a node lacks next to nothing, or, if it is far away, only what is on its way.
    func hasNearlyAll(_ node: NodeID, _ slot: Int) -> Bool {
        guard let raft = groups[slot].raft, let match = raft.progress(of: node)?.match,
            match > .zero
        else { return false }
        let hasCaughtUp = recentCommit(slot).map { match >= $0 } ?? false
        return hasCaughtUp || match.rawValue + Self.nearlyAll >= raft.commitIndex.rawValue
    }

    /// Remembers, once a second, what is committed.
    func markCommit(_ slot: Int) {
        let marks = states[slot].commitMarks
        let span = shard.now.since(marks.at)
        guard span >= .seconds(1), let commit = groups[slot].raft?.commitIndex else { return }
        states[slot].commitMarks = (span < .seconds(3) ? marks.new : .zero, commit, shard.now)
    }

    /// Another voter that is well and has most of the log, and is not drained.
    ///
    /// A node whose clock is an outlier is the last choice.
    func transferee(_ slot: Int, among nodes: [NodeID]) -> NodeID? {
        guard let raft = groups[slot].raft else { return nil }
        let well = nodes.filter { node in
            guard node != raft.id, raft.configuration.voters.contains(node),
                let place = peers.index(of: node)
            else { return false }
            return peers[place].health == .alive && peers[place].openLink != nil
                && !peers[place].saidGoodbye && !peers.liveness.isDiskStalled(node)
                && meta.state.node(node)?.isDrained == false
                && hasNearlyAll(node, slot)
        }
        return well.max { one, other in
            if shard.clock.shuns(one.node) != shard.clock.shuns(other.node) {
                return shard.clock.shuns(one.node)
            }
            let ones = raft.progress(of: one)?.match ?? .zero
            let others = raft.progress(of: other)?.match ?? .zero
            return (ones, other) < (others, one)
        }
    }

    /// How long a write may take before others shall lead.
    private static let hangMax = Instant.Span.seconds(2)

    /// Lets others lead what this node leads, if its disk is full or has not answered for long; tried
    /// again only while some could.
    package func handOver() {
        let isHung = log.hasLogJob && shard.now.since(log.logJobSince) > Self.hangMax
        guard disk.fullDisk != nil || isHung, nextHandover <= shard.now else { return }
        nextHandover = shard.now + .seconds(2)
        for slot in groups.indices where groups[slot].isLeader && canOthersLead(slot) {
            consensus.step(slot, .transfer(to: nil))
        }
    }

    /// Whether a majority is well without this node, whose vote may have to wait for room.
    package func canOthersLead(_ slot: Int) -> Bool {
        // Between equally slow disks, leadership would otherwise change hands all the time.
        let span = Instant.Span.seconds(disk.fullDisk == nil ? 5 : 0)
        return groups[slot].raft?.configuration.isQuorum { node in
            guard let place = peers.index(of: node), peers[place].health == .alive else {
                return false
            }
            return !peers.liveness.wasDiskStalled(node, within: span, at: shard.now)
        } ?? false
    }

    /// Hands this node's leaderships to nodes with good clocks, if its own is an outlier.
    package func handOverAsOutlier() {
        guard shard.clock.shuns(shard.selfID), nextHandover <= shard.now else { return }
        nextHandover = shard.now + .seconds(1)
        for slot in groups.indices where groups[slot].isLeader {
            guard let transferee = transferee(slot, among: groups[slot].members),
                !shard.clock.shuns(transferee.node)
            else { continue }
            consensus.step(slot, .transfer(to: transferee))
        }
    }

    /// Forgets the state of a slot, which now holds another group or none.
    func reset(_ slot: Int) { states.store(State(), at: slot) }

    /// The commit index of one or two seconds ago; `nil` if it has not been recorded.
    func recentCommit(_ slot: Int) -> LogIndex? {
        let marks = states[slot].commitMarks
        return marks.old > .zero && shard.now.since(marks.at) < .seconds(3) ? marks.old : nil
    }

    /// Hands leaderships over at once, because the disk has become full.
    package func handOverNow() {
        nextHandover = shard.now
        handOver()
    }

    /// Transfers a group to its best other voter. A drained node would only give it back.
    package func handOver(_ slot: Int) {
        consensus.step(slot, .transfer(to: transferee(slot, among: groups[slot].members)))
        groups.markDirty(slot)
    }
}
