import WiberBase
import WiberClientProtocols
import WiberJetStream
import WiberMeta
import WiberNode

/// The findings about the means to survive a disaster: replicas, zones, backups and standbys.
enum RecoveryFindings {
    /// The lags from which a standby that cannot follow counts as stopped, and any other as lagging.
    private static let (stoppedLag, lagMax): (UInt64, UInt64) = (15_000, 60_000)

    /// `backupAgeMax` is in nanoseconds.
    static func all(
        in snapshot: HealthSnapshot,
        _ scan: ConsumerScan?,
        backupAgeMax: UInt64?
    ) -> [Finding] {
        var all = zones(in: snapshot) + singleReplicas(in: snapshot)
        for (account, topics) in Dictionary(grouping: snapshot.topics, by: \.name.account) {
            if let backupAgeMax { all += backup(of: account, topics, snapshot, backupAgeMax) }
            if topics.contains(where: { $0.standby == .supervisor && $0.hasLeader }),
                let status = scan?.standbys[account]
            {
                all += standby(of: account, status)
            }
            all += orphans(of: account, count: topics.count { $0.standby == .orphan })
        }
        return all
    }

    /// ` of account blue`, or nothing for the global account.
    private static func suffix(_ account: AccountName) -> String {
        account.isGlobal ? "" : " of account \(account)"
    }

    /// One replica can be a deliberate choice, so these findings are only notices.
    private static func singleReplicas(in snapshot: HealthSnapshot) -> [Finding] {
        let nodeCount = snapshot.cluster.nodes.count
        guard nodeCount > 1 else { return [] }
        let topics = snapshot.topics.filter {
            $0.replicas == 1 && $0.availability == .healthy && !$0.isInternal
        }
        return topics.map { topic in
            Finding(severity: .notice, kind: .topicSingleReplica, topic: topic.name) {
                let verb = nodeCount < 3 ? "Add a third node, and run" : "Run"
                let place = topic.standby == .follower ? " on the primary" : ""
                return .init(
                    title: "Topic \(topic.name) has only one replica",
                    cause: "It stops with its node, and is lost with that node's disk. Some NATS"
                        + " clients ask for one replica by default.",
                    remedy: "\(verb)"
                        + " `\(shell: "wiber topic replicas \(topic.name.name) 3")`\(place)."
                )
            }
        }
    }

    private static func zones(in snapshot: HealthSnapshot) -> [Finding] {
        var all: [Finding] = []
        if let zone = snapshot.criticalZone {
            let hasEnough = snapshot.zoneCount > 2
            let text = Finding.Text(
                title: "Zone \(zone) has most of the meta group's voters",
                cause: "Without that zone, topics and nodes cannot be changed.",
                remedy: hasEnough
                    ? "Start or add nodes in the other zones. The votes then move by themselves."
                    : "Add a node in a third zone."
            )
            all.append(
                Finding(severity: hasEnough ? .warning : .notice, kind: .zoneMajority) { text }
            )
        }
        for topic in snapshot.topics {
            guard let zone = topic.criticalZone else { continue }
            let finding = Finding(severity: .warning, kind: .zoneMajority, topic: topic.name) {
                .init(
                    title: "Zone \(zone) has most of the replicas of \(topic.name)",
                    cause: "Without that zone, the topic is unavailable.",
                    remedy: "Run `wiber cluster balance`."
                )
            }
            all.append(finding)
        }
        return all
    }

    private static func backup(
        of account: AccountName,
        _ topics: [HealthSnapshot.Topic],
        _ snapshot: HealthSnapshot,
        _ ageMax: UInt64
    ) -> [Finding] {
        let created = topics.lazy.filter { $0.standby == .none }.map(\.created).min()
        guard let created else { return [] }
        let last = snapshot.notes.lastBackup(of: account)
        let now = snapshot.clusterTime
        let age = now.rawValue - min(now, max(created, last ?? created)).rawValue
        guard age > ageMax else { return [] }
        let finding = Finding(severity: .warning, kind: .backupOld, account: account, weight: age) {
            let history = last.map {
                let milliseconds = (now.rawValue - min(now, $0).rawValue) / 1_000_000
                return "The last one ended \(Wording.duration(milliseconds: milliseconds)) ago"
            }
            return .init(
                title: "The topics\(suffix(account)) have no recent backup",
                cause: "\(history ?? "No complete backup is on record"), and backup_max_age is"
                    + " \(DurationText.format(nanoseconds: ageMax)).",
                remedy:
                    "Run `wiber backup --all --to DIRECTORY`, and check the job that should have run it."
            )
        }
        return [finding]
    }

    private static func standby(of account: AccountName, _ status: StandbyStatus?) -> [Finding] {
        let subject = "The standby" + suffix(account)
        func finding(
            _ severity: Finding.Severity,
            _ kind: Finding.Kind,
            _ title: String,
            _ cause: String,
            _ advice: String? = nil
        ) -> [Finding] {
            let remedy = [advice, "`wiber standby status` has the details."].compactMap(\.self)
            let text = Finding.Text(
                title: "\(subject) \(title)",
                cause: cause,
                remedy: remedy.joined(separator: " ")
            )
            return [Finding(severity: severity, kind: kind, account: account) { text }]
        }
        guard let status else {
            return finding(.warning, .standbyLagging, "could not be checked", "It did not answer.")
        }
        let lag = status.lag.map { $0 / 1_000_000 }
        let loss =
            lag.map { "A failover would lose the last \(Wording.duration(milliseconds: $0))." }
            ?? "It has never been complete."
        let isRecent = lag ?? .max < stoppedLag
        // The topics stay current while users are refused, so the lag does not show that.
        let users = status.topics.first { $0.name == TopicConfiguration.supervisorName }
        if let users, !users.problem.isEmpty, isRecent || status.problem.isEmpty {
            let (cause, advice) = Wording.split(users.problem)
            let title = "does not have the stored users of \(status.remote)"
            let effect = isRecent ? cause : "\(cause) \(loss)"
            return finding(.warning, .standbyStopped, title, effect, advice)
        }
        guard !isRecent else { return [] }
        if !status.problem.isEmpty {
            let title = "has stopped following \(status.remote)"
            let (cause, advice) = Wording.split(status.problem)
            return finding(.critical, .standbyStopped, title, "\(cause) \(loss)", advice)
        }
        if let topic = status.topics.first(where: { !$0.problem.isEmpty }) {
            let title = "cannot follow topic \(topic.name)"
            let (cause, advice) = Wording.split(topic.problem)
            return finding(.warning, .standbyStopped, title, "\(cause) \(loss)", advice)
        }
        guard let lag else { return finding(.notice, .standbyLagging, "is catching up", loss) }
        return lag < lagMax ? [] : finding(.warning, .standbyLagging, "is behind", loss)
    }

    private static func orphans(of account: AccountName, count: Int) -> [Finding] {
        guard count > 0 else { return [] }
        let text = Finding.Text(
            title: "A stopped standby\(suffix(account)) has left \(Wording.count(count, "topic"))",
            cause: "They are mirrors, which get no deletions, settings or consumers. Any copied"
                + " user can still log in, even after the primary removes it.",
            remedy: "Run `wiber standby start` again, or promote or delete the topics."
        )
        return [Finding(severity: .notice, kind: .standbyOrphaned, account: account) { text }]
    }
}
