import WiberBase
import WiberNode

/// Checks that the feature level never decreases, and is not active before all nodes support it.
extension SafetyChecker {
    func checkLevel(of core: ShardCore, on machine: Machine, _ world: World) {
        guard
            machine.levelSeen != core.inspector.levelInForce || level != core.inspector.levelInForce
        else { return }
        let view = core.inspector.levels
        defer { machine.levelSeen = view.inForce }
        require(
            view.inForce >= machine.levelSeen,
            "the level never falls",
            "\(machine.name) goes from feature level \(machine.levelSeen) to \(view.inForce)"
        )
        require(
            view.onDisk <= machine.levels.max,
            "levels",
            "\(machine.name) runs at feature level \(view.onDisk) but supports only"
                + " \(machine.levels)"
        )
        if view.applied > level { raised(to: view, machine, world) }
        require(
            view.inForce <= level,
            "levels",
            "feature level \(view.inForce) is active on \(machine.name), but the cluster is at"
                + " \(level)"
        )
    }

    /// Checks that every member has announced the new level, and has run a release that supports
    /// it.
    private func raised(to view: LevelView, _ machine: Machine, _ world: World) {
        level = view.applied
        world.trace.record("level", node: machine.name, [("level", "\(level)")], world.now)
        for node in view.nodes where !node.isLeaving && node.hasJoined {
            // A machine may have announced its level before it has learned its own node ID.
            let known = world.machine(node.id)?.levelKnown ?? level
            require(
                node.announcedMax ?? .base >= level && known >= level,
                "levels",
                "the cluster rises to feature level \(level), but node \(node.id) announced"
                    + " \(node.announcedMax.map { "\($0)" } ?? "nothing") and has supported at most"
                    + " \(known)"
            )
        }
    }

    /// Checks that the level on disk covers the contents of the log.
    ///
    /// An older release relies on that level to refuse the disk.
    func startedAtLevel(_ core: ShardCore, on machine: Machine, _ world: World) {
        guard world.settings.levelsVary, !world.settings.network.losesFrames else { return }
        let needed = core.inspector.levelOfLog
        require(
            core.inspector.levels.onDisk >= needed,
            "levels",
            "\(machine.name) starts at feature level \(core.inspector.levels.onDisk) with a log that needs"
                + " \(needed)"
        )
    }

    /// Whether a node has rightly refused to run because its release is too old.
    func isLeftBehind(_ machine: Machine, _ reason: String) -> Bool {
        reason.contains("feature level") && machine.levels.max < level
    }
}
