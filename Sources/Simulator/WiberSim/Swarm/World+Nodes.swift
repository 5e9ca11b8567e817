import WiberBase
import WiberNode
import WiberShardContext

/// Membership changes: nodes join, leave, are replaced and are lost.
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

    private var newestCore: ShardCore? {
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

    /// Requests a membership change.
    ///
    /// A joining machine is started at about the same time.
    func changeNodes(_ fault: Fault, _ machineIndex: Int, _ random: inout RandomSource) {
        let token = UInt64(fault.number) + 6 << 32
        let others = members.filter { $0.index != machineIndex }
        guard let victim = random.pick(others) else { return }
        if fault.kind == .removeNode {
            // A topic with only two replicas cannot tolerate corruption of one.
            if settings.scenario == .turnover, members.count(where: isStaying) < 4 { return }
            promises[token] = .leaves(victim.id)
            return handle(machineIndex, .admin(token, .removeNode(victim.name)))
        }
        // A machine that has failed to join tries again before the next spare is used.
        guard let next = machines.first(where: { $0.id == .zero && !$0.isGone }) else { return }
        defer { next.isAnnounced = true }
        if fault.kind == .addNode {
            let address = settings.address(next.index, next.name)
            handle(machineIndex, .admin(token, .addNode(address)))
            return startLater(next, &random)
        }
        if fault.kind == .loseNode {
            guard mayLose(victim) else { return }
            trace.record("lost", node: victim.name, [], now)
            victim.isGone = true
            kill(victim.index)
        }
        if !next.isAnnounced, random.chance(perMille: 500), !isNamed(victim.name, except: victim) {
            next.name = victim.name
        }
        let address = settings.address(next.index, next.name)
        promises[token] = .leaves(victim.id)
        handle(machineIndex, .admin(token, .replaceNode(victim.name, by: address)))
        startLater(next, &random)
    }

    private func isNamed(_ name: String, except other: Machine) -> Bool {
        machines.contains { $0 !== other && $0.name == name && !$0.isGone }
    }

    private func startLater(_ machine: Machine, _ random: inout RandomSource) {
        let machineIndex = machine.index
        after(random.draw(0...1_000_000_000)) { world in
            world.machines[machineIndex].isUnusedSpare = false
            world.start(machineIndex)
        }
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

    /// Whether a node can be lost without losing acknowledged data.
    ///
    /// All members must be up and undamaged, and every earlier loss must have been replaced.
    private func mayLose(_ victim: Machine) -> Bool {
        guard let core = newestCore, !core.inspector.areNodesChanging else { return false }
        return members.allSatisfy { $0.hasFormed && $0.core != nil }
            && damagedMachines.isEmpty && canSpareOne
    }
}
