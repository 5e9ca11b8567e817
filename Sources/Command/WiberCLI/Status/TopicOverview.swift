/// A topic's state, read from one object of `/api/topics`.
struct TopicOverview {
    /// One replica of the topic.
    struct Replica {
        let node: String
        let role: String
        /// Whether it has all committed messages, or `nil` before the leader has reported that.
        let isInSync: Bool?
    }

    /// Whether the topic is available, and on all of its replicas.
    enum Health {
        case healthy
        case underReplicated
        case leaderless
        case lost
    }

    let name: String
    let leader: String?
    let replicas: [Replica]
    /// The number of replicas that the topic should have, or `nil` if it has that many.
    let wantedReplicas: Int?
    /// The nodes that the topic is moving to, or `nil` if it is not moving.
    let movingTo: [String]?
    let isRestoring: Bool
    let isLost: Bool
    /// Whether the topic's mirror or one of its sources reports an error.
    let isCopyingStopped: Bool
    let messages: UInt64
    let bytes: UInt64
    let lastSequence: UInt64
    let publishRate: Double

    /// Reads a topic.
    ///
    /// A node in `downNodes` counts as neither the leader nor in sync, because the topic's own
    /// report can be several seconds old.
    init(_ fields: [String: Any], downNodes: Set<String> = []) {
        name = fields["name"] as? String ?? ""
        leader = (fields["leader"] as? String).flatMap { downNodes.contains($0) ? nil : $0 }
        replicas = (fields["replicas"] as? [[String: Any]] ?? []).map { replica in
            let node = replica["node"] as? String ?? ""
            let isReported = replica["match_index"] as? UInt64 != nil
            let reported = isReported ? replica["current"] as? Bool : nil
            return Replica(
                node: node,
                role: replica["role"] as? String ?? "unknown",
                isInSync: downNodes.contains(node) ? false : reported
            )
        }
        wantedReplicas = fields["wanted_replicas"] as? Int
        movingTo = fields["moving_to"] as? [String]
        isRestoring = fields["restoring"] as? Bool ?? false
        isLost = fields["lost"] as? Bool ?? false
        isCopyingStopped = fields["copying_stopped"] as? Bool ?? false
        messages = fields["messages"] as? UInt64 ?? 0
        bytes = fields["bytes"] as? UInt64 ?? 0
        lastSequence = fields["last_sequence"] as? UInt64 ?? 0
        publishRate = fields["publish_rate"] as? Double ?? 0
    }

    var health: Health {
        guard leader != nil else { return isLost ? .lost : .leaderless }
        // A learner is an additional copy that is still being filled.
        let isBehind = replicas.contains { $0.role != "learner" && $0.isInSync == false }
        return isBehind || wantedReplicas != nil ? .underReplicated : .healthy
    }

    /// The state in a word or two, with problems in capitals so that they stand out.
    var status: String {
        switch health {
        case .lost: "LOST"
        case .leaderless: "NO LEADER"
        case .underReplicated: "UNDER-REPLICATED" + (isCopyingStopped ? ", COPY STOPPED" : "")
        case .healthy where isCopyingStopped: "COPY STOPPED"
        case .healthy: isRestoring ? "restoring" : movingTo == nil ? "ok" : "moving"
        }
    }
}
