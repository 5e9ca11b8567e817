package import WiberBase
import WiberLog

// The reasons why a topic is unavailable, as clients receive them.
extension Group {
    /// Whether the topic had no replica on the node from which this cluster was recovered.
    package var isLost: Bool { replicas.isEmpty && id != .meta && !isVacant }

    /// Whether `node` has had a replica since the group was created, but cannot use it yet.
    package func awaitsActivation(on node: NodeID) -> Bool {
        raft == nil && (id == .meta || replicas.contains { $0.node == node && $0.since == .zero })
    }

    /// The error for every publish to a lost topic, and for every read.
    package var lostText: String {
        "Topic \(configuration.name) was lost when the cluster was recovered from a node without"
            + " a replica of it. Restore it with `wiber restore`, or delete it with `wiber topic"
            + " rm`. See \(RecoveryAdvice.page)."
    }

    /// Explains a missing leader.
    ///
    /// `down` names the replicas that are down, and `isDamaged` says that this node's replica is
    /// waiting for a repair. `outcome` is empty, or a sentence that starts with a space.
    func leaderlessText(down: [String], isDamaged: Bool, outcome: String) -> String {
        guard !isLost else { return lostText }
        let since = leaderlessSince.map { " since \($0.rfc3339)" } ?? ""
        let start = "Topic \(configuration.name) has no leader\(since)"
        guard !isDamaged || replicas.count > 1 else {
            return "\(start): its only replica is damaged.\(outcome) To salvage the topic, see"
                + " \(RecoveryAdvice.page)."
        }
        let names = down.joined(separator: ", ")
        let reason =
            switch down.count {
            case 0: "an election is in progress"
            case 1: "replica \(names) is down"
            case _: "replicas \(names) are down"
            }
        let hasMajority = (down.count + (isDamaged ? 1 : 0)) * 2 < members.count
        return "\(start): \(reason).\(outcome) Try again when more replicas are up."
            + (hasMajority ? "" : " \(RecoveryAdvice.lostMajority)")
    }
}
