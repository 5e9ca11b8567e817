/// The result of an exploration.
package struct ExplorationReport: Equatable, Sendable, CustomStringConvertible {
    /// The number of distinct states, including the initial state.
    package var states = 0
    /// The number of actions performed, including those that led to a known state.
    package var transitions = 0
    /// The length of the longest path searched, in actions.
    package var depth = 0
    /// Whether the search visited every state within the bounds.
    package var isComplete = false
    /// The first violation, or `nil` if all invariants held.
    package var violation: ExplorationViolation?

    /// A line of counts, followed by the violation and its trace if there is one.
    package var description: String {
        let extent = isComplete ? "complete" : "incomplete"
        let counts =
            "\(states) states, \(transitions) transitions, depth \(depth), search \(extent)"
        guard let violation else { return counts }
        return "\(counts)\n\(violation)"
    }
}

/// A violated invariant and a shortest path to it.
package struct ExplorationViolation: Equatable, Sendable, CustomStringConvertible {
    /// A description of how the invariant was violated.
    package var invariant: String
    /// One numbered line for each action, followed by the changes that the action caused.
    package var trace: [String]

    /// The violated invariant, followed by the trace.
    package var description: String { ([invariant] + trace).joined(separator: "\n") }
}
