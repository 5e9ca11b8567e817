import WiberBase
import WiberLog
import WiberNode

/// Checks which messages exist, on every replica and in every relocation
/// (docs/design/segments.md#relocation).
extension SafetyChecker {
    /// Checks that a committed relocation has exactly the messages that exist in its range.
    func checkRelocation(_ chunk: Chunk, _ view: GroupView, _ world: World) {
        guard let relocation = Relocation(chunk), let topic = world.history.topics[view.name] else {
            return
        }
        world.statistics.relocations += 1
        var found: [UInt64] = []
        for run in relocation.chunks() {
            run.forEachMessage { message in
                let isSame = topic.texts[message.sequence.rawValue]?.isSame(
                    as: message.body.payload
                )
                if isSame == true { found.append(message.sequence.rawValue) }
                return true
            }
        }
        let expected = topic.live.keys.filter { relocation.range.contains(Sequence($0)) }.sorted()
        require(
            found == expected,
            "relocation",
            "\(chunk.id) of \(view.name) has intact copies of \(found), and not of \(expected)"
        )
    }

    /// Checks the messages and files of each replica of `keys` that is up to date, twice a second.
    ///
    /// Later relocations and snapshots would hide most errors from the checks at the end.
    func watchRemovals(_ world: World) {
        guard world.settings.scenario == .relocations, !world.areFaultsOver else { return }
        now = world.now
        for machine in world.machines {
            guard let view = machine.core?.inspector.view(of: "keys"),
                Int(view.applied.rawValue) == groups[view.id]?.entries.count
            else { continue }
            checkRemovals(on: [machine], world)
            world.checkErasures(on: [machine])
        }
        world.after(500_000_000) { [self] in watchRemovals($0) }
    }

    /// Checks that every replica treats the same messages as deleted, and can read the others.
    func checkRemovals(on machines: [Machine], _ world: World) {
        guard let keys = world.history.topics["keys"], keys.first <= keys.last else { return }
        for machine in machines {
            guard let inspector = machine.core?.inspector, inspector.view(of: "keys") != nil else {
                continue
            }
            for sequence in keys.first...keys.last {
                let isDeleted = inspector.isRemoved("keys", Sequence(sequence))
                require(
                    isDeleted == (keys.deleted[sequence] != nil),
                    "removed",
                    "\(machine.name) treats message \(sequence) of topic keys as"
                        + " \(isDeleted ? "deleted" : "present")"
                )
                guard !isDeleted, !machine.isDamaged else { continue }
                let body = try? inspector.body("keys", Sequence(sequence)) {
                    world.archive.chunks(of: $0.range, in: $0.folder)
                }
                require(
                    body == keys.bodies[sequence],
                    "relocation",
                    "\(machine.name) cannot read message \(sequence) of topic keys"
                )
            }
        }
    }
}
