/// A breadth-first search of a state space, which finds a shortest path to a violation.
package struct StateSearch<Space: StateSpace> {
    /// How a state was first reached.
    private struct Step {
        /// The number of the preceding state.
        var parent: Int
        var action: Space.Action
    }

    private let start: Space
    private let statesMax: Int
    /// The step that reached state `n` is at index `n - 1`.
    ///
    /// The initial state is number 0.
    private var steps: [Step] = []
    private var seen: Set<StateHash>
    private var report = ExplorationReport()

    /// Creates a search from `start` that stops after `statesMax` distinct states.
    package init(from start: Space, statesMax: Int) {
        self.start = start
        self.statesMax = statesMax
        seen = [start.stateHash]
    }

    /// Searches until an invariant is violated, all states are visited, or the limit is reached.
    package mutating func run() -> ExplorationReport {
        report.states = 1
        var frontier = [(number: 0, space: start)]
        while !frontier.isEmpty {
            var next: [(number: Int, space: Space)] = []
            for (number, space) in frontier where !expand(number, space, &next) { return report }
            if !next.isEmpty { report.depth += 1 }
            frontier = next
        }
        report.isComplete = true
        return report
    }

    /// Visits the successors of a state, and returns whether the search continues.
    private mutating func expand(
        _ number: Int,
        _ space: Space,
        _ next: inout [(number: Int, space: Space)]
    ) -> Bool {
        for action in space.actions {
            var successor = space
            successor.perform(action)
            report.transitions += 1
            if let violation = successor.violation {
                steps.append(Step(parent: number, action: action))
                report.violation = ExplorationViolation(
                    invariant: violation,
                    trace: trace(to: steps.count)
                )
                return false
            }
            guard seen.insert(successor.stateHash).inserted else { continue }
            guard report.states < statesMax else { return false }
            steps.append(Step(parent: number, action: action))
            report.states += 1
            next.append((steps.count, successor))
        }
        return true
    }

    /// Replays the path to a state, and describes each action.
    private func trace(to last: Int) -> [String] {
        var actions: [Space.Action] = []
        var number = last
        while number > 0 {
            actions.append(steps[number - 1].action)
            number = steps[number - 1].parent
        }
        var lines: [String] = []
        var space = start
        for (position, action) in actions.reversed().enumerated() {
            lines.append("\(position + 1). \(space.describe(action))")
            let before = space
            space.perform(action)
            for line in space.changes(since: before) { lines.append("     \(line)") }
        }
        return lines
    }
}
