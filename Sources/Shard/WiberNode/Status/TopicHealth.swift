import WiberAuth
import WiberBase
import WiberCluster
import WiberMeta
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTopic
import WiberTransport

/// Describes the topics for one ``HealthSnapshot``.
struct TopicHealth {
    let zones: Zones
    private let shard: ShardContext
    private let groups: GroupTable
    private let peers: PeerTable
    private let reports: TopicReports
    private let meta: MetaStore
    private let diskUsage: DiskUsage

    init(_ lower: NodeDependencies) {
        shard = lower.shard
        groups = lower.replicas.groups
        peers = lower.transport.peers
        reports = lower.cluster.reports
        meta = lower.cluster.meta
        diskUsage = lower.cluster.diskUsage
        zones = Zones(meta.state.nodes.filter { !$0.isLeaving })
    }

    func describe(
        _ slot: GroupSlot,
        _ availability: HealthSnapshot.Availability
    ) -> HealthSnapshot.Topic {
        let group = groups[slot]
        let settings = group.configuration
        var topic = HealthSnapshot.Topic(group.qualifiedName, availability)
        topic.messages =
            group.memberID != nil ? group.topic.liveMessages : reports.received(slot)?.messages ?? 0
        topic.consumers = reports.consumerCount(slot)
        topic.kind = settings.kind
        topic.storage = storage(of: group, slot)
        (topic.isInternal, topic.isLedHere) = (settings.isInternal, group.isLeader)
        topic.standby = standbyRole(of: settings)
        topic.awaitsAcknowledgements = settings.stream.retentionPolicy != .limits
        topic.isJobQueue = settings.isJobQueue && !settings.isRestoring
        topic.deadQueue = settings.stream.queue?.deadQueue.map { TopicName($0, in: group.account) }
        topic.deadQueueRefusal = topic.deadQueue.flatMap {
            meta.state.record(named: $0)?.configuration.intended
                .currentRefusal(ofJobsFrom: settings.intended)
        }
        topic.isRestoring = settings.isRestoring
        topic.replicas = settings.replicas
        topic.isLimited =
            !settings.retention.isUnlimited || settings.quota != .init()
            || settings.localRetention != .init()
        if let record = meta.state.topic(group.id) {
            (topic.created, topic.criticalZone) = (record.created, criticalZone(of: record))
        }
        if availability != .healthy {
            let members = group.members
            topic.replicas = members.count
            topic.downNodes = members.filter { !peers.isUp($0) }.map { peers.name(of: $0) }
        }
        guard availability != .leaderless, availability != .lost else { return topic }
        topic.trouble = reports.trouble(slot)
        if settings.stream.copying.hasOrigins {
            topic.isMirror = settings.isMirror
            topic.origins = OriginStatus.list(
                settings.stream.copying.origins,
                reports.current(slot)?.origins ?? []
            ).map { origin, status in
                (origin.remote.isEmpty ? origin.name : "\(origin.name) at \(origin.remote)", status)
            }
        }
        if reports.isArchiveBehind(slot) { topic.lateArchive = reports.current(slot)?.archive }
        return topic
    }

    private func storage(of group: Group, _ slot: GroupSlot) -> HealthSnapshot.Storage {
        let settings = group.configuration
        let report = group.isLeader ? nil : reports.received(slot)
        var storage = HealthSnapshot.Storage()
        storage.messageBytes = report?.bytes ?? group.topic.countedBytes
        storage.disk = report?.disk ?? diskUsage.local(slot)
        storage.pool.isMemory = settings.stream.isMemory
        guard let limits = shard.accounts[group.account]?.jetStream else { return storage }
        storage.pool.tier = limits.tiers.isEmpty ? nil : settings.replicas
        let own = limits.tiers.isEmpty ? limits.all : limits.tiers[settings.replicas]
        storage.limit = settings.stream.isMemory ? own?.memoryBytes : own?.diskBytes
        let reclaimBytesMin = shard.configuration.cleanup.reclaimBytesMin
        storage.neededMax = storage.limit.map {
            AccountDiskUse(limit: $0, reclaimBytesMin: reclaimBytesMin).neededMax
        }
        return storage
    }

    private func standbyRole(of settings: TopicConfiguration) -> HealthSnapshot.StandbyRole {
        if settings.primary != nil { return .supervisor }
        switch settings.phase {
        case .parked: return .parked
        case .saved(_, .none): return .saved
        case .following(_, _, let supervisor, _):
            return meta.state.topic(supervisor) == nil ? .orphan : .follower
        case .active, .restoring, .migrating, .frozen, .saved: return .none
        }
    }

    private func criticalZone(of record: TopicRecord) -> String? {
        guard zones.names.count > 2, record.move == nil,
            let zone = zones.criticalZone(of: record.replicas)
        else { return nil }
        let placement = record.configuration.placement
        let eligible = meta.state.nodes.filter { $0.canHold && placement.allows($0.tags) }
        let better = zones.improved(record.replicas.map(\.node), from: eligible.map(\.id))
        return better.map { meta.state.fits($0, placement) } == true ? zone : nil
    }
}
