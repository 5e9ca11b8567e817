import WiberBase

/// The candidate that a node with a slow disk has backed
/// (docs/design/elections.md#slow-is-not-dead).
///
/// A candidate is silent while it syncs its term. On slow disks, rivals would start in that time,
/// and their terms would depose each new leader. The node therefore neither campaigns nor grants
/// another pre-vote for a few syncs. Refusing a pre-vote never affects safety.
struct SlowFavorite: Sendable {
    let node: NodeID
    let term: Term
    let isPreVote: Bool
    let since: Instant
    let until: Instant

    /// The candidate, as long as a busy disk can explain why it does not lead yet.
    func awaited(_ voters: [NodeID], _ disks: PeerDisks) -> NodeID? {
        guard disks.now < until else { return nil }
        let isRecent = disks.now.since(since) < PeerDisks.busySpan && disks.isAlive(node)
        // After a vote, the candidate waits for the voters' disks and not for its own.
        let isSlow = voters.contains { ($0 == node || !isPreVote) && disks.isBusy($0) }
        return isRecent || isSlow ? node : nil
    }
}

extension Election {
    /// Backs a node whose request was granted, if this node's last sync was slow and recent.
    ///
    /// Only the first pre-vote and the first vote for a term count, so repeated requests cannot
    /// extend the wait.
    mutating func favor(
        _ node: NodeID,
        by request: VoteRequest,
        _ persistence: Persistence,
        at now: Instant
    ) {
        guard let sync = persistence.slowSync.map({ min($0, .seconds(30)) }),
            now.since(persistence.requestedAt) < sync.scaled(by: 6)
        else { return }
        if let favorite, favorite.term == request.term, request.isPreVote || !favorite.isPreVote {
            return
        }
        favorite = SlowFavorite(
            node: node,
            term: request.term,
            isPreVote: request.isPreVote,
            since: now,
            until: now + sync.scaled(by: request.isPreVote ? 3 : 2)
        )
    }
}
