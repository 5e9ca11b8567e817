package import WiberBase
import WiberLog
import WiberMeta
package import WiberShardContext
import WiberStorage
import WiberTransport

/// Tracks and raises the cluster's feature level, which limits the formats that nodes may write.
///
/// A node activates a level when it applies the meta entry that raised it, or when a peer announces
/// it in a handshake or heartbeat. The superblock records the level before any data that needs it
/// is written. The node also announces the level on each peer link before it sends a frame that
/// needs it (docs/design/formats.md#feature-levels).
package final class FeatureLevels {
    private let shard: ShardContext
    private let log: LogScheduler
    private let writer: LogWriter
    private let peers: PeerTable
    private let links: PeerTransport
    private let detector: FailureDetector
    private let meta: MetaStore

    init(_ lower: ClusterDependencies, _ meta: MetaStore) {
        shard = lower.shard
        writer = lower.writer
        log = lower.storage.log
        peers = lower.transport.peers
        links = lower.transport.links
        detector = lower.transport.detector
        self.meta = meta
    }

    /// Activates a level that the cluster has reached.
    ///
    /// Lower levels are ignored. If this node does not support the level, it stops with a fatal
    /// error.
    package func activate(_ level: FeatureLevel) {
        guard level > log.superblock.level else { return }
        if let conflict = ownConflict(with: level) { return shard.emit(.fatal("\(conflict)")) }
        writer.raise(to: level)
        detector.sendHeartbeats()
        // Disconnect the peers that do not support the level.
        for peerIndex in peers.indices
        where peers[peerIndex].isPresent && peers[peerIndex].id != shard.selfID {
            if let levels = peers[peerIndex].levels, levels.max < level {
                links.closeLinks(peerIndex)
            }
        }
        shard.trace(.info, "feature level raised", [("level", "\(level)")])
    }

    /// Activates the level that a peer has announced, or drops the link if it is not supported.
    ///
    /// One peer's word must not stop this node. If the cluster has that level, it refuses this
    /// node's next handshake, and the health check reports the conflict.
    ///
    /// - Returns: `false` if the link was dropped.
    @discardableResult
    package func activate(_ level: FeatureLevel, announcedOn connection: ConnectionID) -> Bool {
        guard level > log.superblock.level else { return true }
        if let conflict = ownConflict(with: level) {
            links.drop(connection, "\(conflict)")
            return false
        }
        activate(level)
        return true
    }

    /// The reason why the next level is not active yet, for the cluster status.
    ///
    /// This is `nil` if nothing blocks the level, or if this release has no higher one.
    package var obstacle: String? {
        let next = FeatureLevel(rawValue: meta.state.level.rawValue &+ 1)
        guard meta.state.isFormed, shard.configuration.formats.releaseLevels.contains(next) else {
            return nil
        }
        return obstacle(to: next)
    }

    /// Whether the cluster lacks `level`, but nothing is known that would keep it from rising.
    ///
    /// That is the case for a moment after a cluster has formed, or after its last node is upgraded.
    func isAboutToReach(_ level: FeatureLevel) -> Bool {
        meta.state.level < level && shard.configuration.formats.levels.max >= level
            && (!meta.state.isFormed || obstacle(to: level, needsRecords: false) == nil)
    }

    /// The reason why this node cannot run at `level`, or `nil` if it can.
    func ownConflict(with level: FeatureLevel) -> LevelConflict? {
        let isHeld =
            shard.configuration.formats.levels.max < level
            && shard.configuration.formats.releaseLevels.contains(level)
        return LevelConflict(
            node: shard.configuration.nodeName,
            software: shard.configuration.version,
            levels: shard.configuration.formats.levels,
            at: level,
            isHeld: isHeld
        )
    }

    /// Records the supported levels and release of the first node for which the metadata is
    /// outdated.
    func recordAnnouncements() {
        guard meta.mayDecide, meta.state.isFormed else { return }
        for node in meta.state.nodes where node.storeID != .zero {
            guard let (levels, software) = announced(by: node), levels.max >= meta.state.level
            else {
                continue
            }
            guard node.levels != levels || node.software != software else { continue }
            return meta.propose(.announce(node.id, levels, software: software))
        }
    }

    /// Raises the level to the highest one that all nodes support, if all of them are up.
    func raiseLevel() {
        guard meta.mayDecide, meta.state.isFormed else { return }
        if Mutant.levelRaisedEarly.isOn, shard.configuration.formats.levels.max > meta.state.level {
            return meta.propose(.raise(shard.configuration.formats.levels.max))
        }
        if meta.state.level >= .test, !meta.state.isTestLevelMarked {
            return meta.propose(.markTestLevel)
        }
        let next = meta.state.levelOfAll
        guard next > meta.state.level, obstacle(to: next) == nil else { return }
        meta.propose(.raise(next))
    }

    private func announced(by node: NodeRecord) -> (levels: LevelRange, software: String?)? {
        if node.id == shard.selfID {
            return (shard.configuration.formats.levels, Self.validName(shard.configuration.version))
        }
        guard let peerIndex = peers.index(of: node.id), peers[peerIndex].storeID == node.storeID,
            let levels = peers[peerIndex].levels
        else { return nil }
        return (levels, Self.validName(peers[peerIndex].software))
    }

    private static func validName(_ software: String) -> String? {
        SoftwareName.isValid(software) ? software : nil
    }

    /// Describes the first node that blocks `level`, or returns `nil` if none does.
    ///
    /// With `needsRecords`, the metadata must also have each node's levels.
    private func obstacle(to level: FeatureLevel, needsRecords: Bool = true) -> String? {
        for node in meta.state.nodes where node.storeID != .zero {
            let peerIndex = peers.index(of: node.id)
            let levels =
                node.id == shard.selfID
                ? shard.configuration.formats.levels : peerIndex.flatMap { peers[$0].levels }
            let isDown = peerIndex.map { peers[$0].health != .alive } ?? (node.id != shard.selfID)
            if node.isLeaving {
                // A leaving node still replicates, so it must support the level unless it is down.
                guard isDown || levels.map({ $0.max >= level }) ?? false else {
                    return "\(node.name) is being removed and does not support that level"
                }
                continue
            }
            if isDown { return "\(node.name) is down" }
            guard let levels, let recorded = needsRecords ? node.levels : levels else {
                return "\(node.name) has not reported its supported levels"
            }
            guard levels.max >= level, recorded.max >= level else {
                return "\(node.name) supports only level \(levels)"
            }
        }
        return nil
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_feature_level",
                "Feature level of the cluster, as known to this node.",
                meta.level.rawValue
            ),
            .gauge(
                "wiber_feature_level_max",
                "Highest feature level that this node supports.",
                shard.configuration.formats.levels.max.rawValue
            ),
        ]
    }
}
