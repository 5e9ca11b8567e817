import WiberBase
import WiberLog
import WiberNode
import WiberRaft

/// Disks that are lost while a cluster forms (docs/design/membership.md#cluster-formation).
struct FounderFaults {
    unowned let world: World

    /// Whether a majority still has the `form` entry after this disk is lost.
    ///
    /// Otherwise the cluster has lost its majority, and forced founders can form a second one
    /// (docs/design/elections.md#whose-votes-count).
    func mayWipe(_ machine: Machine) -> Bool {
        func end(_ machine: Machine) -> LogIndex { machine.durable[.meta]?.through ?? .zero }
        // Until the entry is committed, assume that only the longest log has it.
        let needed = world.checker.formation ?? world.machines.map(end).max() ?? .zero
        let without = world.machines.filter { $0 === machine || end($0) < needed }
        return end(machine) < (world.checker.formation ?? LogIndex(1))
            || without.count <= world.machines.count / 2
    }

    func wipe(_ machine: Machine) {
        world.kill(machine.index)
        machine.disk.wipe()
        machine.isWiped = true
    }

    /// Tests that a node with a stale meta log cannot be elected by a founder that has lost its
    /// disk.
    ///
    /// It isolates a node that has the `form` entry but does not know that it is committed. A
    /// founder then acknowledges further entries, loses its disk, and can reach only the stale
    /// nodes.
    func loseFounder(until end: UInt64) {
        let late = world.machines.first { machine in
            guard let core = machine.core, !core.inspector.isFormed else { return false }
            return core.inspector.storesInLog != nil && core.inspector.view(.meta)?.role != .leader
        }
        guard let late else {
            guard world.now < end else { return }
            return world.after(200_000) { world in
                if !world.areFaultsOver { FounderFaults(world: world).loseFounder(until: end) }
            }
        }
        let others = world.machines.map(\.index).filter { $0 != late.index }
        let pairs = others.flatMap { [($0, late.index), (late.index, $0)] }
        for (from, to) in pairs { world.network.block(from: from, to: to) }
        world.after(world.random.draw(100_000_000...400_000_000)) { world in
            FounderFaults(world: world).meet(late, until: world.now + 2_000_000_000)
        }
        world.after(5_000_000_000) { world in
            for (from, to) in pairs { world.network.unblock(from: from, to: to) }
        }
    }

    private func meet(_ late: Machine, until end: UInt64) {
        func known(_ machine: Machine) -> LogIndex { machine.durable[.meta]?.through ?? .zero }
        let ahead = world.machines.filter { known($0) > known(late) }
        let behind = world.machines.filter { known($0) <= known(late) }
        guard !world.areFaultsOver, world.now < end else { return }
        guard let founder = world.random.pick(ahead.filter { world.mayDamage($0) && mayWipe($0) })
        else {
            return world.after(20_000_000) { world in
                FounderFaults(world: world).meet(late, until: end)
            }
        }
        world.trace.record("founder lost", node: founder.name, [("met", late.name)], world.now)
        let together = behind + [founder]
        let others = ahead.filter { $0 !== founder }
        let pairs = others.flatMap { other in
            together.flatMap { [(other.index, $0.index), ($0.index, other.index)] }
        }
        for (from, to) in pairs { world.network.block(from: from, to: to) }
        for one in together where one !== late {
            for (from, to) in [(one.index, late.index), (late.index, one.index)] {
                world.network.unblock(from: from, to: to)
                world.after(2_500_000_000) { $0.network.block(from: from, to: to) }
            }
        }
        founder.isDamaged = true
        founder.damageCount += 1
        wipe(founder)
        world.after(10_000_000) { world in world.start(founder.index) }
        world.after(2_500_000_000) { world in
            for (from, to) in pairs { world.network.unblock(from: from, to: to) }
        }
    }
}
