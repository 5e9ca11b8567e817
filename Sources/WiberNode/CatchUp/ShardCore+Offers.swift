import WiberBase
import WiberLog
import WiberRaft
import WiberWire

/// A leader does not read closed segments for a follower that lacks many bytes of them: the follower
/// fetches them from any replica, while the leader's appends to others go on.
extension ShardCore {
    /// Whether a follower was told to fetch what it lacks; otherwise it is to be sent it.
    func offersSegments(_ slot: Int, _ replication: Replication) -> Bool {
        let id = groups[slot].id
        guard let place = place(of: replication.node), peers[place].openLane != nil,
            let gap = store.closedSpan(id, from: replication.first),
            gap.bytes >= UInt64(limits.catchUpBytes)
        else { return false }
        var offer =
            peers[place].offers[id]
            ?? PullOffer(first: replication.first, since: time.now, said: .zero)
        guard offer.refusedUntil <= time.now else { return false }
        defer { peers[place].offers[id] = offer }
        if replication.first != offer.first || offer.refusedUntil > .zero {
            offer.first = replication.first
            offer.since = time.now
            offer.refusedUntil = .zero
        } else if time.now.since(offer.since) > limits.catchUpPatience,
            !isFetching(place) || !groups[slot].isTermCommitted
        {
            // It cannot, or nobody whom it reaches has it; or the topic stands still without it.
            offer.refusedUntil = time.now + limits.catchUpRefusal
            return false
        }
        offer.growth.note(groups[slot].proposedBytes, at: time.now)
        let isPaced = !publishLoad.isIdle
        let paced = Instant.Span(
            nanoseconds: catchUpPace.stretched(limits.catchUpPause.nanoseconds)
        )
        let pause = isPaced ? paced.scaled(by: offersUnderWay) : .milliseconds(20)
        offer.waiting = replication
        guard time.now.since(offer.said) >= pause, !isPaced || catchUpPace.mayOffer(at: time.now)
        else { return true }
        let trip = peers[place].shortestTrip
        offer.waiting = nil
        offer.said = time.now
        catchUpPace.offered()
        counters.catchUpOffers += 1
        counters.catchUpPacedOffers += isPaced ? 1 : 0
        sendFrame(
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
                            limits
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
        peers[place].offers.values.contains { [now = time.now] offer in
            now.since(offer.since) <= limits.catchUpPatience
        }
    }

    /// Offers that were put off so that others can publish.
    func sweepOffers() {
        for place in peers.indices {
            for id in peers[place].offers.keys.sorted() {
                guard let waiting = peers[place].offers[id]?.waiting else { continue }
                guard let slot = slotOfGroup[id], groups[slot].isLeader,
                    groups[slot].raft?.currentTerm == waiting.request.term
                else {
                    peers[place].offers[id]?.waiting = nil
                    continue
                }
                _ = offersSegments(slot, waiting)
            }
        }
    }

    /// Whether an offer was put off.
    var hasWaitingOffers: Bool {
        peers.contains { $0.offers.values.contains { $0.waiting != nil } }
    }

    /// Others that were made an offer lately, and this one; a node takes only so many up.
    private var offersUnderWay: UInt64 {
        let recent = peers.lazy.flatMap(\.offers.values).count { [now = time.now] offer in
            now.since(offer.said) < .seconds(1)
        }
        return UInt64(min(max(1, recent), PullTask.countMax))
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
