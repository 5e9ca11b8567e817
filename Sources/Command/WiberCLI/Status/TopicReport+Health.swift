import WiberManagementAPI

extension TopicReport.Replica {
    /// Whether it has all committed messages, or `nil` before the leader has reported that.
    var isInSync: Bool? { matchIndex == nil ? nil : current }
}

extension TopicReport {
    /// Whether the topic is available, and on all of its replicas.
    enum Health {
        case healthy
        case underReplicated
        case leaderless
        case lost
    }

    /// Whether the topic's mirror or one of its sources reports an error.
    var isCopyingStopped: Bool { copyingStopped == true }

    /// Whether the topic's uploads to the archive fail or lag.
    var isArchiveBehind: Bool { tiering.map { $0.state != "ok" } ?? false }

    var health: Health {
        guard leader != nil else { return lost == true ? .lost : .leaderless }
        // A learner is an additional copy that is still being filled.
        let isBehind = replicas.contains { $0.role != "learner" && $0.isInSync == false }
        return isBehind || wantedReplicas != nil ? .underReplicated : .healthy
    }

    /// The state in a word or two, with problems in capitals so that they stand out.
    var status: String {
        let problems = [
            isCopyingStopped ? "COPY STOPPED" : nil,
            isArchiveBehind ? tiering.map { "ARCHIVE " + $0.state.uppercased() } : nil,
        ].compactMap { $0 }
        return switch health {
        case .lost: "LOST"
        case .leaderless: "NO LEADER"
        case .underReplicated: (["UNDER-REPLICATED"] + problems).joined(separator: ", ")
        case .healthy where !problems.isEmpty: problems.joined(separator: ", ")
        case .healthy where restoring == true: "restoring"
        case .healthy: movingTo != nil ? "moving" : inert ?? "ok"
        }
    }
}
