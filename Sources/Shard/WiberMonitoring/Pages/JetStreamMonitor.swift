import WiberAuth
package import WiberBase
import WiberBroker
import WiberCluster
import WiberFrontend
import WiberJetStreamService
import WiberPeerProtocol
import WiberReplica
package import WiberShardContext
import WiberTopic
import WiberTransport

/// Counts streams and consumers for the HTTP API, without asking another node.
package final class JetStreamMonitor {
    private let shard: ShardContext
    private let peers: PeerTable
    private let groups: GroupTable
    private let reports: TopicReports
    private let archiver: Archiver
    private let jetStream: JetStreamService

    init(_ lower: FrontendDependencies) {
        shard = lower.shard
        peers = lower.transport.peers
        groups = lower.replicas.groups
        reports = lower.cluster.reports
        archiver = lower.broker.archiver
        jetStream = lower.jetStream
    }

    /// The topics of an account that have consumers, in no particular order.
    package func consumerCounts(in account: AccountName) -> Scan<[ConsumerCount]> {
        groups.scanTopics(into: []) { [self] counts, slot, group in
            guard group.account == account else { return }
            let count = count(slot)
            if count.consumers > 0 { counts.append(count) }
        }
    }

    /// The totals over the topics of which this node has a replica, as nats-server counts them.
    package func summary() -> Scan<JetStreamSummary> {
        var summary = JetStreamSummary(
            serverID: shard.serverID,
            now: shard.time.wall,
            settings: shard.configuration.jetStream,
            storageMax: shard.diskLimits.quota,
            storeDirectory: shard.configuration.storeDirectory,
            requests: jetStream.requestCounts
        )
        summary.accounts = shard.accounts.all.filter { $0.jetStream != nil }.map {
            JetStreamSummary.Usage(account: $0.name, requests: jetStream.requestCounts(of: $0.name))
        }
        let positions = Dictionary(zip(summary.accounts.map(\.account), 0...)) { first, _ in first }
        if peers.present.count > 1 {
            summary.cluster = JetStreamSummary.MetaGroup(
                name: shard.configuration.cluster,
                ownName: peers.name(of: shard.selfID),
                leader: groups.meta.leader.map { peers.name(of: $0) },
                size: peers.present.count,
                followers: RaftMonitor.followers(of: groups.meta, peers, shard)
            )
        }
        return groups.scanTopics(into: summary) { [self] summary, slot, group in
            guard group.memberID != nil else { return }
            let count = count(slot)
            summary.counts.topics += 1
            summary.counts.consumers += UInt64(count.consumers)
            if group.isLeader {
                summary.ledCounts.topics += 1
                summary.ledCounts.consumers += UInt64(count.consumers)
            }
            summary.messages &+= group.topic.liveMessages
            summary.bytes &+= group.topic.countedBytes
            summary.storedBytes &+= min(
                group.topic.countedBytes,
                archiver.status(slot)?.localBytes ?? .max
            )
            if group.configuration.replicas > 1 { summary.replicatedTopics += 1 }
            guard let position = positions[group.account] else { return }
            summary.accounts[position].topics.append(count)
            summary.accounts[position].bytes &+= group.topic.countedBytes
            if group.isLeader { summary.accounts[position].ledTopics.insert(count.topic) }
        }
    }

    private func count(_ slot: GroupSlot) -> ConsumerCount {
        ConsumerCount(
            topic: groups[slot].configuration.name,
            consumers: reports.consumerCount(slot),
            hasLeader: reports.leader(slot) != nil
        )
    }
}
