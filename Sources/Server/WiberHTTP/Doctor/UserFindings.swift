import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberManagementAPI
import WiberNode

/// The findings about stored users, which name no user because a reader may not list them.
enum UserFindings {
    static func all(
        in snapshot: HealthSnapshot,
        _ census: UserCensus,
        _ usage: Diagnosis.Usage
    ) -> [Finding] {
        var found: [Finding?] = []
        for entry in census.entries {
            found += [keptOut(entry, isDisabled: census.isDisabled), nearLimit(entry)]
        }
        if case .known(let reports) = usage {
            let names = nodesBehind(in: reports)
            for node in snapshot.cluster.nodes where node.isUp && names.contains(node.id) {
                found.append(behind(node.id))
            }
        }
        return found.compactMap { $0 }
    }

    /// Collects the nodes' reports, and does so again if a change of users may be on its way.
    ///
    /// The second round ignores later changes, so no node is behind only because users are added.
    static func settled(
        pause: Duration = .milliseconds(500),
        _ collect: () async -> [String: UsageReport?]
    ) async -> [String: UsageReport?] {
        let first = await collect()
        guard !nodesBehind(in: first).isEmpty else { return first }
        try? await Task.sleep(for: pause)
        let newest = newestRevision(in: first)
        let second = await collect()
        return second.mapValues { (report: UsageReport?) -> UsageReport? in
            var capped = report
            capped?.usersRevision = min(report?.usersRevision ?? 0, newest)
            return capped
        }
    }

    static func nodesBehind(in reports: [String: UsageReport?]) -> [String] {
        let newest = newestRevision(in: reports)
        return reports.filter { $0.value != nil && ($0.value?.usersRevision ?? 0) < newest }
            .keys.sorted()
    }

    private static func newestRevision(in reports: [String: UsageReport?]) -> UInt64 {
        reports.values.compactMap { $0?.usersRevision }.max() ?? 0
    }

    private static func behind(_ node: String) -> Finding {
        let text = Finding.Text(
            title: "Node \(node) lacks the latest changes to users",
            cause: "Until it catches up, it may admit a removed user, or refuse a valid one.",
            remedy: "Check its disk, and its connection to the meta leader. If a removal is"
                + " urgent, stop the node."
        )
        return Finding(severity: .warning, kind: .usersBehind, node: node) { text }
    }

    private static func keptOut(_ entry: UserCensus.Entry, isDisabled: Bool) -> Finding? {
        guard entry.shadowed > 0 else { return nil }
        let removal = "remove them with `wiber user rm`."
        let (kind, cause, remedy): (Finding.Kind, String, String)
        if isDisabled {
            kind = .usersDisabled
            cause = "This node runs without `authorization`, or in operator mode."
            remedy = "Configure `authorization` with an admin, or \(removal)"
        } else if entry.limits == nil {
            kind = .usersOrphaned
            cause = "The account does not exist. A new account with this name would admit them."
            remedy = "Configure the account again, or \(removal)"
        } else {
            kind = .usersShadowed
            cause = "The configuration file has their names or NKeys, or a callout decides."
            remedy = "`wiber user ls` marks them. Change the file, or \(removal)"
        }
        let users = Wording.count(entry.shadowed, "stored user")
        let title = "\(users) of account \(entry.account) cannot log in"
        let text = Finding.Text(title: title, cause: cause, remedy: remedy)
        return Finding(severity: .warning, kind: kind, account: entry.account) { text }
    }

    private static func nearLimit(_ entry: UserCensus.Entry) -> Finding? {
        guard let limits = entry.limits else { return nil }
        let byCount = entry.usage.count * 100 / max(1, limits.usersMax)
        let bySize = entry.usage.bytes * 100 / max(1, limits.userBytesMax)
        let percent = max(byCount, bySize)
        guard percent >= 90 else { return nil }
        let key = byCount >= bySize ? "max_users" : "max_user_bytes"
        let text = Finding.Text(
            title: "Account \(entry.account) has used \(percent)% of \(key)",
            cause: "At the limit, new users are refused.",
            remedy: "Remove users, or raise `\(key)` in the account's limits."
        )
        // Only a notice, or any tenant could make the cluster count as degraded.
        return Finding(severity: .notice, kind: .usersNearLimit, account: entry.account) { text }
    }
}
