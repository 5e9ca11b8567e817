import WiberBase
import WiberMeta
import WiberNode
import WiberRaft
import WiberShardContext

/// Checks the transfers with which nodes spread their leaders (docs/design/elections.md#spread-leaders).
final class SpreadChecker {
    /// The time after which a transfer has succeeded or failed, in nanoseconds.
    private static let transferTime: UInt64 = 1_000_000_000
    /// The time within which the leaders of a calm cluster must come to rest, in nanoseconds.
    private static let timeout: UInt64 = 90_000_000_000
    /// The time without a move that shows that they have: longer than a node's pause between looks.
    private static let restTime: UInt64 = 12_000_000_000
    /// The time for which a node may take a new process for the old one, in nanoseconds.
    private static let detectionTime: UInt64 = 1_000_000_000
    private static let name = "spread leaders"

    /// The time of each group's last move.
    private var moves: [GroupID: UInt64] = [:]
    /// The time at which each machine's process has started, by the machine's index.
    private var starts: [Int: UInt64] = [:]

    /// Whether a move of the group may have been in progress at `time` or later.
    func wasMoving(_ group: GroupID, since time: UInt64) -> Bool {
        moves[group].map { $0 + Self.transferTime >= time } ?? false
    }

    /// Follows the moves of a process that has just started.
    func watch(_ machine: Machine, _ world: World) {
        starts[machine.index] = world.now
        machine.core?.inspector.watchSpreading { [unowned self, unowned world] group, target in
            moves[group] = world.now
            // Only this scenario has a network on which nodes learn of a restart in a known time.
            guard world.settings.scenario == .spread, let target = world.machine(target) else {
                return
            }
            let age = world.now - starts[target.index, default: 0]
            let required = world.settings.limits.leaderSettling.nanoseconds / 10 * 9
            world.checker.require(
                age < Self.detectionTime || age >= required,
                Self.name,
                "group \(group) moves to \(target.name), which started \(age / 1_000_000) ms ago"
            )
        }
    }

    /// Waits until no leader moves, and checks where the leaders are.
    ///
    /// For each topic that an operator may have transferred, `choices` has the nodes that its last
    /// transfer may have chosen. They include `nil` if no transfer is known to have succeeded.
    func checkRest(choices: [String: Set<NodeID?>], _ world: World) {
        let began = world.now
        let hasRested = world.run(within: Self.timeout) {
            world.now - max(began, moves.values.max() ?? 0) > Self.restTime
        }
        world.checker.require(hasRested, Self.name, "the leaders keep moving")
        let leaders = world.machines.flatMap { machine in
            let node = machine.core?.inspector
            return (node.map { $0.slots.compactMap($0.view) } ?? [])
                .filter { $0.role == .leader && $0.id != .meta }.map {
                    (node: machine.id, view: $0)
                }
        }
        let meta = world.newestCore?.inspector.metadata?.state
        func load(_ node: NodeID) -> Int { leaders.count { $0.node == node.node } }
        for (leader, view) in leaders {
            var possible = choices[view.name] ?? [nil]
            // A choice ends when its node loses its replica.
            if let topic = meta?.topic(view.id), topic.replicas != topic.firstReplicas {
                possible.insert(nil)
            }
            let able = view.configuration.voters.filter { meta?.node($0)?.isDrained == false }
            let isChoiceUnable = possible.contains { choice in
                !able.contains { $0.node == choice }
            }
            let isEven = able.allSatisfy { load(leader) - load($0) <= 1 }
            world.checker.require(
                possible.contains(leader) || isChoiceUnable && isEven,
                Self.name,
                "node \(leader) leads \(view.name) and \(load(leader) - 1) more, the replicas lead"
                    + " \(able.map(load)), and the operator chose \(possible.compactMap(\.self).sorted())"
            )
        }
    }
}
