import WiberBase
import WiberRaft
import WiberRaftReference

/// One ``ReferenceRaft`` for each node of a ``RaftWorld``.
struct ReferenceCluster: Sendable {
    private var servers: [ReferenceRaft]
    private let mutation: ObservationMutation?
    /// Set at the first refusal, after which no more steps are validated.
    private var isOver = false
    /// The number of validated steps.
    private(set) var steps = 0
    /// The number of falsified observations.
    private(set) var mutations = 0
    /// The number of elected leaders.
    private(set) var elections = 0
    /// The number of times that a commit index advanced.
    private(set) var commits = 0

    init(_ nodes: [NodeID], mutation: ObservationMutation? = nil) {
        let configuration = Configuration(voters: nodes)
        servers = nodes.map { ReferenceRaft(id: $0, configuration: configuration) }
        self.mutation = mutation
    }

    /// Validates a step, and returns a refusal if it violates figure 2 of the Raft paper.
    mutating func observe(
        _ nodeIndex: Int,
        _ input: Input,
        _ effects: [Effect],
        _ raft: Raft
    ) -> RaftRefusal? {
        guard !isOver else { return nil }
        let server = servers[nodeIndex]
        var step = RaftObservation(input: input, effects: effects, after: RaftView(raft))
        steps += 1
        if step.after.role == .leader, server.role != .leader { elections += 1 }
        if step.after.commitIndex > server.commitIndex { commits += 1 }
        if let mutation, mutation.falsify(&step, after: server) { mutations += 1 }
        do throws(RaftRefusal) {
            try servers[nodeIndex].observe(step)
            return nil
        } catch {
            isOver = true
            return error
        }
    }

    mutating func started(_ nodeIndex: Int, _ raft: Raft) -> RaftRefusal? {
        do throws(RaftRefusal) {
            try servers[nodeIndex].started(RaftView(raft))
            return nil
        } catch {
            return error
        }
    }

    mutating func wrote(_ nodeIndex: Int, _ work: RaftReplica.DiskWork) {
        switch work {
        case .append(let from, let entries, _):
            servers[nodeIndex].wrote(entries.map { ($0.term, $0.kind) }, from: from)
        case .persist(let state): servers[nodeIndex].wrote(state)
        }
    }
}
