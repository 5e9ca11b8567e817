import WiberBase
import WiberLog
import WiberNode
import WiberPeerProtocol

/// The findings about the replicas, the publishes, the origins and the archive of a topic.
enum TopicFindings {
    /// The number of messages by which a copy must be behind to get a notice.
    private static let lagMax: UInt64 = 10_000

    /// The number of refusals in close succession from which bad publishes get a warning.
    private static let streakMin: UInt64 = 10

    /// The time after which an unfinished restore gets a warning, in nanoseconds.
    private static let restorePatience: UInt64 = 3_600_000_000_000

    static func all(in snapshot: HealthSnapshot) -> [Finding] {
        snapshot.topics.flatMap { all(of: $0, at: snapshot.clusterTime) } + refusals(in: snapshot)
    }

    private static func all(of topic: HealthSnapshot.Topic, at now: Timestamp) -> [Finding] {
        var availability = availability(of: topic)
        availability?.causes = topic.downNodes.map { .init(kind: .nodeDown, node: $0) }
        return [
            availability, copying(of: topic),
            archiving(of: topic), reading(of: topic), restoring(of: topic, at: now),
        ].compactMap(\.self)
    }

    /// A notice at first, because a node cannot tell a slow restore from an interrupted one.
    private static func restoring(of topic: HealthSnapshot.Topic, at now: Timestamp) -> Finding? {
        guard topic.isRestoring, topic.availability != .lost else { return nil }
        let age = now.rawValue - min(now, topic.created).rawValue
        let severity: Finding.Severity = age < restorePatience ? .notice : .warning
        return Finding(severity: severity, kind: .restoreUnfinished, topic: topic.name) {
            .init(
                title: "The restore of topic \(topic.name) has not finished",
                cause:
                    "Until then, it takes no publishes, runs no consumers and cannot be backed up.",
                remedy:
                    "If the command has ended, run it again, or delete the topic with `wiber topic rm`."
            )
        }
    }

    /// The refusals for one full account are folded into the worst of them.
    private static func refusals(in snapshot: HealthSnapshot) -> [Finding] {
        func isForAccount(_ topic: HealthSnapshot.Topic) -> Bool {
            topic.trouble.refusal?.outcome == .accountFull
        }
        let now = snapshot.clusterTime
        var all = snapshot.topics.compactMap { isForAccount($0) ? nil : refusing(of: $0, at: now) }
        guard snapshot.topics.contains(where: isForAccount) else { return all }
        for pool in StoragePool.all(of: snapshot.topics) {
            let found = pool.topics.filter(isForAccount).sorted { $0.name < $1.name }
                .compactMap { refusing(of: $0, at: now, in: pool) }
            guard let worst = found.min(by: { $0.severity < $1.severity }) else { continue }
            for var finding in found {
                if finding.topic != worst.topic { finding.causes = [worst.asCause] }
                all.append(finding)
            }
        }
        return all
    }

    /// `pool` is given if the account's limit has caused the refusal.
    private static func refusing(
        of topic: HealthSnapshot.Topic,
        at now: Timestamp,
        in pool: StoragePool? = nil
    ) -> Finding? {
        guard let last = topic.trouble.refusal else { return nil }
        let age = (now.rawValue - min(now, last.time).rawValue) / 1_000_000
        let limit = limit(behind: last.outcome, of: topic)
        let isSerious = limit != nil || last.streak >= streakMin
        let isTooLarge = last.outcome == .tooLarge || last.outcome == .overSizeLimit
        guard isSerious || isTooLarge, age < Wording.memory else { return nil }
        // Publishers back off, so a topic that has not changed since is probably still refusing.
        // A deletion in any other topic can end the refusals of a full account.
        let isOngoing = last.isOngoing && pool?.hasSpace != true
        let isNow = isSerious && age < (isOngoing ? 120_000 : 15_000)
        return Finding(
            severity: !isNow ? .notice : limit == nil ? .warning : .critical,
            kind: .topicRefusing,
            topic: topic.name,
            weight: topic.trouble.refused
        ) {
            let count = Wording.count(topic.trouble.refused, "publish", "publishes")
            let holders = pool.map { SpaceHolders(ofAccountOf: topic, in: $0) }
            return .init(
                title: "Topic \(topic.name) \(isNow ? "refuses" : "has refused") publishes",
                cause: "\(limit?.cause ?? reason(behind: last.outcome)) Its leader has refused"
                    + " \(count), the last one \(Wording.duration(milliseconds: age)) ago."
                    + (pool?.cause ?? "") + (holders?.cause ?? ""),
                remedy: (isNow
                    ? "" : "Check whether the publishers have retried. If it happens again: ")
                    + (holders?.remedy ?? limit?.remedy
                        ?? "Fix the publishers, or change the topic with `wiber topic edit`.")
            )
        }
    }

    /// Describes a refusal that is not the publisher's fault.
    private static func limit(
        behind outcome: PublishOutcome,
        of topic: HealthSnapshot.Topic
    ) -> (cause: String, remedy: String)? {
        let raise =
            if topic.isJobQueue {
                "Let the workers finish jobs, cancel waiting or delayed ones with `wiber job cancel`,"
                    + " or raise the quota with `wiber queue edit`."
            } else if topic.kind == .keyValue {
                "Delete keys with `wiber kv purge`, or raise the limit with `wiber kv edit`."
            } else if topic.kind == .objects {
                "Delete objects with `wiber object rm`, or raise the limit with `wiber object edit`."
            } else {
                "Consume or purge messages, or raise the limit with `wiber topic edit`."
            }
        return switch outcome {
        case .quotaOfMessages: ("It reached its maximum number of messages.", raise)
        case .quotaOfBytes: ("It reached its maximum size.", raise)
        case .quotaOfSubject: ("A subject reached its maximum number of messages.", raise)
        case .accountFull: ("Its account ran out of storage.", "Raise the account's limit.")
        case .timesToLiveFull: ("ttl_memory is used up.", Budget.ttlMemory.remedy)
        case .clockUntrusted:
            ("The clocks disagree, and the clock policy is strict.", "Run `wiber time`.")
        case _: nil
        }
    }

    private static func reason(behind outcome: PublishOutcome) -> String {
        switch outcome {
        case .tooLarge, .overSizeLimit: "The messages are too large."
        case .sealed: "It is sealed."
        case .mirror: "It is a mirror or a standby, which takes no publishes."
        case .restoring: "It is being restored."
        case .idsUnavailable, .subjectsUnknown, .lastIDUnknown, .messageLoading:
            "It is still reading its state from the disk."
        case _: "The messages break its rules, as the errors to the publishers say."
        }
    }

    private static func reading(of topic: HealthSnapshot.Topic) -> Finding? {
        guard case let problem = topic.trouble.archiveProblem, !problem.isEmpty else { return nil }
        return Finding(severity: .critical, kind: .archiveUnreadable, topic: topic.name) {
            let (cause, advice) = Wording.split(problem)
            return .init(
                title: "Topic \(topic.name) cannot read messages from the archive",
                cause: cause,
                remedy: (advice ?? "Check the archive.")
                    + " If the messages are gone for good, purge them with `wiber topic purge`."
            )
        }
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
            // A standby may have fewer nodes than its primary.
            let isIntended =
                topic.availability == .short && [.follower, .supervisor].contains(topic.standby)
            let severity = isIntended ? Finding.Severity.notice : .warning
            return Finding(severity: severity, kind: .topicUnderReplicated, topic: name) {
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
        // The findings of a standby cover its topics.
        guard topic.standby == .none || topic.standby == .orphan else { return nil }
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
