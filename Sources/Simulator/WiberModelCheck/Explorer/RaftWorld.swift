import WiberBase
import WiberRaft

/// A cluster of real Raft state machines, as a value that changes only through actions.
///
/// Every action advances time by ten seconds. All deadlines have then passed, and no node has heard
/// from a leader recently. Clocks therefore need not be part of the state.
package struct RaftWorld: StateSpace {
    /// The faults used so far, which count against the bounds.
    struct Spent {
        var crashes = 0
        var drops = 0
        var duplicates = 0
        var timeouts = 0
        var resignations = 0
        var retries = 0
    }

    static let jump = Instant.Span.seconds(10)

    let bounds: ExplorationBounds
    let misbehaviour: Misbehaviour?
    var now = Instant.zero + jump
    var replicas: [SharedReplica] = []
    /// The messages in flight, sorted by sender and receiver, then by age, or by hash if delivery
    /// is unordered.
    ///
    /// There are no duplicates. The action `duplicate` covers a message that is sent twice.
    var envelopes: [RaftEnvelope] = []
    var history = RaftHistory()
    var spent = Spent()
    /// The two nodes of the pre-vote in the current action.
    var preVote: (candidate: Int, voter: Int)?
    /// The reference implementation that validates each step, if enabled.
    ///
    /// It is not part of the state hash.
    var references: ReferenceCluster?
    /// Pre-vote messages that are delivered before the current action ends.
    var preVoteEnvelopes: [RaftEnvelope] = []
    package var violation: String?

    /// Creates the initial state for `bounds`.
    package init(bounds: ExplorationBounds, misbehaviour: Misbehaviour? = nil) {
        self.bounds = bounds
        self.misbehaviour = misbehaviour
        let voters = (1...max(1, bounds.nodes)).map { NodeID(UInt64($0)) }
        for id in voters {
            var replica = RaftReplica(id: id, voters: voters)
            replica.start(now: now)
            replicas.append(SharedReplica(replica))
        }
        if bounds.usesReference { references = ReferenceCluster(voters) }
        if bounds.isEstablished { establish() }
    }

    /// Makes node 1 the leader by delivering every message and completing every write.
    private mutating func establish() {
        now = now + Self.jump
        timeout(0, asking: replicas.count > 1 ? 1 : nil)
        var hasWork = true
        while hasWork {
            hasWork = false
            for nodeIndex in replicas.indices where !replicas[nodeIndex].value.queue.isEmpty {
                write(nodeIndex)
                hasWork = true
            }
            if !envelopes.isEmpty {
                deliver(envelopes.removeFirst())
                hasWork = true
            }
        }
    }

    package var stateHash: StateHash {
        var encoder = StateEncoder()
        history.encode(into: &encoder)
        encoder.count(spent.crashes)
        encoder.count(spent.drops)
        encoder.count(spent.duplicates)
        encoder.count(spent.timeouts)
        encoder.count(spent.resignations)
        encoder.count(spent.retries)
        encoder.count(envelopes.count)
        var hash = StateHash(encoder.bytes)
        for replica in replicas { hash.combine(replica.hash) }
        for envelope in envelopes { hash.combine(envelope.hash) }
        return hash
    }

    package func changes(since before: RaftWorld) -> [String] {
        var lines: [String] = []
        for (nodeIndex, replica) in replicas.enumerated()
        where replica.hash != before.replicas[nodeIndex].hash {
            lines.append(replica.value.summary)
        }
        for envelope in envelopes where !before.envelopes.contains(envelope) {
            lines.append("sent \(envelope.summary)")
        }
        return lines
    }

    mutating func fail(_ invariant: String?) {
        if let invariant, violation == nil { violation = invariant }
    }

    /// The index of a node in ``replicas``, or `nil` for an unknown node.
    func index(of node: NodeID) -> Int? {
        let index = Int(clamping: node.rawValue) - 1
        return replicas.indices.contains(index) ? index : nil
    }
}
