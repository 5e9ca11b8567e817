import WiberBase
import WiberDelivery
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTransport

/// Sends the requests of this node's mirrors, sources and event streams, and passes on the replies.
final class OriginClient {
    private let shard: ShardContext
    private let peers: PeerTable
    private let links: PeerTransport
    private let server: OriginServer

    /// The maximum size of the replies that wait until a log takes their messages, in bytes.
    private static let heldBytesMax = 32 << 20
    private static let timeout = OriginRequest.waitMax.scaled(by: 2)

    private struct Outstanding {
        let completion: (OriginReply) -> Void
        let node: NodeID
        let deadline: Instant
    }

    private var requests: [UInt64: Outstanding] = [:]
    private lazy var held = SharedBudget(limit: Self.heldBytesMax, shard.tenancy)

    init(_ context: CopyContext, _ server: OriginServer) {
        shard = context.shard
        peers = context.lower.transport.peers
        links = context.lower.transport.links
        self.server = server
        server.receiveLocally = { [unowned self] in receive($0) }
    }

    /// Sends a request to the origin's leader.
    ///
    /// `completion` is called once unless the request is cancelled, possibly before this returns.
    func send(
        _ request: OriginRequest,
        to node: NodeID?,
        completion: @escaping (OriginReply) -> Void
    ) {
        guard let node, node == shard.selfID || peers.isConnected(node) else {
            return completion(OriginReply(request: request.request, problem: .unavailable))
        }
        let deadline = shard.now + peers.adapted(Self.timeout)
        requests[request.request] = Outstanding(
            completion: completion,
            node: node,
            deadline: deadline
        )
        if node == shard.selfID {
            server.receive(request, from: node)
        } else if let index = peers.index(of: node) {
            links.send(.originRequest(request), to: index)
        }
    }

    func cancel(_ request: UInt64) { requests[request] = nil }

    func receive(_ reply: OriginReply) {
        requests.removeValue(forKey: reply.request)?.completion(reply)
    }

    /// Accounts for a reply that a copier keeps, or returns `false` if there is no memory for it.
    func hold(_ reply: OriginReply, for account: AccountName) -> Bool {
        let length = min(reply.messages.count, MessageSize.large)  // One large reply may exceed it.
        guard held.admits(length, in: account) else { return false }
        held.charge(reply.messages.count, to: account)
        return true
    }

    func release(_ reply: OriginReply, for account: AccountName) {
        held.charge(-reply.messages.count, to: account)
    }

    /// Fails the requests that are overdue, or whose node is down.
    func sweep() {
        fail { $0.deadline <= shard.now || $0.node != shard.selfID && !peers.isUp($0.node) }
    }

    /// Fails the requests whose frame or reply may have been lost with a peer link.
    func linkEnded(_ node: NodeID) { fail { $0.node == node } }

    private func fail(where isLost: (Outstanding) -> Bool) {
        for request in requests.filter({ isLost($0.value) }).keys.sorted() {
            receive(OriginReply(request: request, problem: .unavailable))
        }
    }

    var queueLimits: [QueueLimit] {
        [QueueLimit("bytes of copies waiting for a log", held.used, limit: Self.heldBytesMax)]
    }
}
