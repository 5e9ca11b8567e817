package import WiberBase
import WiberLog
import WiberRaft
package import WiberReplica
import WiberShard
import WiberStorage
import WiberTransport
import WiberWire

/// Tells followers to fetch closed segments, at a rate that spares publishers.
///
/// A leader does not read closed segments for a follower that lacks many bytes of them: the follower
/// fetches them from any replica, while the leader's appends to others go on.
package final class CatchUpPacer {
    private let shard: ShardContext
    private let log: LogScheduler
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable

    private var publishLoad = PublishLoad()
    private var catchUpPace = CatchUpPace()
    /// The offers that this node has made as a leader, by peer index and group.
    private var offers: [Int: [GroupID: FetchOffer]] = [:]
    private var counters = Counters()

    private struct Counters {
        var catchUpOffers: UInt64 = 0
        var catchUpPacedOffers: UInt64 = 0
    }

    init(_ lower: RepairDependencies) {
        shard = lower.shard
        log = lower.storage.log
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
    }

    /// Whether a follower was told to fetch what it lacks; otherwise it is to be sent it.
    package func offersSegments(_ slot: Int, _ replication: Replication) -> Bool {
        let id = groups[slot].id
        guard let place = peers.index(of: replication.node), peers[place].openLink != nil,
            let gap = log.store.closedSpan(id, from: replication.first),
            gap.bytes >= UInt64(shard.limits.catchUpBytes)
        else { return false }
        var offer =
            offers[place]?[id]
            ?? FetchOffer(first: replication.first, since: shard.now, said: .zero)
        guard offer.refusedUntil <= shard.now else { return false }
        defer { offers[place, default: [:]][id] = offer }
        if replication.first != offer.first || offer.refusedUntil > .zero {
            offer.first = replication.first
            offer.since = shard.now
            offer.refusedUntil = .zero
        } else if shard.now.since(offer.since) > shard.limits.catchUpPatience,
            !isFetching(place) || !groups[slot].isTermCommitted
        {
            // It cannot, or nobody whom it reaches has it; or the topic stands still without it.
            offer.refusedUntil = shard.now + shard.limits.catchUpRefusal
            return false
        }
        offer.growth.note(groups[slot].proposedBytes, at: shard.now)
        let isPaced = !publishLoad.isIdle
        let paced = Instant.Span(
            nanoseconds: catchUpPace.stretched(shard.limits.catchUpPause.nanoseconds)
        )
        let pause = isPaced ? paced.scaled(by: offersUnderWay) : .milliseconds(20)
        offer.waiting = replication
        guard shard.now.since(offer.said) >= pause, !isPaced || catchUpPace.mayOffer(at: shard.now)
        else { return true }
        let trip = peers[place].shortestTrip
        offer.waiting = nil
        offer.said = shard.now
        catchUpPace.offered()
        counters.catchUpOffers += 1
        counters.catchUpPacedOffers += isPaced ? 1 : 0
        links.send(
            .catchUpOffer(
                CatchUpOffer(
                    group: id,
                    term: replication.request.term,
                    previous: replication.request.previous,
                    through: isPaced
                        ? catchUpPace.step(
                            of: gap,
                            from: replication.first,
                            over: trip,
                            offer.growth,
                            shard.limits
                        )
                        : gap.through,
                    bytes: gap.bytes
                )
            ),
            to: place
        )
        return true
    }

    /// Whether a node gets on with a topic that it was offered: it takes up only so many at a time.
    private func isFetching(_ place: Int) -> Bool {
        (offers[place] ?? [:]).values.contains { [now = shard.now] offer in
            now.since(offer.since) <= shard.limits.catchUpPatience
        }
    }

    /// Offers that were put off so that others can publish.
    private func sweepOffers() {
        for place in offers.keys.sorted() {
            for id in (offers[place] ?? [:]).keys.sorted() {
                guard let waiting = offers[place]?[id]?.waiting else { continue }
                guard let slot = groups.slotOfGroup[id], groups[slot].isLeader,
                    groups[slot].raft?.currentTerm == waiting.request.term
                else {
                    offers[place]?[id]?.waiting = nil
                    continue
                }
                _ = offersSegments(slot, waiting)
            }
        }
    }

    /// Whether an offer was put off.
    var hasWaitingOffers: Bool {
        offers.values.contains { $0.values.contains { $0.waiting != nil } }
    }

    /// Others that were made an offer lately, and this one; a node takes only so many up.
    private var offersUnderWay: UInt64 {
        let recent = offers.values.lazy.flatMap(\.values).count { [now = shard.now] offer in
            now.since(offer.said) < .seconds(1)
        }
        return UInt64(min(max(1, recent), SegmentFetch.countMax))
    }

    /// Measures the publish load, adapts the rate, and makes the offers that were postponed.
    func sweep() {
        publishLoad.note(log.store.appendedBytes, at: shard.now)
        catchUpPace.sweep(at: shard.now)
        sweepOffers()
    }

    /// Starts timing the commit of a chunk of messages.
    package func appended(_ index: LogIndex, of group: GroupID) {
        catchUpPace.appended(index, of: group, at: shard.now)
    }

    /// Records the time that a commit has taken.
    package func committed(through index: LogIndex, of group: GroupID) {
        guard let took = catchUpPace.committed(group, through: index, at: shard.now) else { return }
        publishLoad.waited(took)
    }

    /// Forgets the offers to a peer whose link has been reset.
    package func dropOffers(to place: Int) { offers[place] = nil }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_catch_up_offers_total",
                "Catch-up offers that told a follower to fetch closed segments.",
                counters.catchUpOffers
            ),
            .counter(
                "wiber_catch_up_paced_offers_total",
                "Catch-up offers that were throttled because clients were publishing.",
                counters.catchUpPacedOffers
            ),
            Metric(
                name: "wiber_catch_up_pace_ratio",
                help: "Throttled catch-up rate, 0.2 to 16, in units of 512 KiB per 20 ms.",
                kind: .gauge,
                labels: [],
                value: Double(catchUpPace.percent) / 100
            ),
        ]
    }
}

extension CatchUpPace {
    /// The last entry of a part that does not hurt those that publish.
    ///
    /// There are two ways there and back from one part to the next: a node that is far away gets as
    /// much more at a time, or it would never catch up.
    fileprivate func step(
        of gap: (through: LogIndex, bytes: UInt64),
        from first: LogIndex,
        over roundTrip: Instant.Span?,
        _ growth: PublishLoad,
        _ limits: NodeLimits
    ) -> LogIndex {
        let pause = limits.catchUpPause
        let way = min(roundTrip ?? .milliseconds(0), .seconds(1)).nanoseconds
        let least =
            max(
                UInt64(limits.catchUpStepBytes),
                stretched(growth.fetchable(in: pause))
            )
            * (1 + 2 * way / max(1, pause.nanoseconds))
        let most = max(least, UInt64(limits.catchUpStepBytes) * percent / 100)
        guard gap.bytes > most, gap.through > first else { return gap.through }
        // Entries are of about the same size, or it takes some more steps.
        let entries = (gap.through.rawValue - first.rawValue) / max(1, gap.bytes / most)
        return min(gap.through, LogIndex(first.rawValue + entries))
    }
}
