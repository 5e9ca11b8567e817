import WiberBase
import WiberRaft
import WiberReplica

/// Checks the rules that Wiber adds to Raft for disks that lose data.
///
/// Breaking one does harm only after several further faults, so each step is checked by itself.
extension SafetyChecker {
    func check(_ step: RaftStep, on machine: Machine) {
        checkCampaign(step, on: machine)
        checkRestart(step, on: machine)
    }

    /// Checks that a founder campaigns only in its own terms
    /// (docs/design/membership.md#cluster-formation).
    private func checkCampaign(_ step: RaftStep, on machine: Machine) {
        let (state, voters) = (step.after.hardState, step.before.configuration.voters)
        guard step.before.areTermsDivided, state.term > step.before.currentTerm,
            state.votedFor == step.after.id, voters.contains(state.votedFor)
        else { return }
        let owner = voters[Int((state.term.rawValue - 1) % UInt64(voters.count))]
        require(
            owner == state.votedFor,
            "formation",
            "\(machine.name) campaigns in term \(state.term), which is reserved for node \(owner)"
        )
    }

    /// Checks that a leader counts no entries for a node that has just restarted
    /// (docs/design/elections.md#incarnations).
    private func checkRestart(_ step: RaftStep, on machine: Machine) {
        guard case .restarted(let node) = step.input, step.after.role == .leader,
            let member = step.before.configuration.members.first(where: { $0.node == node.node }),
            let match = step.after.progress(of: member)?.match
        else { return }
        require(
            match == .zero,
            "match after a restart",
            "\(machine.name) counts \(match) of group \(step.group) for the restarted node \(node)"
        )
    }
}
