import WiberBase
import WiberNode
import WiberShardContext

extension World {
    /// The machine that runs a node.
    func machine(_ node: NodeID) -> Machine? {
        let found = machines.filter { $0.id == node.node }
        // Two machines may try to join as the same node. The cluster accepts only one.
        return found.first { !$0.isGone && $0.refusal == nil } ?? found.first
    }

    /// The machines that belong to the cluster, according to the newest meta log.
    var members: [Machine] {
        guard settings.spares > 0 else { return machines }
        let there = machines.filter { !$0.isUnusedSpare && !$0.isGone }
        guard let core = newestCore else { return there.filter { $0.id != .zero } }
        return there.filter { core.inspector.hasNode($0.id) }
    }

    var newestCore: ShardCore? {
        machines.compactMap(\.core).max { one, other in
            (one.inspector.view(.meta)?.applied ?? .zero)
                < (other.inspector.view(.meta)?.applied ?? .zero)
        }
    }

    /// Whether a machine's node was removed.
    ///
    /// It uses the checker's record, because the nodes that know may be down.
    func hasLeft(_ machine: Machine) -> Bool {
        settings.spares > 0 && machine.id != .zero && !checker.hasNode(machine.id)
    }

    /// Whether the cluster has registered the machine's store for one of its nodes.
    func isBound(_ machine: Machine) -> Bool {
        guard let store = machine.core?.inspector.storeID else { return false }
        return newestCore?.inspector.hasStore(store) == true
    }

    /// Whether a machine's node has joined and is not leaving.
    func isStaying(_ machine: Machine) -> Bool {
        settings.spares == 0 || newestCore?.inspector.isStaying(machine.id) == true
    }

    /// Whether a founder never learned that the cluster formed, and all other founders have since
    /// left.
    ///
    /// An operator would have to update its configuration file.
    func isStranded(_ machine: Machine) -> Bool {
        settings.spares > 0 && machine.index < settings.nodes
            && machine.core?.inspector.isFormed == false
            && !members.contains { $0 !== machine && $0.index < settings.nodes }
    }

    /// Whether enough nodes remain for three replicas of each topic.
    ///
    /// Permanently lost nodes do not count.
    var canMove: Bool {
        settings.spares == 0 || machines.count { !$0.isGone && isStaying($0) } > 2
    }

    /// Whether a node is joining or leaving.
    var areNodesChanging: Bool {
        guard let core = newestCore else { return false }
        // Ignore a leaving node while it waits for an added node that is never started.
        return core.inspector.hasLeavingNode && canMove && !core.inspector.expectsNode
            || machines.contains {
                $0.id == .zero && $0.core != nil && core.inspector.expects($0.name)
            }
    }

    /// A description of the nodes in the newest meta log, for failure messages.
    var nodesText: String {
        guard let core = newestCore else { return "no node is up" }
        let gone = machines.filter(\.isGone).map { "\($0.name)#\($0.id)" }
        return core.inspector.nodesText + "; gone: \(gone.joined(separator: ", "))"
    }

    /// Whether every topic can lose any one node.
    ///
    /// No lost node may still be waiting for its replacement, and no topic may have two replicas.
    var canSpareOne: Bool {
        // The only running node may be one that has not joined yet and knows no members.
        guard let core = newestCore, core.inspector.isFormed else { return false }
        return !machines.contains { $0.isGone && core.inspector.hasNode($0.id) }
            && checker.groups.values.allSatisfy { $0.replicas.count != 2 }
    }
}
