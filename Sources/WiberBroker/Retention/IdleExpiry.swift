package import WiberBase
import WiberCluster
import WiberMeta
import WiberRaft
import WiberReplica
import WiberShard
import WiberTopic
import WiberTransport
import WiberWire

/// Deletes topics that have been unused for `delete_after_idle`.
///
/// Topics that are deleted once nobody has published to them or followed them for long.
///
/// The meta log may take its time with that, and a leader must never store what a deletion that is on its
/// way would take. So it claims such a topic in the meta log before it stores anything, and the deletion
/// names that claim: whoever claims the topic later, in another term or after having asked for its end in
/// vain, makes it void.
package final class IdleExpiry {
    private let shard: ShardContext
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let clocks: TopicClocks
    private let meta: MetaStore
    private let commands: CommandRouter
    private let commits: CommitQueue

    /// The state of each group, by slot.
    private var states: ContiguousArray<State> = []

    private final class State {
        /// When a client was last known to follow it, on the leader of a topic that may expire.
        var lastUse = Instant.zero
        /// How often this node has asked for its end since it leads it, as nobody uses it.
        var claimRound: UInt32 = 0
        /// When meta was last asked for a claim, or for its end.
        var claimedAt = Instant.zero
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

    /// The time between two words about clients that follow a topic.
    private static let useInterval = Instant.Span.seconds(1)

    /// The time between two words to meta about one topic.
    private static let claimInterval = Instant.Span.milliseconds(200)

    /// Reports the use of a topic to its leader, and on the leader deletes the topic if it is idle.
    package func sweep(_ slot: Int, hasSubscribers: Bool, hasQueuedPublishes: Bool) {
        guard let idle = groups[slot].configuration.deleteAfterIdle, groups[slot].id != .meta,
            !shard.isStopping, !groups[slot].configuration.isRestoring
        else { return }
        if hasSubscribers { sayUse(slot) }
        guard groups[slot].isLeader, !commits.hasWaiters(slot), !hasQueuedPublishes,
            groups[slot].topic.isBuilderEmpty, isIdle(slot, for: idle)
        else { return }
        guard hasClaim(slot) else { return askForClaim(slot) }
        let command = MetaCommand.expireTopic(groups[slot].id, ownClaim(slot))
        states[slot].claimRound &+= 1
        states[slot].claimedAt = shard.now
        shard.trace(.info, "deleting idle topic", [("topic", groups[slot].configuration.name)])
        commands.send(command.encoded, .meta)
    }

    /// Whether what this leader stores cannot be taken by a deletion that is on its way.
    func hasClaim(_ slot: Int) -> Bool {
        meta.state.topic(groups[slot].id)?.claim == ownClaim(slot)
    }

    /// Whether this node leads a topic that may end by itself, and must claim it first.
    func needsClaim(_ slot: Int) -> Bool {
        groups[slot].isLeader && groups[slot].configuration.deleteAfterIdle != nil
            && !hasClaim(slot)
    }

    func askForClaim(_ slot: Int) {
        guard states[slot].claimedAt + Self.claimInterval <= shard.now else { return }
        states[slot].claimedAt = shard.now
        let command = MetaCommand.claimTopic(groups[slot].id, ownClaim(slot))
        commands.send(command.encoded, .meta)
    }

    /// Why a topic takes nothing without a claim.
    func unclaimedText(_ slot: Int) -> String {
        "Topic \(groups[slot].configuration.name) has delete_after_idle set, and its leader"
            + " cannot reach a majority of the meta group to keep it from expiring. The message"
            + " was not stored. Try again when more nodes are up."
    }

    private func ownClaim(_ slot: Int) -> TopicClaim {
        TopicClaim(term: groups[slot].raft?.currentTerm ?? .zero, round: states[slot].claimRound)
    }

    /// Tells the topic's leader that somebody follows it here.
    private func sayUse(_ slot: Int) {
        guard states[slot].lastUse + Self.useInterval <= shard.now else { return }
        states[slot].lastUse = shard.now
        guard !groups[slot].isLeader, let leader = groups[slot].leader,
            let place = peers.index(of: leader), peers[place].openLink != nil
        else { return }
        links.send(.topicUse(groups[slot].id), to: place)
    }

    package func noteUse(of group: GroupID) {
        guard let slot = groups.slotOfGroup[group] else { return }
        states[slot].lastUse = shard.now
    }

    /// Whether nothing has happened for as long, by this leader's time and by log time.
    private func isIdle(_ slot: Int, for idle: UInt64) -> Bool {
        guard let elected = groups[slot].electedAt else { return false }
        let since = max(elected, states[slot].lastUse)
        guard shard.now.since(since).nanoseconds > idle else { return false }
        guard let last = groups[slot].lastMessageTime else { return true }
        let now = clocks.agingTime(of: last, slot)
        return now.rawValue > last.rawValue && now.rawValue - last.rawValue > idle
    }

    /// Forgets the state of a slot, which now holds another group or none.
    func reset(_ slot: Int) { states.store(State(), at: slot) }

    /// Restarts the idle time of a topic.
    package func markUsed(_ slot: Int) { states[slot].lastUse = shard.now }
}
