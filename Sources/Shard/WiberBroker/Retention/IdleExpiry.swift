package import WiberBase
import WiberCluster
import WiberMeta
import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberTopic
import WiberTransport

/// Deletes topics that have had no publishes or subscribers for `delete_after_idle`.
///
/// The meta group may commit a deletion long after it was requested, and it must never delete a
/// newer message. The leader therefore claims the topic in the meta log before it stores any
/// message, and each deletion names a claim. A later claim, in a new term or a new round, makes the
/// pending deletion void.
package final class IdleExpiry: TopicComponent {
    private let shard: ShardContext
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let clocks: TopicClocks
    private let meta: MetaStore
    private let commands: CommandRouter
    private let commits: CommitQueue
    /// Whether a topic has subscribers or consumers on this node, which the layers above know.
    package var hasSubscribers: (GroupSlot) -> Bool = { _ in false }
    var hasQueuedPublishes: (GroupSlot) -> Bool = { _ in false }

    /// The minimum time between two reports that a topic has subscribers.
    private static let useInterval = Instant.Span.seconds(1)

    /// The minimum time between a request to the meta group and the next claim for the same topic.
    private static let claimInterval = Instant.Span.milliseconds(200)

    /// The state of each group, indexed by slot.
    private var states = TypedArray<GroupSlot, State>()

    private final class State {
        /// The time at which the topic was last known to be in use.
        var lastUse = Instant.zero
        /// The number of deletions that this node has requested.
        ///
        /// Each one ends the current claim.
        var claimRound: UInt32 = 0
        /// The time of the last request for a claim or a deletion.
        var lastRequest = Instant.zero
    }

    init(_ lower: BrokerDependencies, _ commits: CommitQueue) {
        shard = lower.shard
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        meta = lower.cluster.meta
        commands = lower.cluster.commands
        self.commits = commits
    }

    // MARK: - Tracking use

    /// Reports the use of a topic to its leader, and on the leader deletes the topic if it is idle.
    package func sweep(_ slot: GroupSlot) {
        guard let timeout = groups[slot].configuration.deleteAfterIdle, groups[slot].id != .meta,
            !shard.isStopping, !groups[slot].configuration.isInert
        else { return }
        if hasSubscribers(slot) { reportUse(slot) }
        guard groups[slot].isLeader, !commits.hasWaiters(slot), !hasQueuedPublishes(slot),
            groups[slot].topic.isBuilderEmpty, isIdle(slot, for: timeout)
        else { return }
        guard hasClaim(slot) else { return requestClaim(slot) }
        let command = MetaCommand.expireTopic(groups[slot].id, ownClaim(slot))
        states[slot].claimRound &+= 1
        states[slot].lastRequest = shard.now
        shard.trace(.info, "deleting idle topic", [("topic", groups[slot].qualifiedName)])
        commands.send(command.encoded, .meta)
    }

    /// Restarts the idle time of a topic.
    package func markUsed(_ slot: GroupSlot) { states[slot].lastUse = shard.now }

    /// Restarts the idle time of a topic because another node has subscribers to it.
    package func noteUse(of group: GroupID) {
        guard let slot = groups.slotOfGroup[group] else { return }
        states[slot].lastUse = shard.now
    }

    /// Tells the topic's leader that this node has subscribers.
    private func reportUse(_ slot: GroupSlot) {
        guard states[slot].lastUse + Self.useInterval <= shard.now else { return }
        states[slot].lastUse = shard.now
        guard !groups[slot].isLeader, let leader = groups[slot].leader,
            let peerIndex = peers.index(of: leader), peers[peerIndex].openLink != nil
        else { return }
        links.send(.topicUse(groups[slot].id), to: peerIndex)
    }

    /// Returns whether the topic has been unused for `timeout` nanoseconds, by both this node's
    /// clock and log time.
    private func isIdle(_ slot: GroupSlot, for timeout: UInt64) -> Bool {
        guard let elected = groups[slot].electedAt else { return false }
        let since = max(elected, states[slot].lastUse)
        guard shard.now.since(since).nanoseconds > timeout else { return false }
        guard let last = groups[slot].lastMessageTime else { return true }
        let now = clocks.agingTime(of: last, slot)
        return now.rawValue > last.rawValue && now.rawValue - last.rawValue > timeout
    }

    // MARK: - Claims

    /// Returns whether the meta log has this node's current claim, which voids any pending
    /// deletion.
    func hasClaim(_ slot: GroupSlot) -> Bool {
        meta.state.topic(groups[slot].id)?.claim == ownClaim(slot)
    }

    /// Returns whether this node leads a topic that can expire, and must claim it before storing
    /// messages.
    func needsClaim(_ slot: GroupSlot) -> Bool {
        groups[slot].isLeader && groups[slot].configuration.deleteAfterIdle != nil
            && !hasClaim(slot)
    }

    /// Asks the meta leader to record this node's claim, at a limited rate.
    func requestClaim(_ slot: GroupSlot) {
        guard states[slot].lastRequest + Self.claimInterval <= shard.now else { return }
        states[slot].lastRequest = shard.now
        let command = MetaCommand.claimTopic(groups[slot].id, ownClaim(slot))
        commands.send(command.encoded, .meta)
    }

    /// Returns the error message for a publish that timed out while it waited for a claim.
    func unclaimedText(_ slot: GroupSlot) -> String {
        "Topic \(groups[slot].configuration.name) has delete_after_idle set, and its leader"
            + " cannot reach a majority of the meta group to keep it from expiring. The message"
            + " was not stored. Try again when more nodes are up."
    }

    private func ownClaim(_ slot: GroupSlot) -> TopicClaim {
        TopicClaim(term: groups[slot].raft?.currentTerm ?? .zero, round: states[slot].claimRound)
    }

    // MARK: - Lifecycle

    /// Clears the state of a slot that now holds another group, or none.
    package func reset(_ slot: GroupSlot) { states.store(State(), at: slot) }
}
