package import WiberBase
import WiberMeta
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberTransport

/// Changes the members of each Raft group to match the metadata.
///
/// Every node replicates the meta group, and some of them vote. A new node starts as a learner. A
/// leaving node loses its vote, remains a learner while it has topic replicas, and is then
/// forgotten.
///
/// For a topic, the metadata names the target of a move. The topic's leader changes the group step
/// by step and reports the result to the meta leader.
///
/// In both cases, new members first catch up as learners. One joint change then promotes them and
/// removes the leaving voters (Raft §6). The removed nodes drop their replicas only after that
/// change has committed.
package final class Reassigner: TopicComponent {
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
    private let userLease: UserLease

    /// The interval between two steps of a membership change.
    private static let stepInterval = Instant.Span.milliseconds(100)

    /// The state of each group, by slot.
    private var states = TypedArray<GroupSlot, State>()

    private final class State {
        /// The earliest time of the next membership change.
        var nextStep = Instant.zero
        /// The earliest time at which the members may be reported to the meta leader again.
        var nextReport = Instant.zero
    }

    init(
        _ lower: ClusterDependencies,
        _ meta: MetaStore,
        _ topicSync: TopicSync,
        _ levels: FeatureLevels,
        _ leadership: Leadership,
        _ placement: TopicPlacement,
        _ commands: CommandRouter,
        _ userLease: UserLease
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
        self.userLease = userLease
    }

    /// Clears the state of a slot that is being freed or reused.
    package func reset(_ slot: GroupSlot) { states.store(State(), at: slot) }

    // MARK: The meta group

    /// Takes the next step towards the meta group's target membership, as its leader.
    ///
    /// This also forgets nodes that have left, and raises the feature level.
    package func sweepMembers() {
        let slot = GroupSlot.meta
        guard meta.mayDecide, meta.state.isFormed, !shard.isStopping,
            states[slot].nextStep <= shard.now,
            let raft = groups[slot].raft
        else { return }
        states[slot].nextStep = shard.now + Self.stepInterval
        leadership.sampleCommit(slot)
        let members = MetaMembers(
            meta: meta.state,
            selfID: shard.selfID,
            isUp: peers.isUp,
            isDead: peers.isDead,
            isStaying: peers.isStaying
        )
        advance(slot, towards: members.target(raft.configuration, mayVote: mayVoteInMeta))
        forgetNodes()
        levels.raiseLevel()
    }

    /// Whether a node can become a meta voter: it is connected, with its registered store.
    private func mayVoteInMeta(_ node: NodeID) -> Bool {
        guard let record = meta.state.node(node), record.storeID != .zero else { return false }
        guard let peerIndex = peers.index(of: node) else { return node == shard.selfID }
        return peers[peerIndex].health == .alive && peers[peerIndex].openLink != nil
            && peers[peerIndex].storeID == record.storeID
    }

    /// Proposes to forget a leaving node that no longer belongs to any group.
    private func forgetNodes() {
        guard let raft = groups.meta.raft, raft.isConfigurationSettled else {
            return
        }
        let gone = meta.state.nodes.first { node in
            guard node.isLeaving else { return false }
            if Mutant.nodeForgottenEarly.isOn { return true }
            // Only listed nodes are asked to confirm the removal of a user.
            if userLease.mayBeHeld(byUnreachable: node) { return false }
            return !meta.state.isInUse(node.id) && !raft.configuration.contains(node.id)
        }
        if let gone { meta.propose(.forgetNode(gone.id)) }
    }

    // MARK: Topics

    /// Takes the next step of a topic's move as its leader, or steps aside if this node is drained.
    ///
    /// This waits for the current topic list. After a start, the applied metadata may end in a move
    /// that finished long ago.
    package func sweep(_ slot: GroupSlot) {
        let id = groups[slot].id
        guard groups[slot].isLeader, id != .meta, !shard.isStopping, topicSync.areTopicsKnown,
            states[slot].nextStep <= shard.now
        else { return }
        states[slot].nextStep = shard.now + Self.stepInterval
        leadership.sampleCommit(slot)
        let isDrained = meta.state.node(shard.selfID)?.isDrained == true
        guard isDrained || meta.state.movingCount > 0, let record = meta.state.topic(id) else {
            return
        }
        if let move = record.move {
            groups.markActive(slot)
            reportMembers(slot, record, move)
        }
        if isDrained, let transferee = leadership.transferee(slot, among: record.replicas) {
            // The next leader continues the move, if there is one.
            states[slot].nextStep = shard.now + .seconds(1)
            return consensus.step(slot, .transfer(to: transferee))
        }
        if let move = record.move {
            advance(slot, towards: Configuration.Target(voters: move.target))
        }
    }

    /// Makes the next sweep act on a topic at once, because its placement has changed.
    package func placementChanged(_ slot: GroupSlot) {
        states[slot].nextStep = shard.now
        states[slot].nextReport = shard.now
    }

    /// Reports a topic's committed members to the meta leader, if the metadata is outdated.
    private func reportMembers(_ slot: GroupSlot, _ record: TopicRecord, _ move: TopicRecord.Move) {
        guard let raft = groups[slot].raft, raft.isConfigurationSettled else { return }
        let members = raft.configuration.members
        let isAtTarget = members == move.target
        // The meta leader takes a report of the target as the end of the move. Do not send it while
        // some members are still learners.
        guard
            isAtTarget
                ? raft.configuration.learners.isEmpty
                : Set(members + move.target) != Set(record.replicas),
            states[slot].nextReport <= shard.now
        else { return }
        states[slot].nextReport = shard.now + .milliseconds(500)
        let command = MetaCommand.settled(record.group, move: move.id, members: members)
        commands.send(command.encoded, .meta)
    }

    // MARK: Membership changes

    /// Takes one step towards `end`: first adds the learners, then changes all voters at once.
    private func advance(_ slot: GroupSlot, towards end: Configuration.Target) {
        guard let raft = groups[slot].raft else { return }
        let current = raft.configuration
        guard !current.isJoint, current.voters != end.voters || current.learners != end.learners
        else { return }
        let missing = end.voters.filter { !current.voters.contains($0) }
        let followers = missing + end.learners.filter { !current.voters.contains($0) }
        var target = Configuration.Target(voters: current.voters, learners: followers)
        if target.learners == current.learners {
            let areReady = missing.allSatisfy {
                leadership.isCaughtUp($0, slot) && !placement.cannotWrite($0)
            }
            guard areReady else { return }
            target = end
            if !end.voters.contains(raft.id) {
                // This leader is leaving. Transfer the leadership to avoid an election, or remain a
                // voter until a transfer is possible.
                if let transferee = leadership.transferee(slot, among: end.voters) {
                    return consensus.step(slot, .transfer(to: transferee))
                }
                target = Configuration.Target(
                    voters: end.voters + [raft.id],
                    learners: end.learners.filter { $0 != raft.id }
                )
            }
        }
        guard raft.refusal(of: target) == nil, hasHealthyQuorum(target, slot) else { return }
        consensus.step(slot, .changeConfiguration(target))
        groups.markDirty(slot)
    }

    /// Whether the target's voters have a healthy, caught-up majority.
    ///
    /// Without one, the change would make a working group unavailable.
    private func hasHealthyQuorum(_ target: Configuration.Target, _ slot: GroupSlot) -> Bool {
        Configuration(voters: target.voters).isQuorum { node in
            guard let peerIndex = peers.index(of: node) else {
                return node == groups[slot].raft?.id
            }
            return peers[peerIndex].health == .alive && peers[peerIndex].openLink != nil
                && leadership.isCaughtUp(node, slot)
        }
    }
}
