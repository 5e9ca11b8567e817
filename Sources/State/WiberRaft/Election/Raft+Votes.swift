import WiberBase

/// Granting and counting votes (Raft §5.2, §5.4.1).
extension Raft {
    mutating func voteRequested(
        _ request: VoteRequest,
        _ node: NodeID,
        _ liveness: Liveness,
        _ effects: inout [Effect]
    ) {
        guard request.term >= currentTerm else {
            return answer(request, isGranted: false, to: node, &effects)
        }
        if request.term > currentTerm {
            // The known leader is obsolete if it is the candidate itself, or if the candidate has
            // an entry from a later term.
            if leader == node || role != .leader && request.last.term > currentTerm { leader = nil }
            if !request.isTransfer, isSticky(liveness) {
                return refuseWhileLed(request, node, &effects)
            }
            if !request.isPreVote { adopt(term: request.term, leader: nil, &effects) }
        }
        let isFree =
            request.term > currentTerm || hardState.votedFor == node
            || (hardState.votedFor == .zero && leader == nil)
        var isUpToDate = request.last >= lastEntry
        if Mutant.upToDateSkipped.isOn { isUpToDate = true }
        let isAwaiting = awaitsSlowVoters(liveness) || awaitedFavorite(liveness) ?? node != node
        let isBusy = role == .leader || request.isPreVote && isAwaiting
        let isGranted = isFree && !isBusy && isUpToDate
        if isGranted, !request.isPreVote {
            // Only the first grant resets the timer. A candidate that cannot receive replies would
            // otherwise delay this node forever.
            if hardState.votedFor != node {
                hardState.votedFor = node
                if role == .preCandidate { role = .follower }
                armElection()
            }
        } else if isGranted {
            election.deferUntil =
                now + Instant.Span(nanoseconds: options.electionTimeoutMin.nanoseconds / 2)
        }
        if isGranted { election.favor(node, by: request, persistence, at: now) }
        persist(&effects)
        report(&effects)
        answer(request, isGranted: isGranted, to: node, &effects)
    }

    /// Whether the leader is alive, so that an election would only disrupt it (Raft thesis §4.2.3).
    private func isSticky(_ liveness: Liveness) -> Bool {
        if Mutant.leaderNotSticky.isOn { return false }
        return role == .leader
            || lastLeaderContact(within: options.electionTimeoutMin, liveness) != nil
    }

    /// Rejects a pre-vote, or ignores a vote request, without adopting the candidate's term.
    ///
    /// A leader also probes the candidate. The candidate then follows it again or, if its term is
    /// higher, makes the leader step down. Otherwise the candidate would be stuck forever.
    private mutating func refuseWhileLed(
        _ request: VoteRequest,
        _ node: NodeID,
        _ effects: inout [Effect]
    ) {
        if request.isPreVote { answer(request, isGranted: false, to: node, &effects) }
        if role == .leader, let peerIndex = indexOfPeer(node) {
            peers[peerIndex].isReachable = true
            unreachable.removeAll { $0 == node.node }
            restartProbe(peerIndex, &effects)
        }
    }

    private mutating func answer(
        _ request: VoteRequest,
        isGranted: Bool,
        to node: NodeID,
        _ effects: inout [Effect]
    ) {
        let response = VoteResponse(
            term: isGranted ? request.term : currentTerm,
            isGranted: isGranted,
            isPreVote: request.isPreVote
        )
        if Mutant.voteBeforeSync.isOn {
            return effects.append(.send(.voteResponse(response), to: node))
        }
        send(.voteResponse(response), to: node, &effects)
    }

    mutating func voteAnswered(
        _ response: VoteResponse,
        _ node: NodeID,
        _ effects: inout [Effect]
    ) {
        let isPreGrant = response.isPreVote && response.isGranted
        guard response.term <= currentTerm || isPreGrant else {
            return follow(term: response.term, leader: nil, &effects)
        }
        guard isAnswerAwaited(response), configuration.isVoter(node),
            !election.granted.contains(node), !election.refused.contains(node)
        else { return }
        if response.isGranted {
            election.granted.append(node)
        } else {
            election.refused.append(node)
        }
        countVotes(&effects)
    }

    private func isAnswerAwaited(_ response: VoteResponse) -> Bool {
        switch role {
        case .follower, .leader: false
        case .preCandidate:
            response.isPreVote
                && response.term == (response.isGranted ? nextTerm : currentTerm)
        case .candidate:
            !response.isPreVote && response.term == currentTerm && isHardStateDurable
        }
    }

    private mutating func countVotes(_ effects: inout [Effect]) {
        var isWon = configuration.isQuorum { election.granted.contains($0) }
        if Mutant.anyVoteCounts.isOn, election.granted.count > configuration.voters.count / 2 {
            isWon = true
        }
        if isWon {
            if role == .candidate { return becomeLeader(&effects) }
            return campaign(isTransfer: false, &effects)
        }
        let isLost = !configuration.isQuorum { !election.refused.contains($0) }
        if isLost, role == .candidate {
            // The vote is split. Retry soon, after a random pause that separates the candidates.
            let pause = random(.milliseconds(50), .milliseconds(200))
            election.deadline = min(election.deadline, now + pause)
        }
    }
}
