import WiberBase
import WiberClientProtocols
import WiberCluster
import WiberFrontend
import WiberJSON
import WiberJetStream
import WiberMeta
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTransport

/// Performs the requests of the system account that change something in the shard.
final class SystemActions {
    private let shard: ShardContext
    private let peers: PeerTable
    private let groups: GroupTable
    private let meta: MetaStore
    private let leadership: Leadership
    private let commands: CommandRouter
    private let frontend: Frontend
    private let output: SystemOutput

    init(
        _ lower: FrontendDependencies,
        _ frontend: Frontend,
        _ output: SystemOutput
    ) {
        shard = lower.shard
        peers = lower.transport.peers
        groups = lower.replicas.groups
        meta = lower.cluster.meta
        leadership = lower.cluster.leadership
        commands = lower.cluster.commands
        self.frontend = frontend
        self.output = output
    }

    /// Closes a client's connection.
    func kick(_ number: UInt64?) -> SystemAnswer {
        guard let session = number.flatMap({ frontend.sessions[ConnectionID(rawValue: $0)] }),
            !session.isProxied
        else {
            return .failure(
                code: 404,
                "The node has no client with this `cid`. CONNZ lists its clients."
            )
        }
        frontend.close(session, CloseNotice(.kicked))
        return .done
    }

    /// Tells one NATS client that the node is in lame duck mode, so that it moves to another.
    func askToMove(_ number: UInt64?) -> SystemAnswer {
        guard let isAsked = number.flatMap({ frontend.askToMove(ConnectionID(rawValue: $0)) })
        else {
            return .failure(
                code: 404,
                "The node has no NATS client with this `cid`. CONNZ lists its clients."
            )
        }
        let advice = "The client does not accept INFO updates. Use KICK instead."
        return isAsked ? .done : .failure(code: 400, advice)
    }

    /// Starts to transfer the meta group, if this node leads it.
    func stepDown(_ request: SystemRequest) {
        guard groups.meta.isLeader else { return }
        var failure: APIError?
        do throws(APIError) {
            let target = try successor(StepDownRequest.table.decodeOptional(request.body).placement)
            leadership.receive(TransferLeadership(group: .meta, node: target))
        } catch { failure = error }
        respond(to: request, type: "meta_leader_stepdown", failure)
    }

    /// Starts to remove a node like `wiber cluster remove-node`, if this node is the meta leader.
    func removeNode(_ request: SystemRequest) {
        guard groups.meta.isLeader else { return }
        let type = "meta_server_remove"
        // A node's name is also its peer ID.
        guard let name = request.options["peer"] ?? request.options["server"] else {
            return respond(to: request, type: type, APIError.badRequest)
        }
        guard let node = meta.state.node(named: name) else {
            let error = APIError(400, 10_044, "server is not a member of the cluster")
            return respond(to: request, type: type, error)
        }
        guard commands.taskCount < CommandRouter.tasksMax else {
            return respond(to: request, type: type, APIError.tooManyRequests)
        }
        let token = shard.commandToken { [unowned self] outcome in
            respond(to: request, type: type, Self.error(for: outcome))
        }
        commands.begin(token, MetaCommand.removeNode(node.id))
    }

    private static func error(for outcome: AdminOutcome) -> APIError? {
        switch outcome {
        case .done: nil
        case .failed(.overloaded, _): APIError.tooManyRequests
        case .failed(_, let text) where !outcome.isLate: APIError(500, 10_041, text)
        case .failed, .block, .elsewhere, .message, .unconfirmed, .doneWithWarning:
            APIError.unavailable
        }
    }

    /// Answers a request below `$JS.API.`, with success unless there is a `failure`.
    private func respond(to request: SystemRequest, type: String, _ failure: APIError?) {
        guard let address = request.address else { return }
        output.sendObject(to: address) { json in
            json.field("type", "io.nats.jetstream.api.v1.\(type)_response")
            guard let failure else { return json.field("success", true) }
            json.object("error") { json in
                json.field("code", failure.status)
                json.field("err_code", failure.code)
                json.field("description", failure.text)
            }
        }
    }

    /// Returns the current voter with the longest log among those that the request allows.
    private func successor(_ wanted: StepDownRequest.Placement) throws(APIError) -> NodeID {
        try wanted.check(cluster: shard.configuration.cluster)
        let candidates = RaftMonitor.followers(of: groups.meta, peers, shard).filter { follower in
            guard follower.isCurrent, follower.isVoter, let node = meta.state.node(follower.node)
            else { return false }
            return !node.isDrained && !shard.clock.isUnfitToLead(node.id)
                && wanted.allows(node.name, tags: node.tags)
        }
        guard let best = candidates.min(by: { $0.lag < $1.lag }) else {
            throw APIError(
                400,
                10_005,
                "no suitable peers for placement: no other node is current and matches the request"
            )
        }
        return best.node
    }
}
