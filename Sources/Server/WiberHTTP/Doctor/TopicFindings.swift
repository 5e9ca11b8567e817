import WiberBase
import WiberLog
import WiberNode
import WiberPeerProtocol

/// The findings about the replicas, the origins and the archive of a topic.
enum TopicFindings {
    /// The number of messages by which a copy must be behind to get a notice.
    private static let lagMax: UInt64 = 10_000

    static func all(of topic: HealthSnapshot.Topic) -> [Finding] {
        [availability(of: topic), copying(of: topic), archiving(of: topic)].compactMap(\.self)
    }

    private static func availability(of topic: HealthSnapshot.Topic) -> Finding? {
        let name = topic.name
        switch topic.availability {
        case .healthy: return nil
        case .lost:
            return Finding(severity: .critical, kind: .topicLost, topic: name) {
                .init(
                    title: "Topic \(name) was lost",
                    cause: "The cluster was recovered from a node without a replica of it.",
                    remedy:
                        "Restore it with `wiber restore`, or delete it. See \(RecoveryAdvice.page)."
                )
            }
        case .leaderless:
            return Finding(severity: .critical, kind: .topicLeaderless, topic: name) {
                let hasMajority = topic.downNodes.count * 2 < topic.replicas
                return .init(
                    title: "Topic \(name) has no leader",
                    cause: "It accepts no messages. "
                        + (hasMajority ? "An election is in progress." : outage(topic)),
                    remedy: hasMajority
                        ? "If this lasts more than a few seconds, check the logs of its nodes."
                        : "Start \(Wording.list(topic.downNodes)). \(RecoveryAdvice.lostMajority)"
                )
            }
        case .lagging, .short:
            return Finding(severity: .warning, kind: .topicUnderReplicated, topic: name) {
                let (cause, remedy) =
                    if !topic.downNodes.isEmpty {
                        (outage(topic), "Start or replace \(Wording.list(topic.downNodes)).")
                    } else if topic.availability == .short {
                        (
                            "It is placed on too few nodes.",
                            "Run `wiber cluster balance` when enough nodes are up."
                        )
                    } else {
                        (
                            "A replica is behind the leader.",
                            "If it does not catch up, check its node's disk and network."
                        )
                    }
                return .init(
                    title: "Topic \(name) is under-replicated",
                    cause: cause,
                    remedy: remedy
                )
            }
        }
    }

    private static func outage(_ topic: HealthSnapshot.Topic) -> String {
        let nodes = Wording.list(topic.downNodes)
        if topic.replicas == 1 { return "Its only replica, on \(nodes), is down." }
        return topic.downNodes.count == 1
            ? "Its replica on \(nodes) is down." : "Its replicas on \(nodes) are down."
    }

    private static func copying(of topic: HealthSnapshot.Topic) -> Finding? {
        let (name, noun) = (topic.name, topic.isMirror ? "Mirror" : "Topic")
        let stopped = topic.origins.filter { $0.status.problem != nil }
        if let origin = stopped.first, let problem = origin.status.problem {
            return Finding(severity: .warning, kind: .copyStopped, topic: name) {
                let others =
                    stopped.count > 1
                    ? " and \(Wording.count(stopped.count - 1, "other source"))" : ""
                let (cause, advice) = Wording.split(problem.text)
                return .init(
                    title: "\(noun) \(name) has stopped copying from \(origin.name)\(others)",
                    cause: cause,
                    remedy: advice ?? "Copy the origin into a new topic."
                )
            }
        }
        guard let origin = topic.origins.max(by: { $0.status.lag < $1.status.lag }),
            origin.status.lag >= lagMax
        else { return nil }
        return Finding(
            severity: .notice,
            kind: .copyLagging,
            topic: name,
            weight: origin.status.lag
        ) {
            .init(
                title: "\(noun) \(name) is behind \(origin.name)",
                cause:
                    "It is copying, and has \(Wording.count(origin.status.lag, "message")) left.",
                remedy: "If the lag does not shrink, check the network and the disk of its leader."
            )
        }
    }

    private static func archiving(of topic: HealthSnapshot.Topic) -> Finding? {
        guard let archive = topic.lateArchive else { return nil }
        return Finding(
            severity: .warning,
            kind: .archiveBehind,
            topic: topic.name,
            weight: archive.backlogBytes
        ) {
            let due = Wording.duration(milliseconds: archive.lag.nanoseconds / 1_000_000)
            return .init(
                title: "Topic \(topic.name) "
                    + (archive.failure == nil
                        ? "is behind with archiving" : "cannot upload to the archive"),
                cause: archive.failure.map {
                    "The last upload failed: \($0)\($0.hasSuffix(".") ? "" : ".")"
                } ?? "An upload has been due for \(due).",
                remedy:
                    "Check the archive, its credentials and the network. Until then, the messages stay on the disks."
            )
        }
    }
}
