import WiberBase
import WiberRaft
import WiberShardContext
import WiberTransport

/// Chooses the groups that may campaign, on a node with many groups
/// (docs/design/elections.md#paced-failover).
///
/// A campaign starts only when an earlier one has ended, so the elections take as long as the
/// slowest node needs. Safety never depends on when a campaign starts.
final class CampaignPacer {
    /// A group whose election timeout has passed.
    struct Waiting {
        let slot: GroupSlot
        let since: Instant
        /// Whether a client waits for the group's leader.
        let isAwaited: Bool
    }

    /// The order in which waiting groups campaign.
    private enum Rank: Int, CaseIterable {
        case awaitedAndOwn, awaited, inUse, own, leftOver
    }

    /// The campaigns in progress at a time; awaited groups may use as many again.
    private static let window = 128
    /// The time after which a campaign gives up its place, although it goes on.
    private static let placeTime = Instant.Span.seconds(1)
    /// The pause before a campaign's first retry, and before a node helps with another's share.
    private static let pause = Instant.Span.milliseconds(200)
    private static let doublingsMax: UInt64 = 4
    /// The longest time for which a group is left to another node that is winning elections.
    private static let shareTimeMax = Instant.Span.seconds(10)

    private let shard: ShardContext
    private let peers: PeerTable
    private let groups: GroupTable

    private var running: [(slot: GroupSlot, until: Instant)] = []
    /// The back-off of each group's campaign.
    private var retries = TypedArray<GroupSlot, (notBefore: Instant, count: UInt64)>()
    /// When another node has last won an election.
    private var lastForeignWin = Instant.zero
    /// The number of groups that the last call of ``choose(from:hasBacklog:)`` has left waiting.
    private(set) var waitingCount = 0

    init(_ shard: ShardContext, _ peers: PeerTable, _ groups: GroupTable) {
        self.shard = shard
        self.peers = peers
        self.groups = groups
    }

    func reset(_ slot: GroupSlot) { retries.store((.zero, 0), at: slot) }

    func roleChanged(_ change: RoleChange, in slot: GroupSlot) {
        guard change.leader != nil else { return }
        reset(slot)
        if change.role != .leader { lastForeignWin = shard.now }
    }

    /// Whether the pause before a campaign's next attempt is over.
    func mayRetry(_ slot: GroupSlot) -> Bool { retries[slot].notBefore <= shard.now }

    /// Begins the pause before the next attempt, which doubles until the group has a leader.
    func didAttempt(_ slot: GroupSlot) {
        let count = retries[slot].count
        let pause = Self.pause.nanoseconds << min(count, Self.doublingsMax)
        // The random part separates two candidates that have split the vote.
        let wait = Instant.Span(nanoseconds: pause + shard.random.next() % pause)
        retries[slot] = (shard.now + wait, count + 1)
    }

    /// Gives a new campaign a place, until its leader has committed an entry or it has failed.
    func didStart(_ slot: GroupSlot) {
        running.append((slot, shard.now + Self.placeTime.scaled(by: UInt64(peers.slowness))))
    }

    /// Returns the groups that may start now, the most urgent first.
    ///
    /// A node that `hasBacklog` of messages starts fewer campaigns.
    func choose(from waiting: [Waiting], hasBacklog: Bool) -> [GroupSlot] {
        running.removeAll { slot, until in
            let group = groups[slot]
            let isOpen = group.isCampaigning || group.isLeader && !group.isTermCommitted
            return !isOpen || until <= shard.now
        }
        let slowness = peers.slowness
        let window = max(4, Self.window / slowness / (hasBacklog ? 4 : 1))
        let helpAfter = Self.pause.scaled(by: UInt64(slowness))
        var ranked = Rank.allCases.map { _ in [GroupSlot]() }
        for group in waiting where group.isAwaited || running.count < window {
            if let rank = rank(of: group, helpAfter) { ranked[rank.rawValue].append(group.slot) }
        }
        // The node whose share this is takes the same groups from the other end.
        ranked[Rank.leftOver.rawValue].reverse()
        var chosen: [GroupSlot] = []
        for rank in Rank.allCases {
            let places = rank.rawValue <= Rank.awaited.rawValue ? 2 * window : window
            chosen += ranked[rank.rawValue].prefix(max(0, places - running.count - chosen.count))
        }
        waitingCount = waiting.count - chosen.count
        return chosen
    }

    /// Returns `nil` while the group is left to another node.
    private func rank(of waiting: Waiting, _ helpAfter: Instant.Span) -> Rank? {
        let group = groups[waiting.slot]
        let isOwn = isOwn(group)
        if waiting.isAwaited { return isOwn ? .awaitedAndOwn : .awaited }
        if isOwn { return group.inUseUntil > shard.now ? .inUse : .own }
        // The other node may be unable to win, for example because its log is behind.
        let isLeft =
            shard.now.since(max(waiting.since, lastForeignWin)) > helpAfter
            || shard.now.since(waiting.since) > Self.shareTimeMax
        return isLeft ? .leftOver : nil
    }

    /// Whether a group is in this node's share, which keeps the nodes from splitting the votes.
    private func isOwn(_ group: Group) -> Bool {
        let lost = group.leader
        let nodes = group.replicas.lazy.filter { [peers] in $0.node != lost && peers.isUp($0) }
        let count = UInt64(nodes.count)
        guard count > 0 else { return true }
        let choice = (group.id.rawValue &* 0x9e37_79b9_7f4a_7c15) >> 32
        return nodes.dropFirst(Int(choice % count)).first?.node == shard.selfID
    }
}
