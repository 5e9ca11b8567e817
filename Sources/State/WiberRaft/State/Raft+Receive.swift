import WiberBase

/// Handles messages from other nodes.
///
/// Their contents are untrusted: an invalid message is dropped and never causes a trap.
extension Raft {
    /// The highest valid term, chosen so that incrementing a term cannot overflow.
    static let termMax = Term(1 << 62)
    /// The furthest that a valid message's term can be ahead of this node's term.
    private static let termLeapMax: UInt64 = 1 << 40

    mutating func receive(
        _ message: RaftMessage,
        _ node: NodeID,
        _ liveness: Liveness,
        _ effects: inout [Effect]
    ) {
        guard node != id, node != .zero, message.term <= Self.termMax,
            message.term.rawValue <= currentTerm.rawValue &+ Self.termLeapMax
        else { return }
        switch message {
        case .voteRequest(let request): voteRequested(request, node, liveness, &effects)
        case .voteResponse(let response): voteAnswered(response, node, &effects)
        case .append(let request):
            guard followLeader(node, request.term, &effects) else { return }
            appendRequested(request, node, &effects)
        case .appendResponse(let response):
            guard response.term <= currentTerm else {
                return followNewerTerm(response.term, &effects)
            }
            if response.term == currentTerm { appendAnswered(response, node, &effects) }
        case .timeoutNow(let term):
            guard followLeader(node, term, &effects) else { return }
            if isPromotable { campaign(isTransfer: true, &effects) }
        case .stepDown(let term): leaderSteppedDown(node, term, &effects)
        case .confirm(let term, let round):
            guard followLeader(node, term, &effects) else { return }
            send(.confirmed(term, round: round), to: node, &effects)
        case .confirmed(let term, let round):
            guard term <= currentTerm else { return followNewerTerm(term, &effects) }
            if term == currentTerm { confirmed(round, node, &effects) }
        }
    }

    /// Accepts `node` as the leader of `term`, unless the term is stale or has another leader.
    ///
    /// A stale leader gets a rejection with the current term. Otherwise leader stickiness would
    /// lock out a node whose term is ahead of the leader's.
    ///
    /// - Returns: Whether `node` is the leader of the current term.
    private mutating func followLeader(
        _ node: NodeID,
        _ term: Term,
        _ effects: inout [Effect]
    ) -> Bool {
        guard term >= currentTerm else {
            let answer = AppendResponse(
                term: currentTerm,
                isRejected: true,
                match: .zero,
                verified: .zero
            )
            send(.appendResponse(answer), to: node, &effects)
            return false
        }
        guard term > .zero else { return false }
        if term > currentTerm {
            follow(term: term, leader: node, &effects)
        } else if leader != node {
            guard role != .leader, leader == nil else { return false }
            follow(term: term, leader: node, &effects)
        }
        leaderHeard = now
        isLeaderLinkEnded = false
        return true
    }

    /// Becomes a follower in a newer term that has no known leader.
    private mutating func followNewerTerm(_ term: Term, _ effects: inout [Effect]) {
        let wasLeader = role == .leader
        if wasLeader {
            // Tell the followers before the term changes, because the new term may take long to
            // sync. Until then, leader stickiness would make them refuse votes.
            for peer in peers { send(.stepDown(currentTerm), to: peer.node, &effects) }
        }
        follow(term: term, leader: nil, &effects)
        if wasLeader { armQuickElection() }
    }

    private mutating func leaderSteppedDown(
        _ node: NodeID,
        _ term: Term,
        _ effects: inout [Effect]
    ) {
        if term > currentTerm { follow(term: term, leader: nil, &effects) }
        guard term == currentTerm, role == .follower, leader == nil || leader == node else {
            return
        }
        leader = nil
        armQuickElection()
    }
}
