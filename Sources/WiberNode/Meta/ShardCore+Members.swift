import WiberBase
import WiberMeta
import WiberRaft

/// The meta group's own members: every node follows it, and some vote.
///
/// The meta log says which nodes there are, and its leader makes the group's members agree with it:
/// a new node first gets the log, then perhaps a vote; one that leaves loses its vote, follows until
/// it holds no topic any more, and is forgotten then.
extension ShardCore {
    /// Does the next step towards the members that there should be, as the meta leader.
    func sweepMembers() {
        let slot = ShardCore.metaSlot
        guard decidesMeta, meta.isFormed, shutdown == nil, groups[slot].nextMoveStep <= time.now,
            let raft = groups[slot].raft
        else { return }
        groups[slot].nextMoveStep = time.now + Self.movePause
        markCommit(slot)
        let members = MetaMembers(meta: meta, selfID: selfID, isUp: isUp, isDead: isDead)
        advance(slot, towards: members.target(raft.configuration, mayVote: mayVoteInMeta))
        forgetNodes()
        raiseLevel()
    }

    /// Whether a node's vote could count: it is there, on the disk that the log names.
    private func mayVoteInMeta(_ node: NodeID) -> Bool {
        guard let record = meta.node(node), record.storeID != .zero else { return false }
        guard let place = place(of: node) else { return node == selfID }
        return peers[place].health == .alive && peers[place].openLane != nil
            && peers[place].storeID == record.storeID
    }

    /// Nodes that leave, and have no part in anything any more, are forgotten.
    private func forgetNodes() {
        guard let raft = groups[ShardCore.metaSlot].raft, raft.isConfigurationSettled else {
            return
        }
        let gone = meta.nodes.first { node in
            node.isLeaving && !meta.isInUse(node.id) && !raft.configuration.contains(node.id)
                || node.isLeaving && Mutant.nodeForgottenEarly.isOn
        }
        if let gone { propose(.forgetNode(gone.id)) }
    }

    /// Where nodes say that others dial them, if the log says something else.
    func noteAddresses() {
        guard decidesMeta, meta.isFormed else { return }
        for node in meta.nodes where node.storeID != .zero {
            var announced = ownAddress.map { NodeRecord($0) }
            if node.id != selfID {
                guard let place = place(of: node.id), peers[place].storeID == node.storeID else {
                    continue
                }
                announced = peers[place].announced
            }
            guard var record = announced, !node.hasAddress(of: record), record.hasAddress else {
                continue
            }
            record.id = node.id
            record.name = node.name
            return propose(.moveNode(record))
        }
    }

    // MARK: What the log says

    func noteNode(_ id: NodeID) {
        guard let node = meta.node(id) else { return }
        trace(
            .info,
            node.isLeaving ? "node leaving cluster" : "node added to cluster",
            [("node", node.name), ("number", "\(id)"), ("address", "\(node.host):\(node.rpcPort)")]
        )
    }

    func nodeForgotten(_ record: NodeRecord) {
        nodesChanged()
        trace(
            .info,
            "node removed from cluster",
            [("node", record.name), ("number", "\(record.id)")]
        )
    }
}
