import WiberBase
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTransport

/// Sends requests for entries to other replicas, and adapts their timeouts.
final class RepairClient {
    private let shard: ShardContext
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable

    private var pace = RepairPace()

    init(_ lower: RepairDependencies) {
        shard = lower.shard
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
    }

    /// How long a repair may go without progress before it is abandoned.
    var repairTimeout: Instant.Span {
        max(peers.adapted(shard.limits.repairWait), replyTimeout.scaled(by: 3))
    }

    /// How long to wait for a reply before asking another node.
    var replyTimeout: Instant.Span {
        pace.replyTimeout(atLeast: shard.limits.repairAnswerWait, among: peers)
    }

    /// The indices of the connected peers that may have a group's log, in ascending order.
    ///
    /// Every connected peer is a candidate if the group's placement is not known.
    func sources(of group: GroupID) -> [PeerIndex] {
        let replicas = groups.slotOfGroup[group].map { groups[$0].replicas } ?? []
        return peers.indices.filter { peerIndex in
            let id = peers[peerIndex].id
            return id != shard.selfID && peers[peerIndex].openLink != nil
                && (replicas.isEmpty || replicas.contains { $0.node == id })
        }
    }

    /// Sends a request for entries to a peer, and starts timing it.
    func send(_ request: Frame, to peerIndex: PeerIndex) {
        pace.sent(request, at: shard.now)
        links.send(request, to: peerIndex)
    }

    /// Records the time that a reply has taken.
    func received(_ reply: RepairReply, from node: NodeID) {
        pace.received(reply.request, by: node, isEmpty: reply.chunks.isEmpty, at: shard.now)
    }
}
