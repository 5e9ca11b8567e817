import WiberAuth
package import WiberBase
import WiberCluster
import WiberConsumer
package import WiberJetStream
package import WiberPeerProtocol
import WiberRaft
import WiberReplica
package import WiberShardContext
package import WiberTransport

/// Publishes the advisories which say that this node has begun to lead a topic.
struct ElectionAnnouncer {
    private let shard: ShardContext
    private let output: ClientOutput
    private let account: AccountName
    private let advisory: ElectionAdvisory

    /// Returns `nil` for a topic with one replica, for which nats-server holds no election.
    init?(_ context: DeliveryContext, _ slot: GroupSlot) {
        let (shard, peers) = (context.shard, context.lower.transport.peers)
        let group = context.lower.replicas.groups[slot]
        guard shard.configuration.jetStream.isEnabled, group.hasOtherVoters,
            !group.configuration.isHidden, !group.configuration.isInert
        else { return nil }
        let report = context.lower.cluster.reports.current(slot)
        let others = group.members.map(\.node).filter { $0 != shard.selfID }
        self.shard = shard
        output = context.output
        account = group.account
        advisory = ElectionAdvisory(
            stream: group.configuration.name,
            leader: shard.configuration.nodeName,
            replicas: others.map { StreamInfo.Replica(on: $0, report, peers, shard) }
        )
    }

    /// Tells the topic's account and the system account about a consumer, or else the topic.
    func announce(consumer: ByteString? = nil) {
        let subject = Array(advisory.subject(consumer: consumer).utf8)
        let system = shard.accounts.system
        if account != system { output[account].publish(json(consumer, naming: nil), to: subject) }
        guard output[system].reach(of: subject) != .none else { return }
        output[system].publish(json(consumer, naming: account), to: subject)
    }

    private func json(_ consumer: ByteString?, naming account: AccountName?) -> [UInt8] {
        advisory.json(
            consumer: consumer,
            account: account,
            domain: shard.configuration.jetStream.domain,
            id: "\(shard.selfID)-\(String(shard.token(), radix: 36))",
            time: shard.clock.estimate
        )
    }
}

extension StreamInfo.Replica {
    /// Describes the replica on a node, according to the leader's report.
    package init(on node: NodeID, _ report: TopicReport?, _ peers: PeerTable, _ shard: ShardContext)
    {
        self.init(name: peers.name(of: node))
        isOffline = !peers.isUp(node)
        if node != shard.selfID {
            silence = shard.now.since(peers.liveness[node] ?? shard.startedAt).nanoseconds
        }
        guard let all = report?.replicas, let own = all.first(where: { $0.node == node }) else {
            return
        }
        isCurrent = own.isCurrent && !isOffline
        lag = (all.map(\.match).max() ?? own.match).rawValue - own.match.rawValue
    }
}
