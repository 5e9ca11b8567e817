import WiberBase
import WiberRaft

/// Validation of the commit index.
extension ReferenceRaft {
    /// Notes that the log matches the leader's up to the end of an accepted append (§5.3).
    mutating func verify(_ request: AppendRequest, from node: NodeID) {
        guard request.term == currentTerm, role != .leader else { return }
        let previous = request.previous
        guard hasHad(previous.index, previous.term) else { return }
        var index = previous.index
        for entry in request.entries {
            guard hasHad(index.next, entry.term) else { return }
            index = index.next
        }
        verified = max(verified, index)
    }

    /// Validates a new commit index against the two rules of figure 2.
    ///
    /// "If there exists an N such that N > commitIndex, a majority of matchIndex[i] ≥ N, and
    /// log[N].term == currentTerm: set commitIndex = N." "If leaderCommit > commitIndex, set
    /// commitIndex = min(leaderCommit, index of last new entry)."
    mutating func advanceCommit(
        to index: LogIndex,
        _ input: Input,
        _ before: ReferenceRaft
    ) throws(RaftRefusal) {
        try require(index >= commitIndex, .commit) { "goes from \(commitIndex) to \(index)" }
        try require(index <= lastIndex, .commit) { "commits \(index), but its log ends at \(last)" }
        if case .received(.append(let request), let node) = input { verify(request, from: node) }
        guard index > commitIndex else { return }
        // A leader that has learned of a higher term in this step is treated as a follower.
        if role == .leader || before.role == .leader && before.currentTerm == currentTerm {
            try advanceLeaderCommit(to: index, by: before.configuration)
        } else {
            guard case .received(.append(let request), _) = input else {
                throw RaftRefusal(rule: .commit, text: "\(id) commits \(index) by itself")
            }
            try require(request.term == currentTerm && index <= request.commit, .commit) {
                "commits \(index), but the leader's commit index is \(request.commit)"
            }
            try require(index <= verified, .commit) {
                "commits \(index), but matches the leader only up to \(verified)"
            }
        }
        commitIndex = index
    }

    /// Uses the configuration from before the step.
    ///
    /// A configuration that results from this commit does not count yet.
    private func advanceLeaderCommit(
        to index: LogIndex,
        by configuration: Configuration
    ) throws(RaftRefusal) {
        try require(term(at: index) == currentTerm, .commit) {
            "commits \(index) of term \(term(at: index) ?? .zero) in term \(currentTerm)"
        }
        let own = durableIndex
        let isHeld = Self.isMajority(of: configuration) { node in
            node == id ? own >= index : matchIndex[node] ?? .zero >= index
        }
        try require(isHeld, .commit) {
            "commits \(index), has \(own) and knows \(matchIndex.sorted { $0.key < $1.key })"
                + " of \(configuration)"
        }
    }
}
