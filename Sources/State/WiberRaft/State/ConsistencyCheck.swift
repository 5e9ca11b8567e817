import WiberBase

/// The invariants that take linear time to check, so a real node checks them only in tests.
struct ConsistencyCheck {
    let raft: Raft

    func run() {
        invariant(
            raft.log.isConsistent,
            "the runs \(raft.log.runs) from \(raft.log.base) to \(raft.lastIndex)"
        )
        switch raft.role {
        case .follower: invariant(raft.leader != raft.id, "\(raft.id) follows itself")
        case .preCandidate:
            invariant(raft.leader == nil, "a pre-candidate under \(raft.leader ?? .zero)")
        case .candidate:
            invariant(
                raft.hardState.votedFor == raft.id,
                "a candidate that votes \(raft.hardState.votedFor)"
            )
            invariant(raft.leader == nil, "a candidate under \(raft.leader ?? .zero)")
        case .leader: checkLeader()
        }
        invariant(raft.role == .leader || raft.peers.isEmpty, "a \(raft.role) with peers")
        invariant(raft.role == .leader || raft.transfer == nil, "a \(raft.role) that transfers")
        invariant(raft.role == .leader || raft.reads.waiting.isEmpty, "a \(raft.role) with reads")
    }

    private func checkLeader() {
        invariant(raft.leader == raft.id, "\(raft.id) leads under \(raft.leader ?? .zero)")
        let start = raft.log.term(at: raft.leadership.termStart)
        let isTermBegun =
            start == raft.currentTerm || raft.leadership.termStart <= raft.log.base.index
        invariant(
            isTermBegun,
            "term \(raft.currentTerm) did not begin at \(raft.leadership.termStart)"
        )
        let members = raft.configuration.members.filter { $0 != raft.id }
        invariant(
            raft.peers.map(\.node) == members,
            "peers \(raft.peers.map(\.node)), members \(members)"
        )
        for peer in raft.peers {
            invariant(peer.match <= raft.lastIndex, "\(peer.node) matches \(peer.match)")
            invariant(peer.next > peer.match, "\(peer.node) gets \(peer.next) next")
            invariant(peer.next <= raft.lastIndex.next, "\(peer.node) gets \(peer.next) next")
            invariant(
                peer.inflight.count <= raft.options.inflightAppendsMax,
                "\(peer.inflight.count) appends on their way to \(peer.node)"
            )
        }
    }
}
