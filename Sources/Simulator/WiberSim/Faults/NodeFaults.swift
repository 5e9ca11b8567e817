import WiberBase
import WiberNode
import WiberRaft
import WiberShardContext

/// Adds, removes, replaces and loses nodes.
struct NodeFaults {
    unowned let world: World

    /// Requests a membership change.
    ///
    /// A joining machine is started at about the same time.
    func changeNodes(_ fault: Fault, _ machineIndex: Int, _ random: inout RandomSource) {
        let token = UInt64(fault.number) + 6 << 32
        let others = world.members.filter { $0.index != machineIndex }
        guard var victim = random.pick(others) else { return }
        if world.settings.isFocused {
            // Once the newest node has left, no record shows that its number was used.
            victim = others.max { $0.id < $1.id } ?? victim
            if random.chance(perMille: 500) { stopMetaLeader(unless: machineIndex) }
        }
        if fault.kind == .removeNode {
            // A topic with only two replicas cannot tolerate corruption of one.
            if world.settings.scenario == .turnover, world.members.count(where: world.isStaying) < 4
            {
                return
            }
            world.promises[token] = .leaves(victim.id)
            return world.handle(machineIndex, .admin(token, .removeNode(victim.name)))
        }
        // A machine that has failed to join tries again before the next spare is used.
        guard let next = world.machines.first(where: { $0.id == .zero && !$0.isGone }) else {
            return
        }
        defer { next.isAnnounced = true }
        if fault.kind == .addNode {
            let address = world.settings.address(next.index, next.name)
            world.handle(machineIndex, .admin(token, .addNode(address)))
            return startLater(next, &random)
        }
        if fault.kind == .loseNode {
            guard mayLose(victim) else { return }
            world.trace.record("lost", node: victim.name, [], world.now)
            victim.isGone = true
            world.kill(victim.index)
        }
        if !next.isAnnounced, random.chance(perMille: 500), !isNamed(victim.name, except: victim) {
            next.name = victim.name
        }
        let address = world.settings.address(next.index, next.name)
        world.promises[token] = .leaves(victim.id)
        world.handle(machineIndex, .admin(token, .replaceNode(victim.name, by: address)))
        startLater(next, &random)
    }

    /// Makes the meta leader hand over its leadership just as the next command reaches it.
    private func stopMetaLeader(unless sender: Int) {
        for machine in world.machines
        where machine.index != sender && machine.core?.inspector.view(.meta)?.role == .leader {
            world.handle(machine.index, .shutdown)
        }
    }

    private func isNamed(_ name: String, except other: Machine) -> Bool {
        world.machines.contains { $0 !== other && $0.name == name && !$0.isGone }
    }

    private func startLater(_ machine: Machine, _ random: inout RandomSource) {
        let machineIndex = machine.index
        world.after(random.draw(0...1_000_000_000)) { world in
            world.machines[machineIndex].isUnusedSpare = false
            world.start(machineIndex)
        }
    }

    /// Whether a node can be lost without losing acknowledged data.
    ///
    /// All members must be up and undamaged, and every earlier loss must have been replaced.
    private func mayLose(_ victim: Machine) -> Bool {
        guard let core = world.newestCore, !core.inspector.areNodesChanging else { return false }
        return world.members.allSatisfy { $0.hasFormed && $0.core != nil }
            && world.damagedMachines.isEmpty && world.canSpareOne
    }
}
