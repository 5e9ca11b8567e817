package import WiberBase
import WiberLog
import WiberMeta
import WiberShard
import WiberStorage
import WiberTransport

/// Tracks and raises the cluster's feature level.
///
/// The cluster's feature level (docs/decisions/0014): what may be written, and who is left behind.
///
/// A level comes into force on a node when the meta entry that raised it is applied, or when another
/// node says in HELLO or a beat that it is. Either way the superblock says so before anything that
/// needs the level is written; and a node says so on each lane before it sends anything that does.
package final class FeatureLevels {
    private let shard: ShardContext
    private let log: LogScheduler
    private let peers: PeerTable
    private let links: PeerTransport
    private let detector: FailureDetector
    private let meta: MetaStore

    init(_ lower: ClusterDependencies, _ meta: MetaStore) {
        shard = lower.shard
        log = lower.storage.log
        peers = lower.transport.peers
        links = lower.transport.links
        detector = lower.transport.detector
        self.meta = meta
    }

    /// Takes in that the cluster is at a level.
    package func activate(_ level: FeatureLevel) {
        guard level > log.store.superblock.level else { return }
        if let conflict = ownConflict(with: level) { return shard.emit(.fatal("\(conflict)")) }
        log.store.raise(to: level)
        detector.sendHeartbeats()
        // A node that does not know it has no part in the cluster any more.
        for place in peers.indices where peers[place].isPresent && peers[place].id != shard.selfID {
            if let levels = peers[place].levels, levels.max < level { links.closeLinks(place) }
        }
        shard.trace(.info, "feature level raised", [("level", "\(level)")])
    }

    /// Why this node cannot work in a cluster at a level; `nil` if it can.
    func ownConflict(with level: FeatureLevel) -> LevelConflict? {
        let isHeld =
            shard.configuration.levels.max < level
            && shard.configuration.releaseLevels.contains(level)
        return LevelConflict(
            node: shard.configuration.nodeName,
            software: shard.configuration.version,
            levels: shard.configuration.levels,
            at: level,
            isHeld: isHeld
        )
    }

    /// Writes down what a node says of itself, if the log says something else.
    func noteAnnouncements() {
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

    private func announced(by node: NodeRecord) -> (levels: LevelRange, software: String?)? {
        if node.id == shard.selfID {
            return (shard.configuration.levels, Self.name(shard.configuration.version))
        }
        guard let place = peers.index(of: node.id), peers[place].storeID == node.storeID,
            let levels = peers[place].levels
        else { return nil }
        return (levels, Self.name(peers[place].software))
    }

    private static func name(_ software: String) -> String? {
        SoftwareName.isValid(software) ? software : nil
    }

    /// Raises the level as far as all nodes know, if all of them are there and say so now.
    func raiseLevel() {
        guard meta.mayDecide, meta.state.isFormed else { return }
        if Mutant.levelRaisedEarly.isOn, shard.configuration.levels.max > meta.state.level {
            return meta.propose(.raise(shard.configuration.levels.max))
        }
        if meta.state.level >= .test, !meta.state.isTestLevelMarked {
            return meta.propose(.markTestLevel)
        }
        let next = meta.state.levelOfAll
        guard next > meta.state.level, waiting(for: next) == nil else { return }
        meta.propose(.raise(next))
    }

    /// Why the level does not rise, for people; `nil` if nothing is in the way of it or it is as high
    /// as this node knows.
    package var obstacle: String? {
        let next = FeatureLevel(rawValue: meta.state.level.rawValue &+ 1)
        guard meta.state.isFormed, shard.configuration.releaseLevels.contains(next) else {
            return nil
        }
        return waiting(for: next)
    }

    private func waiting(for level: FeatureLevel) -> String? {
        for node in meta.state.nodes where node.storeID != .zero {
            let place = peers.index(of: node.id)
            let levels =
                node.id == shard.selfID
                ? shard.configuration.levels : place.flatMap { peers[$0].levels }
            let isDown = place.map { peers[$0].health != .alive } ?? (node.id != shard.selfID)
            if node.isLeaving {
                // It still follows, unless it is gone for good.
                guard isDown || levels.map({ $0.max >= level }) ?? false else {
                    return "\(node.name) is being removed and does not support that level"
                }
                continue
            }
            if isDown { return "\(node.name) is down" }
            guard let levels, let told = node.levels else {
                return "\(node.name) has not reported its supported levels"
            }
            guard levels.max >= level, told.max >= level else {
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
                shard.configuration.levels.max.rawValue
            ),
        ]
    }
}
