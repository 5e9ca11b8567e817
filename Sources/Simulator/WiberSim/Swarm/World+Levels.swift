import WiberBase

/// Mixed releases with different feature levels.
extension World {
    /// Gives each machine the previous, the current or the next release, if the scenario mixes them.
    func drawLevels() {
        guard settings.levelsVary else { return }
        for machine in machines {
            machine.levels = random.pick([.previous, .previous, .supported, .testing]) ?? .previous
        }
    }

    /// Installs another release on a machine, and restarts it.
    func changeRelease(_ machine: Machine, to levels: LevelRange) {
        machine.levels = levels
        trace.record("release", node: machine.name, [("levels", "\(levels)")], now)
        if machine.isLeftBehind {
            machine.isLeftBehind = false
            machine.refusal = nil
            return start(machine.index)
        }
        kill(machine.index)
    }

    /// Schedules the upgrade of a node that has stopped because its release is too old, as an
    /// operator would.
    func upgradeLater(_ machine: Machine) {
        machine.isLeftBehind = true
        let machineIndex = machine.index
        after(random.draw(500_000_000...5_000_000_000)) { world in
            guard world.machines[machineIndex].isLeftBehind else { return }
            world.changeRelease(world.machines[machineIndex], to: .testing)
        }
    }

    /// Installs the newest release on all machines.
    func upgradeAll() {
        guard settings.levelsVary else { return }
        for machine in machines where machine.levels != .testing {
            changeRelease(machine, to: .testing)
        }
    }
}
