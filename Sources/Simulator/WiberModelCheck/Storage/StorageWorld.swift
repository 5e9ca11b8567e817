/// Three replicas and their disks, as a value that changes only through actions.
///
/// Two reductions keep the state space small. Messages arrive immediately or never, because a late
/// message has the same effect as a later action. A replica with a write that no other replica
/// knows about acts first, because the others cannot observe the order.
struct StorageWorld: StateSpace {
    /// The faults used so far, which count against the bounds.
    struct Spent {
        var crashes = 0
        var powerCuts = 0
        var rots = 0
        var failedSyncs = 0
    }

    let bounds: StorageBounds
    let broken: StorageRule?
    var replicas = [ModelReplica(), ModelReplica(), ModelReplica()]
    var history: StorageHistory
    var spent = Spent()
    var violation: String?

    init(bounds: StorageBounds, broken: StorageRule? = nil) {
        self.bounds = bounds
        self.broken = broken
        history = StorageHistory(termMax: max(1, bounds.termMax))
        establish()
    }

    /// Elects replica 1 in term 1 with the vote of replica 2, and commits the first entries on
    /// both.
    private mutating func establish() {
        perform(.campaign(0))
        while replicas[0].slotsToSync > 0 { perform(.syncSlot(0)) }
        perform(.vote(1, for: 0))
        while replicas[1].slotsToSync > 0 { perform(.syncSlot(1)) }
        while bounds.entriesMax > 0, violation == nil {
            perform(.syncLog(0))
            perform(.replicate(0, to: 1))
            perform(.syncLog(1))
            guard replicas[0].log.count < bounds.acknowledgedFirst else { return }
            perform(.propose(0))
        }
    }

    /// Whether entries are acknowledged before their fsync.
    var isAcknowledgedEarly: Bool { bounds.isInterval || broken == .syncedBeforeAcknowledged }

    func keeps(_ rule: StorageRule) -> Bool { broken != rule }

    var stateHash: StateHash {
        var encoder = ModelEncoder()
        for replica in replicas { encoder.replica(replica) }
        history.encode(into: &encoder)
        encoder.numbers([spent.crashes, spent.powerCuts, spent.rots, spent.failedSyncs])
        return encoder.hash
    }

    func changes(since before: StorageWorld) -> [String] {
        var lines: [String] = []
        for (replicaIndex, replica) in replicas.enumerated()
        where replica != before.replicas[replicaIndex] {
            lines.append("\(replicaIndex + 1): \(replica)")
        }
        if history.committed != before.history.committed {
            let terms = history.committed.map(String.init).joined(separator: ",")
            lines.append("acknowledged: \(terms)")
        }
        return lines
    }

    mutating func fail(_ invariant: String?) {
        if let invariant, violation == nil { violation = invariant }
    }
}
