import WiberBase
import WiberCluster
import WiberDelivery
import WiberJSON
import WiberJetStream
import WiberMeta
import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberTopic
import WiberTransport

/// Describes a stream from the local replica, or from the leader's last report if there is none.
struct StreamDescriber {
    private let shard: ShardContext
    private let peers: PeerTable
    private let groups: GroupTable
    private let meta: MetaStore
    private let reports: TopicReports

    init(_ lower: JetStreamDependencies) {
        shard = lower.shard
        peers = lower.transport.peers
        groups = lower.replicas.groups
        meta = lower.cluster.meta
        reports = lower.cluster.reports
    }

    func info(_ slot: GroupSlot) -> StreamInfo {
        let group = groups[slot]
        let report = reports.current(slot)
        var info = StreamInfo(
            group.configuration,
            created: meta.state.topic(group.id)?.created ?? .zero
        )
        if usesReplica(group, besides: report), group.topic.appliedNextSequence >= info.next {
            (info.messages, info.bytes) = (group.topic.liveMessages, group.topic.countedBytes)
            (info.first, info.next) = (group.topic.firstSequence, group.topic.appliedNextSequence)
            let reported = report?.first == info.first ? report?.firstTime : nil
            info.firstTime = reports.firstTime(slot) ?? reported ?? .zero
            info.lastTime = group.lastMessageTime ?? .zero
        } else if let report, report.next >= info.next {
            (info.messages, info.bytes) = (report.messages, report.bytes)
            (info.first, info.next) = (report.first, report.next)
            (info.firstTime, info.lastTime) = (report.firstTime, report.lastTime)
        }
        info.consumerCount = UInt64(report?.consumers ?? 0)
        info.origins = report?.origins ?? []
        let nodes = group.members.map(\.node)
        let leader = self.leader(slot)
        if peers.present.count > 1 { info.cluster = shard.configuration.cluster }
        info.leader = leader.map { peers.name(of: $0) }
        info.replicas = nodes.filter { $0 != leader }.map {
            StreamInfo.Replica(on: $0, report, peers, shard)
        }
        // Like nats-server, which has no Raft group for a sole replica.
        if nodes.count > 1 {
            info.raftGroup = group.configuration.name
            info.leaderSince = group.isLeader ? group.electionTime : nil
        }
        return info
    }

    /// Returns the node that a description names as the leader.
    func leader(_ slot: GroupSlot) -> NodeID? {
        if let leader = reports.leader(slot) { return leader }
        // A sole replica cannot lose its election, so nothing needs to wait for that.
        let nodes = groups[slot].members.map(\.node)
        return nodes.count == 1 ? nodes.first(where: peers.isUp) : nil
    }

    /// Describes a stream after a create or an update.
    ///
    /// A single nats-server omits `cluster` from these responses, and clients' tests rely on that.
    func changedInfo(_ slot: GroupSlot) -> StreamInfo {
        var info = info(slot)
        if peers.present.count == 1 { (info.leader, info.replicas) = (nil, []) }
        return info
    }

    func write(_ info: StreamInfo, into json: inout JSONWriter) {
        info.write(
            domain: shard.configuration.jetStream.domain,
            now: shard.clock.estimate,
            into: &json
        )
    }

    /// Returns whether this node has a replica that is not behind the leader's report.
    private func usesReplica(_ group: Group, besides report: TopicReport?) -> Bool {
        group.raft != nil && group.topic.appliedNextSequence >= report?.next ?? .zero
    }
}
