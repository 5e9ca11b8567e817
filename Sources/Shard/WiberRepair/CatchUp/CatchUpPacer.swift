package import WiberBase
import WiberLog
import WiberPeerProtocol
import WiberRaft
package import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// Tells followers to fetch closed segments, at a rate that spares publishers.
///
/// A leader does not read closed segments for a follower that is far behind. It sends an *offer*,
/// and the follower's ``SegmentFetcher`` fetches the entries from any replica
/// (docs/design/repair.md#fetching-segments). While clients publish, each offer covers only one
/// small step, unless the follower would then advance less than twice as fast as its topic grows
/// (docs/design/repair.md#lagging-replicas).
package final class CatchUpPacer {
    private let shard: ShardContext
    private let log: LogScheduler
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let throttle: CatchUpThrottle

    private var publishLoad = PublishLoad()
    private var pace = CatchUpPace()
    /// The offers that this node has made as a leader, by peer index and group.
    private var offers: [PeerIndex: [GroupID: FetchOffer]] = [:]
    private var counters = Counters()

    private struct Counters {
        var offers: UInt64 = 0
        var pacedOffers: UInt64 = 0
    }

    init(_ lower: RepairDependencies, _ throttle: CatchUpThrottle) {
        shard = lower.shard
        log = lower.storage.log
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        self.throttle = throttle
    }

    // MARK: Offers

    /// Offers closed segments to a follower, now or after a pause.
    ///
    /// - Returns: `false` if the leader must send the entries itself.
    package func offersSegments(_ slot: GroupSlot, _ replication: Replication) -> Bool {
        let id = groups[slot].id
        guard let peerIndex = peers.index(of: replication.node), peers[peerIndex].openLink != nil,
            let gap = log.groups.closedSpan(id, from: replication.first),
            gap.bytes >= UInt64(shard.limits.catchUpBytes)
        else { return false }
        var offer =
            offers[peerIndex]?[id]
            ?? FetchOffer(first: replication.first, since: shard.now, sentAt: .zero)
        guard offer.refusedUntil <= shard.now else { return false }
        defer { offers[peerIndex, default: [:]][id] = offer }
        if replication.first != offer.first || offer.refusedUntil > .zero {
            offer.first = replication.first
            offer.since = shard.now
            offer.refusedUntil = .zero
        } else if shard.now.since(offer.since) > shard.limits.catchUpPatience,
            !isMakingProgress(peerIndex) || !groups[slot].isTermCommitted
        {
            // The follower cannot fetch the entries, or the topic cannot commit without it.
            offer.refusedUntil = shard.now + shard.limits.catchUpRefusal
            return false
        }
        let isPaced = !publishLoad.isIdle && !throttle.needsFullSpeed(replication.node, slot)
        let paced = Instant.Span(
            nanoseconds: pace.stretched(shard.limits.catchUpPause.nanoseconds)
        )
        let pause = isPaced ? paced.scaled(by: recentOfferCount) : .milliseconds(20)
        offer.postponed = replication
        guard shard.now.since(offer.sentAt) >= pause, !isPaced || pace.mayOffer(at: shard.now)
        else { return true }
        let trip = peers[peerIndex].shortestTrip
        offer.postponed = nil
        offer.sentAt = shard.now
        pace.offered()
        counters.offers += 1
        counters.pacedOffers += isPaced ? 1 : 0
        links.send(
            .catchUpOffer(
                CatchUpOffer(
                    group: id,
                    term: replication.request.term,
                    previous: replication.request.previous,
                    through: isPaced
                        ? pace.stepEnd(of: gap, from: replication.first, over: trip, shard.limits)
                        : gap.through,
                    bytes: gap.bytes
                )
            ),
            to: peerIndex
        )
        return true
    }

    /// Forgets the offers to a peer whose link has been reset.
    package func dropOffers(to peerIndex: PeerIndex) { offers[peerIndex] = nil }

    /// Forgets the offers of a replica that is being removed.
    func forget(_ group: GroupID) {
        for peerIndex in offers.keys.sorted() { offers[peerIndex]?[group] = nil }
    }

    /// Whether throttling has postponed an offer.
    var hasPostponedOffers: Bool {
        offers.values.contains { $0.values.contains { $0.postponed != nil } }
    }

    /// Measures the publish load, adapts the rate, and makes the offers that were postponed.
    func sweep() {
        publishLoad.sample(log.appendedBytes, at: shard.now)
        pace.sweep(at: shard.now)
        retryPostponedOffers()
    }

    /// Makes the offers that throttling has postponed, if this node still leads in the same term.
    private func retryPostponedOffers() {
        for peerIndex in offers.keys.sorted() {
            for id in (offers[peerIndex] ?? [:]).keys.sorted() {
                guard let postponed = offers[peerIndex]?[id]?.postponed else { continue }
                guard let slot = groups.slotOfGroup[id], groups[slot].isLeader,
                    groups[slot].raft?.currentTerm == postponed.request.term
                else {
                    offers[peerIndex]?[id]?.postponed = nil
                    continue
                }
                _ = offersSegments(slot, postponed)
            }
        }
    }

    /// Whether a peer has recently advanced in any offered topic.
    ///
    /// A peer fetches only a few topics at once, so the others may be waiting for their turn.
    private func isMakingProgress(_ peerIndex: PeerIndex) -> Bool {
        (offers[peerIndex] ?? [:]).values.contains { [now = shard.now] offer in
            now.since(offer.since) <= shard.limits.catchUpPatience
        }
    }

    /// The number of offers that share the rate: those of the last second, from 1 to the fetch
    /// limit.
    private var recentOfferCount: UInt64 {
        let recent = offers.values.lazy.flatMap(\.values).count { [now = shard.now] offer in
            now.since(offer.sentAt) < .seconds(1)
        }
        return UInt64(min(max(1, recent), SegmentFetch.countMax))
    }

    // MARK: Commit latency

    /// Starts timing the commit of a chunk of messages.
    package func appended(_ index: LogIndex, of group: GroupID) {
        pace.appended(index, of: group, at: shard.now)
    }

    /// Records the time that a commit has taken.
    package func committed(through index: LogIndex, of group: GroupID) {
        guard let took = pace.committed(group, through: index, at: shard.now) else { return }
        publishLoad.waited(took)
    }

    // MARK: Metrics

    var metrics: [Metric] {
        [
            .counter(
                "wiber_catch_up_offers_total",
                "Catch-up offers that told a follower to fetch closed segments.",
                counters.offers
            ),
            .counter(
                "wiber_catch_up_paced_offers_total",
                "Catch-up offers that were throttled because clients were publishing.",
                counters.pacedOffers
            ),
            Metric(
                name: "wiber_catch_up_pace_ratio",
                help: "Throttled catch-up rate, 0.2 to 16, in units of 512 KiB per 20 ms.",
                kind: .gauge,
                labels: [],
                value: Double(pace.percent) / 100
            ),
        ]
    }
}
