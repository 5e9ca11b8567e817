import WiberBase
import WiberNode
import WiberRaft
import WiberShardContext

/// Checks that many groups neither lengthen a turn nor keep electing
/// (docs/design/elections.md#many-groups).
struct ScaleChecker {
    /// The time within which the elections must end, in nanoseconds.
    static let timeout: UInt64 = 30_000_000_000
    /// The work of one turn, in budgets of an activity.
    ///
    /// Seven loops over groups may each take half a budget, and the other activities one each.
    private static let budgetsPerTurn = 10

    let world: World

    func checkTurn(work: Int, on machine: Machine) {
        guard machine.processor.hadManyGroups else { return }
        // A node that catches up with the metadata opens the topics of an append together.
        let opening =
            machine.processor.openedCount
            * (GroupCost.roleChange.rawValue + GroupCost.step.rawValue)
        let limit = Self.budgetsPerTurn * world.settings.limits.turnWork + opening
        world.checker.require(
            work <= limit,
            "a turn keeps its budget",
            "\(machine.name) did \(work) units of work in one turn, and the limit is \(limit). Its"
                + " activities did \(machine.core?.inspector.work.lastTurn ?? 0), and groups the rest"
        )
    }

    /// Runs until all topics exist, and checks that their creation does not stall.
    ///
    /// The faults can keep slow nodes from creating most of the topics. That work remains to be done
    /// afterwards, and delays all requests.
    func checkTopicsAreCreated(_ count: Int) {
        var known = leaders.count
        var since = world.now
        // One of the groups holds the metadata.
        while world.checker.violation == nil, known <= count {
            _ = world.run(within: 500_000_000) { false }
            if case let current = leaders.count, current > known {
                known = current
                since = world.now
            }
            let isMoving = world.now - since < Self.timeout
            world.checker.require(isMoving, "elections end", "only \(known) groups exist")
        }
    }

    /// Runs until all groups have had the same leader for the stable period.
    func checkElectionsEnd(topics: Int) {
        let end = world.now + Self.timeout
        var (known, since) = (leaders, world.now)
        while world.checker.violation == nil, world.now < end {
            _ = world.run(within: 500_000_000) { false }
            if case let current = leaders, current != known {
                (known, since) = (current, world.now)
            }
            guard world.now - since >= Simulation.stablePeriod else { continue }
            if known.count > topics, known.values.allSatisfy({ $0 != nil }) { return }
        }
        world.checker.require(
            false,
            "elections end",
            "\(known.values.count { $0 == nil }) of \(known.count) groups have no leader, and the"
                + " last change was \((world.now - since) / 1_000_000) ms ago"
        )
    }

    func checkConsumers(_ count: Int, of topic: String) {
        let running = world.leader(of: topic).flatMap { index in
            let node = world.machines[index].core?.inspector
            return node?.view(of: topic).flatMap { node?.runningConsumerCount(of: $0.id) }
        }
        world.checker.require(
            running == count,
            "elections end",
            "the leader of \(topic) runs \(running ?? 0) of \(count) consumers"
        )
    }

    /// The term of each group, or `nil` unless all of its replicas follow one leader in that term.
    private var leaders: [GroupID: Term?] {
        var replicas: [GroupID: [GroupView]] = [:]
        for node in world.machines.compactMap(\.core?.inspector) {
            for view in node.slots.compactMap(node.view) {
                replicas[view.id, default: []].append(view)
            }
        }
        return replicas.mapValues { views in
            let term = views.first { $0.role == .leader }?.term
            let isFollowed = views.allSatisfy {
                $0.term == term && ($0.role == .leader || $0.role == .follower)
            }
            return isFollowed ? term : nil
        }
    }
}
