import WiberBase
import WiberClientProtocols
import WiberFrontend
import WiberPeerProtocol
import WiberShardContext
import WiberSubject
import WiberTopic
import WiberTransport

/// Chooses the one connection that a cluster uses to reach a hub
/// (docs/design/protocols.md#leaf-nodes).
///
/// Every node would store a message that a topic captures, so the hub must send it to only one. A
/// node claims the hub by subscribing to a private subject, which the other nodes learn of like any
/// interest. If two nodes have claimed it, the one with the higher server ID gives way.
struct HubElection {
    /// A connection's subscription to the private subject.
    struct Claim {
        let id: SubscriptionID
        /// The time by which the claims that were made at the same moment have arrived.
        let settled: Instant
    }

    /// The right to use a connection.
    enum Outcome { case undecided, won, lost }

    private static let settlingTime = Instant.Span.milliseconds(200)

    let shard: ShardContext
    let peers: PeerTable
    let routing: SubjectRouting

    /// Makes, keeps or withdraws the claim of a connection to a hub.
    func review(_ link: LeafLink) -> Outcome {
        let digest = link.origin.name.withUnsafeBytes(shard.digester)
        let subject = Array(
            "\(NATSReserved.privatePrefix)LEAF.HUB.\(digest.high)-\(digest.low)".utf8
        )
        let claims = routing.announcers(of: subject, in: link.account).filter { node in
            node.map { peers[$0].health == .alive } ?? true
        }
        if link.claim == nil, claims.isEmpty, let id = routing.announce(subject, in: link.account) {
            let isAlone = peers.present.count < 2
            link.claim = Claim(id: id, settled: isAlone ? shard.now : shard.now + Self.settlingTime)
        }
        guard let claim = link.claim else { return .undecided }
        let rivals = claims.compactMap { $0 }
            .map { shard.fingerprint(of: peers[$0].storeID).description }
        guard rivals.contains(where: { $0 < shard.serverID }) else {
            return claim.settled <= shard.now ? .won : .undecided
        }
        withdraw(link)
        return .lost
    }

    func withdraw(_ link: LeafLink) {
        if let claim = link.claim.take() { routing.withdraw(claim.id) }
    }
}
