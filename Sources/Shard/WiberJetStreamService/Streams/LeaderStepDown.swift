import WiberBase
import WiberCluster
import WiberJSON
import WiberJetStream
import WiberMeta
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTransport

/// Transfers the leadership of a stream to another replica on request.
final class LeaderStepDown {
    private let shard: ShardContext
    private let peers: PeerTable
    private let groups: GroupTable
    private let meta: MetaStore
    private let reports: TopicReports
    private let commands: CommandRouter
    private let responder: Responder
    private let queue: CommandThrottle

    /// The time after an election during which a healthy replica may not have replied yet.
    private static let settlingTime = Instant.Span.seconds(1)

    init(_ lower: JetStreamDependencies, _ responder: Responder, _ queue: CommandThrottle) {
        shard = lower.shard
        peers = lower.transport.peers
        groups = lower.replicas.groups
        meta = lower.cluster.meta
        reports = lower.cluster.reports
        commands = lower.cluster.commands
        self.responder = responder
        self.queue = queue
    }

    /// Responds once the other replica leads.
    func begin(_ request: APIRequest, _ query: StepDownRequest, _ slot: GroupSlot) throws(APIError)
    {
        guard meta.state.nodes.count > 1 else { throw .clusterRequired }
        try query.placement.check(cluster: shard.configuration.cluster)
        // A tool that balances consumers does not know that an earlier request has moved them all.
        if request.endpoint == .consumerStepDown,
            query.placement.preferred == peers.name(of: shard.selfID)
        {
            return succeed(request)
        }
        // Like nats-server, report success if no other replica exists.
        guard groups[slot].hasOtherVoters else { return succeed(request) }
        let (group, target) = (groups[slot].id, try successor(query.placement, slot))
        queue.submit(for: request.account) { [commands] token in
            commands.transfer(token, group, to: target)
        } completion: { [unowned self] outcome in
            switch outcome {
            case .done: succeed(request)
            case .refused: responder.fail(request, .streamNotFound)
            case .failed(let error): responder.fail(request, error)
            }
        }
    }

    /// Returns the node with the longest log among the current replicas that the request allows.
    private func successor(
        _ wanted: StepDownRequest.Placement,
        _ slot: GroupSlot
    ) throws(APIError) -> NodeID {
        let isSettling = shard.now.since(groups[slot].electedAt ?? .zero) < Self.settlingTime
        let candidates = (reports.current(slot)?.replicas ?? []).filter { replica in
            // The transfer itself waits until its target has caught up.
            let isAwaited = isSettling && !wanted.preferred.isEmpty && peers.isUp(replica.node)
            guard replica.node != shard.selfID, replica.isCurrent || isAwaited,
                let node = meta.state.node(replica.node)
            else { return false }
            return !node.isDrained && !shard.clock.isUnfitToLead(node.id)
                && wanted.allows(node.name, tags: node.tags)
        }
        guard let best = candidates.max(by: { $0.match < $1.match }) else {
            throw .noPeers("no other replica is current and matches the request")
        }
        return best.node
    }

    private func succeed(_ request: APIRequest) {
        responder.respond(to: request) { $0.field("success", true) }
    }
}
