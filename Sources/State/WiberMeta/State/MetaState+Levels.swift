public import WiberBase

/// The cluster's feature level, which rises once all nodes support the next one and never falls.
///
/// - A node counts from when its store ID is recorded until it starts to leave. A node that was
///   added but has not joined yet does not count, and is rejected at its handshake if it is too
///   old.
/// - A node's latest announcement counts. An announcement below the cluster's level is ignored.
/// - A command that would break these rules has no effect on any node.
extension MetaState {
    /// Returns the nodes that block a raise to `level`, because they have not announced support for
    /// it.
    public func nodes(without level: FeatureLevel) -> [NodeRecord] {
        if Mutant.levelRaisedEarly.isOn { return [] }
        return stayingNodes.filter { $0.storeID != .zero && ($0.levels?.max ?? .base) < level }
    }

    /// The highest level that all nodes support, or the current level if a node has not announced.
    public var levelOfAll: FeatureLevel {
        let known = stayingNodes.filter { $0.storeID != .zero }.map { $0.levels?.max ?? level }
        return max(level, known.min() ?? level)
    }

    mutating func announce(
        _ id: NodeID,
        _ levels: LevelRange,
        _ software: String?
    ) -> [MetaChange] {
        guard let nodeIndex = nodes.firstIndex(where: { $0.id == id }), levels.max >= level,
            nodes[nodeIndex].levels != levels || nodes[nodeIndex].software != software
        else { return [] }
        nodes[nodeIndex].levels = levels
        nodes[nodeIndex].software = software
        return [.nodeAnnounced(id)]
    }

    mutating func raise(to higher: FeatureLevel) -> [MetaChange] {
        guard isFormed, higher > level, nodes(without: higher).isEmpty else { return [] }
        level = higher
        return [.levelRaised(higher)]
    }

    mutating func markTestLevel() -> [MetaChange] {
        isTestLevelMarked = true
        return []
    }
}
