import WiberBase
import WiberMeta
import WiberRaft

/// Chooses the voters of the meta group, as its leader `selfID` sees the nodes.
struct MetaMembers {
    let meta: MetaState
    let selfID: NodeID
    let isUp: (NodeID) -> Bool
    let isDead: (NodeID) -> Bool
    let isStaying: (NodeID) -> Bool

    /// The voters and learners that the group should have next.
    func target(_ current: Configuration, mayVote: (NodeID) -> Bool) -> Configuration.Target {
        let staying = meta.stayingNodes.map(\.id)
        var count = Formation.metaVoters(of: staying.count)
        var voters = current.voters.filter { staying.contains($0) }
        let others = staying.filter { !voters.contains($0) }
        voters += others.filter { mayVote($0) }.prefix(max(0, count - voters.count))
        let missing = others.filter { !voters.contains($0) }
        let isWaiting = voters.count < count && missing.contains { !isDead($0) || isExpected($0) }
        // Too few nodes are alive, so use the largest odd number of them.
        if voters.count < count, !isWaiting, voters.count > 2 { count = (voters.count - 1) | 1 }
        while voters.count > count {
            // Remove voters that are down first, then the newest ones.
            let down = voters.last { $0 != selfID && !isUp($0) }
            let last = voters.last { $0 != selfID }
            guard let next = down ?? last else { break }
            voters.removeAll { $0 == next }
        }
        if voters.isEmpty || isWaiting {
            // Keep the number of voters. A leaving node votes until another node replaces it.
            let leaving = current.voters.filter { !staying.contains($0) }
            voters += leaving.filter { !isDead($0) } + leaving.filter(isDead)
            voters = Array(voters.prefix(current.voters.count))
        }
        if !isWaiting, voters.sorted() == current.voters {
            // The leader keeps its vote, because a zone with too many has another voter.
            let candidates = others.filter { mayVote($0) && isStaying($0) }
            let zones = Zones(meta.stayingNodes)
            voters = zones.improved(voters, from: candidates) { $0 != selfID } ?? voters
        }
        let followers = meta.nodes.filter { !$0.isLeaving || meta.isInUse($0.id) }.map(\.id)
        return Configuration.Target(
            voters: voters,
            learners: followers.filter { !voters.contains($0) }
        )
    }

    /// Whether a node was added but has not joined yet.
    private func isExpected(_ node: NodeID) -> Bool { meta.node(node)?.storeID == .zero }
}
