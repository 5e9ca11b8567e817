import WiberBase

/// Reactions to peer links that close and reopen.
///
/// See docs/design/elections.md#fast-failover, docs/design/elections.md#incarnations. A link
/// connects two nodes, so these inputs name a node and not a member
/// (docs/design/elections.md#member-ids).
extension Raft {
    /// The ID of the member on `node`, or `node` itself if it has no member.
    private func member(on node: NodeID) -> NodeID {
        configuration.members.first { $0.node == node.node } ?? node
    }

    /// Whether no leader is known, or the leader has been silent since its peer link closed.
    public var isLeaderGone: Bool { leader == nil || isLeaderLinkEnded }

    mutating func linkEnded(_ node: NodeID) {
        if !unreachable.contains(node.node) { unreachable.append(node.node) }
        if leader?.node == node.node { isLeaderLinkEnded = true }
        if let peerIndex = indexOfPeer(member(on: node)) {
            peers[peerIndex].isReachable = false
            peers[peerIndex].isCollecting = false
        }
    }

    /// Handles a refused connection, which starts an early election if `node` was the leader.
    mutating func linkRefused(_ node: NodeID, _ liveness: Liveness, _ effects: inout [Effect]) {
        linkEnded(node)
        guard role == .follower, leader?.node == node.node, isPromotable else { return }
        if now < election.deferUntil || liveness.pacesCampaigns {
            election.deadline = max(now, election.deferUntil, election.notBefore)
        } else if options.priority >= RaftOptions.priorityMax, now >= election.notBefore {
            preCampaign(&effects)
        } else {
            armQuickElection()
        }
    }

    mutating func linkOpened(
        _ node: NodeID,
        _ isSame: Bool,
        _ isNothingMissed: Bool,
        _ effects: inout [Effect]
    ) {
        unreachable.removeAll { $0 == node.node }
        // A leader that has not restarted must still show that it leads, and it sends an append at
        // once. It sends none if its own link stayed open, but then a step-down would have arrived.
        if !isSame {
            restarted(node)
        } else if isNothingMissed, leader?.node == node.node {
            isLeaderLinkEnded = false
        }
        switch role {
        case .follower: break
        case .preCandidate: requestVote(member(on: node), &effects)
        case .candidate: if isHardStateDurable { requestVote(member(on: node), &effects) }
        case .leader:
            guard let peerIndex = indexOfPeer(member(on: node)) else { return }
            peers[peerIndex].isReachable = true
            peers[peerIndex].isCollecting = false
            restartProbe(peerIndex, &effects)
            confirmAgain(peerIndex, &effects)
        }
    }

    /// Forgets a restarted node's leadership and acknowledgements.
    mutating func restarted(_ node: NodeID) {
        if role == .follower, leader?.node == node.node {
            leader = nil
            isLeaderLinkEnded = false
        }
        if Mutant.matchKeptAcrossRestart.isOn { return }
        guard role == .leader, let peerIndex = indexOfPeer(member(on: node)) else { return }
        peers[peerIndex].match = .zero
        peers[peerIndex].confirmedRound = 0
        peers[peerIndex].inflight.removeAll()
        peers[peerIndex].probe(from: lastIndex.next)
    }
}
