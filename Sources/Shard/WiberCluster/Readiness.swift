import WiberBase
import WiberLog
import WiberMeta
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// Decides whether this node is ready to serve, and explains why not.
package final class Readiness {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let peers: PeerTable
    private let groups: GroupTable
    private let meta: MetaStore
    private let topicSync: TopicSync
    private let discovery: Discovery
    private let membership: Membership
    private let formation: Formation
    private let handshake: Handshake

    init(
        _ lower: ClusterDependencies,
        _ meta: MetaStore,
        _ topicSync: TopicSync,
        _ discovery: Discovery,
        _ membership: Membership,
        _ formation: Formation,
        _ handshake: Handshake
    ) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        peers = lower.transport.peers
        groups = lower.replicas.groups
        self.meta = meta
        self.topicSync = topicSync
        self.discovery = discovery
        self.membership = membership
        self.formation = formation
        self.handshake = handshake
    }

    /// The reason why this node is not ready, or `nil` if it is.
    package func problem() -> String? {
        if let reason = reasonForLeaving ?? disk.fullDisk?.summary { return reason }
        if let refusal = handshake.versionRefusal { return refusal }
        guard !shard.configuration.isMesh else { return nil }
        guard membership.joining == nil else { return "this node is joining the cluster" }
        guard log.superblock.clusterID != .zero else {
            if let refusal = handshake.joinRefusal { return refusal }
            if shard.configuration.routes != nil {
                return "the cluster is not formed yet: the log says what this node is waiting for"
            }
            if shard.configuration.onlyJoins {
                return explained("no cluster to join has been found yet")
            }
            return explained(Bootstrap.reason(formation.obstacles))
        }
        if let divergence = log.groups.divergences.first { return "\(divergence)" }
        if let reason = recoveryProblem(ignoringSoleReplicas: meta.state.nodes.count > 1) {
            return reason
        }
        guard groups.meta.leader != nil else {
            return explained("the meta group has no leader") + ". " + RecoveryAdvice.lostMajority
        }
        guard let own = meta.state.node(shard.selfID) else {
            return "this node is joining the cluster and waiting for the meta log"
        }
        guard own.tags == shard.configuration.tags || own.isLeaving else {
            return "this node has not registered its tags yet"
        }
        if let reason = discovery.problem { return reason }
        guard topicSync.areTopicsKnown, !topicSync.isCreatingConfiguredTopics else {
            return "this node has just started and is still syncing the topic list"
        }
        let waiting = groups.first { $0.raft != nil && $0.leader == nil }
        return waiting.map {
            "topic \($0.configuration.name) has no leader. \(RecoveryAdvice.lostMajority)"
        }
    }

    /// The reason why a local replica is still recovering, or `nil` if none is.
    ///
    /// `ignoringSoleReplicas` skips topics with one replica. No other node can repair them, so
    /// waiting for them would never end.
    package func recoveryProblem(ignoringSoleReplicas: Bool) -> String? {
        let waiting = groups.filter {
            $0.awaitsActivation(on: shard.selfID) && !log.groups.isRemoved($0.id)
        }
        let first = (log.groups.impairedGroups + waiting.map(\.id)).first { id in
            !ignoringSoleReplicas || meta.state.topic(id)?.replicas.count != 1
        }
        guard let id = first else { return nil }
        if log.groups.isInstalling(id) {
            return "group \(id) is installing a snapshot from another node"
        }
        return "group \(id) is corrupt on this disk and is waiting for repair from other nodes."
            + " \(RecoveryAdvice.lostMajority)"
    }

    /// The reason why the node accepts no more clients, or `nil` if it is not stopping.
    package var reasonForLeaving: String? {
        guard !shard.isStopping else { return "shutting down" }
        return shard.isLameDuck ? "lame duck mode: asking clients to move to other nodes" : nil
    }

    /// The next step for a client whose request failed for lack of a meta leader.
    package var leaderlessAdvice: String {
        guard !shard.configuration.isMesh else { return "Enable JetStream to store messages." }
        guard log.superblock.clusterID == .zero, let reason = problem() else {
            return RecoveryAdvice.lostMajority
        }
        return "This node is not ready: \(reason)."
    }

    /// Appends the connection problems of the peers to `reason`.
    private func explained(_ reason: String) -> String {
        let others = peers.present.filter { $0.id != shard.selfID }
        return ([reason] + others.connectionProblems(shard.configuration)).joined(separator: ". ")
    }
}
