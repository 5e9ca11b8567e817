import WiberBase

/// The values from before a step that the invariant checks compare with those after it.
struct Fingerprint {
    let hardState: HardState
    let role: Role
    let commit: LogIndex
    let last: LogIndex

    init(_ raft: Raft) {
        hardState = raft.hardState
        role = raft.role
        commit = raft.commitIndex
        last = raft.lastIndex
    }
}

/// Node-local invariants, checked after every step (docs/design/elections.md#invariants).
extension Raft {
    /// Checks that the term and commit index never decrease, and a vote never changes in its term.
    ///
    /// It is inlined, because a call would copy the whole state.
    @inline(__always) func checkTransition(from before: Fingerprint) {
        let term = hardState.term
        invariant(term >= before.hardState.term, "term \(before.hardState.term) → \(term)")
        let isSameTerm = term == before.hardState.term
        let isVoteKept =
            !isSameTerm || before.hardState.votedFor == .zero
            || before.hardState.votedFor == hardState.votedFor
        invariant(isVoteKept, "vote in \(before.hardState) moved to \(hardState.votedFor)")
        invariant(commitIndex >= before.commit, "commit \(before.commit) → \(commitIndex)")
        let wasLeader = before.role == .leader && isSameTerm && role == .leader
        invariant(!wasLeader || lastIndex >= before.last, "a leader's log shrank")
        invariant(persistence.requested == hardState, "\(hardState) was not asked to be durable")
        checkIndices()
        if options.checksConsistency { ConsistencyCheck(raft: self).run() }
    }

    /// Runs the constant-time checks, which are always on.
    @inline(__always) private func checkIndices() {
        invariant(commitIndex <= lastIndex, "commit \(commitIndex), last \(lastIndex)")
        invariant(log.base.index <= commitIndex, "base \(log.base), commit \(commitIndex)")
        invariant(durableIndex <= lastIndex, "durable \(durableIndex), last \(lastIndex)")
        invariant(verifiedIndex <= lastIndex, "verified \(verifiedIndex), last \(lastIndex)")
        invariant(lastEntry.term <= currentTerm, "entry \(lastEntry) in term \(currentTerm)")
        let isElected = role != .leader || (hardState.votedFor == id && isHardStateDurable)
        invariant(isElected, "\(id) leads with \(hardState)")
    }
}
