import WiberBase
import WiberLog
import WiberMeta

/// The cluster's feature level (docs/decisions/0014): what may be written, and who is left behind.
///
/// A level comes into force on a node when the meta entry that raised it is applied, or when another
/// node says in HELLO or a beat that it is. Either way the superblock says so before anything that
/// needs the level is written; and a node says so on each lane before it sends anything that does.
extension ShardCore {
    /// The level of all that this node may write and send.
    var level: FeatureLevel { max(meta.level, store.superblock.level) }

    /// Takes in that the cluster is at a level.
    func noteLevel(_ level: FeatureLevel) {
        guard level > store.superblock.level else { return }
        if let conflict = ownConflict(with: level) { return emit(.fatal("\(conflict)")) }
        store.raise(to: level)
        for place in peers.indices where peers[place].openLane != nil { sendBeat(to: place) }
        // A node that does not know it has no part in the cluster any more.
        for place in peers.indices where peers[place].isPresent && peers[place].id != selfID {
            if let levels = peers[place].levels, levels.max < level { endLanes(place) }
        }
        trace(.info, "feature level raised", [("level", "\(level)")])
    }

    /// Why this node cannot work in a cluster at a level; `nil` if it can.
    func ownConflict(with level: FeatureLevel) -> LevelConflict? {
        let isHeld = configuration.levels.max < level && configuration.releaseLevels.contains(level)
        return LevelConflict(
            node: configuration.nodeName,
            software: configuration.version,
            levels: configuration.levels,
            at: level,
            isHeld: isHeld
        )
    }

    // MARK: As the meta leader

    /// Writes down what a node says of itself, if the log says something else.
    func noteAnnouncements() {
        guard decidesMeta, meta.isFormed else { return }
        for node in meta.nodes where node.storeID != .zero {
            guard let (levels, software) = announced(by: node), levels.max >= meta.level else {
                continue
            }
            guard node.levels != levels || node.software != software else { continue }
            return propose(.announce(node.id, levels, software: software))
        }
    }

    private func announced(by node: NodeRecord) -> (levels: LevelRange, software: String?)? {
        if node.id == selfID { return (configuration.levels, Self.name(configuration.version)) }
        guard let place = place(of: node.id), peers[place].storeID == node.storeID,
            let levels = peers[place].levels
        else { return nil }
        return (levels, Self.name(peers[place].software))
    }

    private static func name(_ software: String) -> String? {
        SoftwareName.isValid(software) ? software : nil
    }

    /// Raises the level as far as all nodes know, if all of them are there and say so now.
    func raiseLevel() {
        guard decidesMeta, meta.isFormed else { return }
        if Mutant.levelRaisedEarly.isOn, configuration.levels.max > meta.level {
            return propose(.raise(configuration.levels.max))
        }
        if meta.level >= .test, !meta.isTestLevelMarked { return propose(.markTestLevel) }
        let next = meta.levelOfAll
        guard next > meta.level, waiting(for: next) == nil else { return }
        propose(.raise(next))
    }

    /// Why the level does not rise, for people; `nil` if nothing is in the way of it or it is as high
    /// as this node knows.
    var levelWaits: String? {
        let next = FeatureLevel(rawValue: meta.level.rawValue &+ 1)
        guard meta.isFormed, configuration.releaseLevels.contains(next) else { return nil }
        return waiting(for: next)
    }

    private func waiting(for level: FeatureLevel) -> String? {
        for node in meta.nodes where node.storeID != .zero {
            let place = place(of: node.id)
            let levels =
                node.id == selfID ? configuration.levels : place.flatMap { peers[$0].levels }
            let isDown = place.map { peers[$0].health != .alive } ?? (node.id != selfID)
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

    // MARK: What there is to see

    func levelMetrics() -> [Metric] {
        let figures: [(String, String, FeatureLevel)] = [
            (
                "wiber_feature_level",
                "Feature level of the cluster, as known to this node.", level
            ),
            (
                "wiber_feature_level_max", "Highest feature level that this node supports.",
                configuration.levels.max
            ),
        ]
        return figures.map { name, help, level in
            Metric(name: name, help: help, kind: .gauge, labels: [], value: Double(level.rawValue))
        }
    }
}
