import WiberBase
import WiberMeta
import WiberRaft
import WiberReplica
import WiberShard
import WiberTransport

/// Changes the members of each Raft group to match the metadata.
///
/// The meta group's own members: every node follows it, and some vote.
///
/// The meta log says which nodes there are, and its leader makes the group's members agree with it:
/// a new node first gets the log, then perhaps a vote; one that leaves loses its vote, follows until
/// it holds no topic any more, and is forgotten then.
///
/// Topics that move to other nodes: meta says where to, the topic's leader changes its group step by
/// step, and tells meta when it is done.
///
/// New nodes first get the log without a vote. Once they have nearly all of it, one joint change
/// gives them theirs and takes it from those that leave (Raft §6). Only when that is committed do
/// the nodes that have left hear that they hold it no more.
package final class Reassigner {
    private let shard: ShardContext
    private let peers: PeerTable
    private let groups: GroupTable
    private let consensus: RaftDriver
    private let meta: MetaStore
    private let topicSync: TopicSync
    private let levels: FeatureLevels
    private let leadership: Leadership
    private let placement: TopicPlacement
    private let commands: CommandRouter

    /// The state of each group, by slot.
    private var states: ContiguousArray<State> = []

    private final class State {
        /// When the next step of the topic's move may be made.
        var nextMoveStep = Instant.zero
        /// When meta may be told again who the members are.
        var nextReport = Instant.zero
    }

    init(
        _ lower: ClusterDependencies,
        _ meta: MetaStore,
        _ topicSync: TopicSync,
        _ levels: FeatureLevels,
        _ leadership: Leadership,
        _ placement: TopicPlacement,
        _ commands: CommandRouter
    ) {
        shard = lower.shard
        peers = lower.transport.peers
        groups = lower.replicas.groups
        consensus = lower.replicas.consensus
        self.meta = meta
        self.topicSync = topicSync
        self.levels = levels
        self.leadership = leadership
        self.placement = placement
        self.commands = commands
    }

    /// Does the next step towards the members that there should be, as the meta leader.
    package func sweepMembers() {
        let slot = GroupTable.metaSlot
        guard meta.mayDecide, meta.state.isFormed, !shard.isStopping,
            states[slot].nextMoveStep <= shard.now,
            let raft = groups[slot].raft
        else { return }
        states[slot].nextMoveStep = shard.now + Self.movePause
        leadership.markCommit(slot)
        let members = MetaMembers(
            meta: meta.state,
            selfID: shard.selfID,
            isUp: peers.isUp,
            isDead: peers.isDead
        )
        advance(slot, towards: members.target(raft.configuration, mayVote: mayVoteInMeta))
        forgetNodes()
        levels.raiseLevel()
    }

    /// Whether a node's vote could count: it is there, on the disk that the log names.
    private func mayVoteInMeta(_ node: NodeID) -> Bool {
        guard let record = meta.state.node(node), record.storeID != .zero else { return false }
        guard let place = peers.index(of: node) else { return node == shard.selfID }
        return peers[place].health == .alive && peers[place].openLink != nil
            && peers[place].storeID == record.storeID
    }

    /// Nodes that leave, and have no part in anything any more, are forgotten.
    private func forgetNodes() {
        guard let raft = groups.meta.raft, raft.isConfigurationSettled else {
            return
        }
        let gone = meta.state.nodes.first { node in
            node.isLeaving && !meta.state.isInUse(node.id) && !raft.configuration.contains(node.id)
                || node.isLeaving && Mutant.nodeForgottenEarly.isOn
        }
        if let gone { meta.propose(.forgetNode(gone.id)) }
    }

    /// The time between two steps of a topic's move.
    private static let movePause = Instant.Span.milliseconds(100)

    /// Does the next step of a move, as the topic's leader.
    ///
    /// After a start meta's log may be known up to a move that has long been over: it waits.
    package func sweepMove(_ slot: Int) {
        let id = groups[slot].id
        guard groups[slot].isLeader, id != .meta, !shard.isStopping, topicSync.areTopicsKnown,
            states[slot].nextMoveStep <= shard.now, let record = meta.state.topic(id)
        else { return }
        states[slot].nextMoveStep = shard.now + Self.movePause
        leadership.markCommit(slot)
        if let move = record.move {
            groups.markActive(slot)
            reportMembers(slot, record, move)
        }
        if meta.state.node(shard.selfID)?.isDrained == true,
            let transferee = leadership.transferee(slot, among: record.replicas)
        {
            // Whoever leads next goes on with a move.
            states[slot].nextMoveStep = shard.now + .seconds(1)
            return consensus.step(slot, .transfer(to: transferee))
        }
        if let move = record.move {
            advance(slot, towards: Configuration.Target(voters: move.target))
        }
    }

    /// Tells meta who the members are, once that is committed, and it does not know.
    private func reportMembers(_ slot: Int, _ record: TopicRecord, _ move: TopicRecord.Move) {
        guard let raft = groups[slot].raft, raft.isConfigurationSettled else { return }
        let members = raft.configuration.members
        let areThere = members == move.target
        // With members that have no vote yet it is not over, and meta would take it to be.
        guard
            areThere
                ? raft.configuration.learners.isEmpty
                : Set(members + move.target) != Set(record.replicas),
            states[slot].nextReport <= shard.now
        else { return }
        states[slot].nextReport = shard.now + .milliseconds(500)
        let command = MetaCommand.settled(record.group, move: move.id, members: members)
        commands.send(command.encoded, .meta)
    }

    /// Goes a step towards a configuration: who comes gets the log first, then all votes change at
    /// once.
    private func advance(_ slot: Int, towards end: Configuration.Target) {
        guard let raft = groups[slot].raft else { return }
        let current = raft.configuration
        guard !current.isJoint, current.voters != end.voters || current.learners != end.learners
        else { return }
        let missing = end.voters.filter { !current.voters.contains($0) }
        let followers = missing + end.learners.filter { !current.voters.contains($0) }
        var target = Configuration.Target(voters: current.voters, learners: followers)
        if target.learners == current.learners {
            guard
                missing.allSatisfy({ leadership.hasNearlyAll($0, slot) && !placement.hasNoRoom($0) }
                )
            else { return }
            target = end
            if !end.voters.contains(raft.id) {
                // Who leads on must not be found by an election.
                if let transferee = leadership.transferee(slot, among: end.voters) {
                    return consensus.step(slot, .transfer(to: transferee))
                }
                target = Configuration.Target(
                    voters: end.voters + [raft.id],
                    learners: end.learners.filter { $0 != raft.id }
                )
            }
        }
        guard raft.refusal(of: target) == nil, isWell(target, slot) else { return }
        consensus.step(slot, .changeConfiguration(target))
        groups.markDirty(slot)
    }

    /// Whether the voters that shall be can decide at once: a change must not end what works.
    private func isWell(_ target: Configuration.Target, _ slot: Int) -> Bool {
        Configuration(voters: target.voters).isQuorum { node in
            guard let place = peers.index(of: node) else { return node == groups[slot].raft?.id }
            return peers[place].health == .alive && peers[place].openLink != nil
                && leadership.hasNearlyAll(node, slot)
        }
    }

    /// Forgets the state of a slot, which now holds another group or none.
    func reset(_ slot: Int) { states.store(State(), at: slot) }

    /// Takes the next step of a move at the next sweep, because its placement has changed.
    package func placementChanged(_ slot: Int) {
        states[slot].nextMoveStep = shard.now
        states[slot].nextReport = shard.now
    }
}
