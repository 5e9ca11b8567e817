import WiberBase

/// A node's election timers, and the votes of its current campaign.
struct Election: Sendable {
    /// When to start a pre-vote, or to retry the campaign.
    var deadline = Instant.distantFuture
    /// When to repeat the request to voters that have not replied.
    var resend = Instant.distantFuture
    /// The earliest time to campaign after this node stepped down because replication stalled.
    var notBefore = Instant.zero
    /// Until this time, the node defers to a candidate to which it just granted a pre-vote.
    var deferUntil = Instant.zero
    /// The number of terms that have begun since a leader was last known.
    ///
    /// Each one lengthens the election timeout, until even slow disks have time to sync a vote.
    var leaderlessTerms = 0
    /// Until this time, a candidate waits for voters whose disks are busy.
    var slowVotersUntil = Instant.zero
    var stalls = StallBackoff()
    var favorite: SlowFavorite?
    /// Whether the leader asked for this election as part of a transfer.
    var isTransfer = false
    var granted: [NodeID] = []
    var refused: [NodeID] = []

    mutating func clearVotes() {
        granted.removeAll(keepingCapacity: true)
        refused.removeAll(keepingCapacity: true)
        isTransfer = false
    }
}

/// Election timeouts and campaigns (Raft §5.2; PreVote: Raft thesis §9.6).
extension Raft {
    /// Whether this node is a voter in the committed configuration or a later one, and so may lead.
    ///
    /// An uncommitted change may remove the node with the longest log, so that no other node can
    /// win. That node is then elected once more and finishes the change (Raft thesis §4.2.2).
    @inline(__always) var isPromotable: Bool { log.hasVoter(id) && currentTerm < Self.termMax }

    /// The term of this node's next campaign; with divided terms, the next one assigned to it.
    var nextTerm: Term {
        if Mutant.termsShared.isOn { return currentTerm.next }
        guard areTermsDivided, let voterIndex = configuration.voters.firstIndex(of: id)
        else { return currentTerm.next }
        let count = UInt64(configuration.voters.count)
        let others = (UInt64(voterIndex) + count - currentTerm.rawValue % count) % count
        return Term(currentTerm.rawValue + 1 + others)
    }

    /// The extra delay before a node with a lower priority campaigns.
    private var priorityDelay: Instant.Span {
        let steps = UInt64(RaftOptions.priorityMax - min(options.priority, RaftOptions.priorityMax))
        return Instant.Span(nanoseconds: options.electionTimeoutMin.nanoseconds / 2 * steps)
    }

    /// Restarts the election timeout, which doubles with each further term without a leader.
    mutating func armElection() {
        let doublings = min(max(0, election.leaderlessTerms - 1), RaftOptions.electionDoublingsMax)
        let timeout = random(options.electionTimeoutMin, options.electionTimeoutMax)
        let longer = Instant.Span(nanoseconds: timeout.nanoseconds << UInt64(doublings))
        election.deadline = max(now + longer + priorityDelay, election.notBefore)
    }

    /// Sets a short random election timeout, for when the leader is known to be gone.
    mutating func armQuickElection() {
        let timeout = random(.milliseconds(10), .milliseconds(50))
        election.deadline = max(now + timeout + priorityDelay, election.notBefore)
    }

    /// Becomes a follower, and persists `term` if it is newer.
    mutating func follow(term: Term, leader: NodeID?, _ effects: inout [Effect]) {
        adopt(term: term, leader: leader, &effects)
        persist(&effects)
        report(&effects)
    }

    /// Becomes a follower without persisting yet, so that a vote can share the write.
    mutating func adopt(term: Term, leader: NodeID?, _ effects: inout [Effect]) {
        if Mutant.voteCleared.isOn, term <= currentTerm { hardState.votedFor = .zero }
        if term > currentTerm {
            hardState = HardState(term: term)
            verifiedIndex = .zero
            acknowledgedIndex = .zero
            election.leaderlessTerms += 1
        }
        if leader != nil { election.leaderlessTerms = 0 }
        endLeadership(hasSuccessor: true, &effects)
        role = .follower
        self.leader = leader
        leaderHeard = now
        isLeaderLinkEnded = false
        election.clearVotes()
        armElection()
    }

    /// When the leader's last message or heartbeat arrived, or `nil` if not within `span`.
    ///
    /// Heartbeats count only while the leader is a voter, because a removed leader still sends
    /// them.
    func lastLeaderContact(within span: Instant.Span, _ liveness: Liveness) -> Instant? {
        guard let leader, !isLeaderLinkEnded else { return nil }
        var heard = leaderHeard
        if configuration.isVoter(leader), let heartbeat = liveness[leader] {
            heard = max(heard, heartbeat)
        }
        return heard + span > now ? heard : nil
    }

    mutating func electionTimedOut(_ liveness: Liveness, _ effects: inout [Effect]) {
        guard now >= election.deadline, isPromotable else { return }
        guard awaitedFavorite(liveness) == nil else { return armElection() }
        // Another node may have begun its campaign while this one waited for its turn.
        if liveness.pacesCampaigns, now < election.deferUntil {
            election.deadline = election.deferUntil
            return
        }
        let timeout = random(options.electionTimeoutMin, options.electionTimeoutMax)
        if let heard = lastLeaderContact(within: timeout, liveness) {
            election.deadline = heard + timeout + priorityDelay
            return
        }
        preCampaign(&effects)
    }

    mutating func candidacyTimedOut(_ liveness: Liveness, _ effects: inout [Effect]) {
        if now >= election.deadline {
            // Voters may still be syncing their votes, and a new term would invalidate those.
            let isOpen = role == .candidate && election.refused.isEmpty && !election.isTransfer
            guard isOpen || awaitsSlowVoters(liveness) else {
                guard awaitedFavorite(liveness) != nil else { return preCampaign(&effects) }
                armElection()
                election.resend = election.deadline
                return
            }
            armElection()
            return requestVotes(&effects)
        }
        if now >= election.resend { requestVotes(&effects) }
    }

    mutating func campaignAtOnce(_ effects: inout [Effect]) {
        guard isPromotable, role == .follower || role == .preCandidate, leader == nil else {
            return
        }
        // A new group has no leader to disrupt, so the pre-vote is unnecessary.
        if currentTerm == .zero, lastIndex == .zero {
            campaign(isTransfer: false, &effects)
        } else {
            preCampaign(&effects)
        }
    }

    /// Starts a pre-vote, or the election itself if this node is the sole voter.
    mutating func preCampaign(_ effects: inout [Effect]) {
        guard isPromotable else { return }
        if Mutant.preVoteSkipped.isOn { return campaign(isTransfer: false, &effects) }
        if configuration.isSoleVoter(id) { return campaign(isTransfer: false, &effects) }
        role = .preCandidate
        leader = nil
        election.clearVotes()
        election.granted.append(id)
        armElection()
        report(&effects)
        requestVotes(&effects)
    }

    /// Starts a new term and persists the node's own vote, before any votes are requested.
    mutating func campaign(isTransfer: Bool, _ effects: inout [Effect]) {
        hardState = HardState(term: nextTerm, votedFor: id)
        verifiedIndex = .zero
        acknowledgedIndex = .zero
        role = .candidate
        leader = nil
        election.clearVotes()
        election.isTransfer = isTransfer
        election.leaderlessTerms += 1
        // No timeout runs until the vote is durable, because a new term would only need another
        // sync.
        election.resend = .distantFuture
        election.deadline = .distantFuture
        persist(&effects)
        report(&effects)
        if Mutant.candidacyBeforeSync.isOn {
            persistence.durable = hardState
            candidacyDurable(&effects)
        }
    }

    /// Counts the node's own vote now that it is durable, and requests the other votes.
    mutating func candidacyDurable(_ effects: inout [Effect]) {
        guard !election.granted.contains(id) else { return }
        election.granted.append(id)
        armElection()
        allowForSlowVoters()
        if configuration.isQuorum({ election.granted.contains($0) }) {
            return becomeLeader(&effects)
        }
        requestVotes(&effects)
    }

    /// Sends a request to every voter that has not replied.
    mutating func requestVotes(_ effects: inout [Effect]) {
        election.resend = now + options.voteRetryInterval
        for node in configuration.voters { requestVote(node, &effects) }
        for node in configuration.outgoing ?? [] where !configuration.voters.contains(node) {
            requestVote(node, &effects)
        }
    }

    mutating func requestVote(_ node: NodeID, _ effects: inout [Effect]) {
        guard node != id, !election.granted.contains(node), !election.refused.contains(node) else {
            return
        }
        let isPreVote = role == .preCandidate
        let request = VoteRequest(
            term: isPreVote ? nextTerm : currentTerm,
            last: lastEntry,
            isPreVote: isPreVote,
            isTransfer: election.isTransfer
        )
        send(.voteRequest(request), to: node, &effects)
    }
}
