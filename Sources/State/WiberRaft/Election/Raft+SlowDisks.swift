import WiberBase

/// Timeouts that grow while disks are slow (docs/design/elections.md#slow-is-not-dead).
///
/// Heartbeats never wait for a disk, so they tell a slow voter from a dead one. None of these rules
/// applies while all disks are fast, and each has a limit for disks that never finish.
extension Raft {
    /// The longest that a leader waits for busy disks before it gives up a transfer or steps down.
    private static let busyWaitMax = Instant.Span.seconds(30)

    private func disks(_ liveness: Liveness) -> PeerDisks {
        PeerDisks(liveness: liveness, silenceMax: options.electionTimeoutMax, now: now)
    }

    /// Starts the time for which a candidate waits for votes that are being written.
    mutating func allowForSlowVoters() {
        election.slowVotersUntil = now + election.slowVoterWait(ownSync: persistence.slowSync)
        // If this node's disk is slow, the voters' disks probably are too.
        if let took = persistence.slowSync {
            election.deadline = election.deadline + min(took, Self.busyWaitMax)
        }
    }

    /// Whether this candidate would win with the votes that busy disks may still be writing.
    func awaitsSlowVoters(_ liveness: Liveness) -> Bool {
        guard role == .candidate, isHardStateDurable, now < election.slowVotersUntil else {
            return false
        }
        return configuration.isQuorum { node in
            election.granted.contains(node)
                || !election.refused.contains(node) && disks(liveness).isBusy(node)
        }
    }

    /// The candidate that this node has backed, while a slow disk may still be delaying its
    /// election.
    func awaitedFavorite(_ liveness: Liveness) -> NodeID? {
        leader == nil ? election.favorite?.awaited(configuration.voters, disks(liveness)) : nil
    }

    /// Discards the pre-votes that waited behind a slow write of the hard state.
    ///
    /// They would leave together with the vote, and start a new term just as this one gets a
    /// leader.
    mutating func discardStalePreVotes() {
        persistence.held.removeAll { $0.message.belongsToPreVote }
        guard role == .preCandidate || role == .follower && leader == nil else { return }
        armElection()
        if role == .preCandidate { election.resend = election.deadline }
    }

    /// Whether this leader and the live voters with fast disks are a quorum.
    ///
    /// While the leader's own disk is busy, a follower that was slow with the same entries does not
    /// count as fast, because it would lead no better.
    func hasQuorumOfFastDisks(_ liveness: Liveness) -> Bool {
        var span = PeerDisks.busySpan
        if liveness.wasOwnDiskStalled(within: PeerDisks.busySpan, at: now) {
            span = min((now + options.stallTimeout).since(leadership.progressed), Self.busyWaitMax)
        }
        return configuration.isQuorum { node in
            node == id || disks(liveness).isFast(node, for: span)
        }
    }

    /// Whether an overdue transfer goes on, because its target's disk is as slow as the leader's.
    func isWorthContinuing(_ transfer: Transfer, _ liveness: Liveness) -> Bool {
        now.since(transfer.began) < Self.busyWaitMax && disks(liveness).isBusy(transfer.target)
            && liveness.wasOwnDiskStalled(within: Self.busyWaitMax, at: now)
    }
}

extension Election {
    /// Doubles with each term without a leader, and allows for this node's own slow sync.
    fileprivate func slowVoterWait(ownSync: Instant.Span?) -> Instant.Span {
        let doublings = UInt64(min(max(0, leaderlessTerms - 1), 5))
        let wait = max(.seconds(2 << doublings), ownSync?.scaled(by: 4) ?? .seconds(0))
        return min(wait, .seconds(64))
    }
}

extension RaftMessage {
    fileprivate var belongsToPreVote: Bool {
        if case .voteRequest(let request) = self { return request.isPreVote }
        if case .voteResponse(let response) = self { return response.isPreVote }
        return false
    }
}

/// The state of other nodes' disks, as their heartbeats report it.
struct PeerDisks {
    /// A disk that stalled this recently still counts as busy.
    static let busySpan = Instant.Span.seconds(1)

    let liveness: Liveness
    let silenceMax: Instant.Span
    let now: Instant

    func isAlive(_ node: NodeID) -> Bool { liveness[node].map { $0 + silenceMax > now } ?? false }

    func isBusy(_ node: NodeID) -> Bool {
        isAlive(node) && liveness.wasDiskStalled(node, within: Self.busySpan, at: now)
    }

    func isFast(_ node: NodeID, for span: Instant.Span) -> Bool {
        isAlive(node) && !liveness.wasDiskStalled(node, within: span, at: now)
    }
}
