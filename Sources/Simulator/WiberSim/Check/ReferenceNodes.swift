import WiberBase
import WiberNode
import WiberRaft
import WiberRaftReference
import WiberReplica

/// One ``ReferenceRaft`` for each Raft group on each node of a ``World``.
struct ReferenceNodes {
    private struct Server {
        var reference: ReferenceRaft
        var count: UInt64
    }

    /// By machine index, then by group.
    private var servers: [Int: [GroupID: Server]] = [:]
    /// A falsification that is applied to every step that allows it.
    var mutation: ObservationMutation?
    /// The number of validated steps.
    private(set) var steps = 0

    /// Discards the references of a machine whose process has restarted.
    mutating func started(_ machineIndex: Int) { servers[machineIndex] = nil }

    /// Validates a step, and returns a refusal if it violates figure 2 of the Raft paper.
    mutating func observe(_ machineIndex: Int, _ step: RaftStep) -> RaftRefusal? {
        var server = servers[machineIndex]?.removeValue(forKey: step.group)
        if server?.count.addingReportingOverflow(1).partialValue != step.count {
            // Start validating only at a follower without a leader, which has no hidden volatile
            // state.
            guard step.before.role == .follower, step.before.leader == nil else { return nil }
            server = Server(reference: ReferenceRaft(step.before), count: step.count)
        }
        guard var server else { return nil }
        server.count = step.count
        server.reference.areTermsDivided = step.before.areTermsDivided
        steps += 1
        var seen = RaftObservation(
            input: step.input,
            effects: step.effects,
            after: RaftView(step.after)
        )
        if let mutation { _ = mutation.falsify(&seen, after: server.reference) }
        do throws(RaftRefusal) {
            try server.reference.observe(seen)
        } catch {
            return error
        }
        servers[machineIndex, default: [:]][step.group] = server
        return nil
    }
}
