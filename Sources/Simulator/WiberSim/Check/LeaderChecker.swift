import WiberBase
import WiberNode
import WiberRaft
import WiberShardContext

/// Checks that a leader without contact to a quorum steps down
/// (docs/design/elections.md#heartbeats).
extension World {
    /// A leader must have heard from a quorum within this time, in nanoseconds.
    ///
    /// It is several times the leader's own timeout.
    private static let silenceMax: UInt64 = 3_000_000_000
    private static let watchInterval: UInt64 = 200_000_000

    /// Checks all leaders, and schedules the next check.
    func watchLeaders() {
        for machine in machines {
            guard let core = machine.core, !machine.isPaused,
                now - machine.runningSince > Self.silenceMax
            else { continue }
            for slot in core.inspector.slots {
                guard let view = core.inspector.view(slot), view.role == .leader,
                    let elected = checker.groups[view.id]?.elections[view.term],
                    // Skip a new leader, because a slow disk may have delayed its votes for any
                    // length of time.
                    time(machine.index).now.since(elected.now).nanoseconds > Self.silenceMax
                else { continue }
                watch(view, machine)
            }
        }
        after(Self.watchInterval) { world in world.watchLeaders() }
    }

    private func watch(_ view: GroupView, _ machine: Machine) {
        let heard = view.configuration.members.filter { node in
            guard node.node != machine.id else { return true }
            let last = self.machine(node).flatMap { machine.heard[$0.index] } ?? 0
            return now - last <= Self.silenceMax
        }
        checker.require(
            view.configuration.isQuorum { heard.contains($0) },
            "a leader has a quorum",
            "\(machine.name) leads \(view.name) in term \(view.term) but has heard only from"
                + " \(heard)"
        )
    }
}
