import WiberBase
import WiberReplica
import WiberShard
import WiberTransport
import WiberWire

/// Sends requests for entries to other replicas, and adapts their timeouts.
final class RepairClient {
    private let shard: ShardContext
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable

    private var repairPace = RepairPace()

    init(_ lower: RepairDependencies) {
        shard = lower.shard
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
    }

    var repairWait: Instant.Span {
        max(peers.adapted(shard.limits.repairWait), repairAnswerWait.scaled(by: 3))
    }

    var repairAnswerWait: Instant.Span {
        repairPace.answerWait(atLeast: shard.limits.repairAnswerWait, among: peers)
    }

    /// Nodes that may have a group's log and can be asked now, in order of their numbers.
    func holders(of group: GroupID) -> [Int] {
        let replicas = groups.slotOfGroup[group].map { groups[$0].replicas } ?? []
        return peers.indices.filter { place in
            let id = peers[place].id
            return id != shard.selfID && peers[place].openLink != nil
                && (replicas.isEmpty || replicas.contains { $0.node == id })
        }
    }

    /// Sends a request for entries to the peer at `place`, and starts timing it.
    func send(_ request: Frame, to place: Int) {
        repairPace.sent(request, at: shard.now)
        links.send(request, to: place)
    }

    /// Records the time that a reply has taken.
    func received(_ reply: RepairReply, from node: NodeID) {
        repairPace.answered(reply.request, by: node, isEmpty: reply.chunks.isEmpty, at: shard.now)
    }
}
