import WiberAdminClient
import WiberLog

/// The health of a cluster as one node sees it.
struct ClusterOverview {
    private let report: ClusterReport
    private let topics: [TopicReport]
    private var nodes: [ClusterReport.Node] { report.nodes }
    /// The leader of the meta group, or `nil` if there is none or it is down.
    private let metaLeader: String?

    /// Reads the JSON of `/api/cluster` and of `/api/topics`.
    init(cluster: String, topics: String) throws {
        report = try ClusterReport(json: cluster)
        let down = Set(report.nodes.filter { !$0.isUp }.map(\.id))
        self.topics = try [TopicReport](json: topics).map { $0.discounting(down) }
        metaLeader = report.metaLeader.flatMap { down.contains($0) ? nil : $0 }
    }

    /// Whether the meta group can commit changes.
    var hasQuorum: Bool { isMajorityUp && metaLeader != nil }

    /// Whether enough nodes are up for a quorum, but they have not elected a leader yet.
    var isElecting: Bool { isMajorityUp && metaLeader == nil }

    /// Whether the answering node belongs to a cluster.
    ///
    /// Until then, its cluster ID is zero.
    private var isFormed: Bool { report.clusterId.contains { $0 != "0" } }

    /// The voters of the meta group, or all nodes before the cluster has formed.
    private var voters: [ClusterReport.Node] {
        let voters = nodes.filter { $0.meta == "voter" }
        return voters.isEmpty ? nodes : voters
    }

    private var isMajorityUp: Bool { voters.count(where: \.isUp) > voters.count / 2 }

    /// Prints only the topics, with a warning if the list may be out of date.
    func printTopics() {
        TopicTable.print(topics)
        if !hasQuorum { Terminal.printError("Warning: this list may be out of date. \(verdict)") }
    }

    func print() {
        let (name, node, level) = (report.cluster, report.node, report.featureLevel)
        let leader = metaLeader.map { "meta leader \($0)" } ?? "no meta leader"
        var heading = [["Cluster \(name), as seen by \(node): \(leader), feature level \(level)"]]
        if let reason = report.featureLevelWaitsFor {
            heading.append(["The next feature level is not enabled yet: \(reason)"])
        }
        Table(columns: [.text], rows: heading).print()
        Terminal.say("")
        NodeTable.print(nodes)
        printCertificateWarnings()
        printExhaustedBudgets()
        Terminal.say("")
        TopicTable.print(topics, namesAccounts: report.account == nil)
        if topics.contains(where: { $0.lost == true }) {
            Terminal.say("\nRestore or delete the lost topics. See \(RecoveryAdvice.page).")
        }
        if !hasQuorum, isFormed { Terminal.say("\n" + RecoveryAdvice.lostMajority) }
        Terminal.say("\n" + verdict)
    }

    private func printCertificateWarnings() {
        let warnings = nodes.compactMap { $0.certificate?.warning(node: $0.id) }
        guard !warnings.isEmpty else { return }
        let advice = "Replace the files, and send SIGHUP to the node. Its log names the files."
        Terminal.say("\n" + (warnings + [advice]).map(Terminal.safe).joined(separator: "\n"))
    }

    private func printExhaustedBudgets() {
        let lines = nodes.flatMap { node in
            (node.exhaustedBudgets ?? []).map {
                "Node \(node.id) has exhausted \($0.name). \($0.effect) \($0.remedy)"
            }
        }
        guard !lines.isEmpty else { return }
        Terminal.say("\n" + lines.map(Terminal.safe).joined(separator: "\n"))
    }

    private var verdict: String {
        guard isMajorityUp else {
            let up = voters.count(where: \.isUp)
            return "No quorum: \(up) of \(voters.count) voting nodes up,"
                + " \(voters.count / 2 + 1) needed. Start or reconnect the other nodes."
        }
        guard hasQuorum || isFormed else {
            return "No quorum: the cluster is not formed yet. Start all of its nodes, or see"
                + " `wiber serve --force-bootstrap`."
        }
        guard hasQuorum else {
            return "No quorum: the nodes have not elected a meta leader. Check their logs."
        }
        let down = nodes.count { !$0.isUp }
        let leaderless = topics.count { $0.leader == nil }
        let behind = topics.count { $0.health == .underReplicated }
        var details = ["\(nodes.count - down) of \(Units.count(nodes.count, "node")) up"]
        if leaderless > 0 { details.append("\(Units.count(leaderless, "topic")) without a leader") }
        if behind > 0 { details.append("\(Units.count(behind, "topic")) under-replicated") }
        if leaderless + behind == 0, !topics.isEmpty {
            details.append("all topics fully replicated")
        }
        let stopped = topics.count(where: \.isCopyingStopped)
        if stopped > 0 { details.append("\(stopped) stopped \(stopped == 1 ? "copy" : "copies")") }
        let late = topics.count(where: \.isArchiveBehind)
        if late > 0 { details.append("\(Units.count(late, "topic")) behind with archiving") }
        let outliers = nodes.count { $0.isUp && $0.clock == "outlier" }
        if outliers > 0 { details.append("\(Units.count(outliers, "node")) with a wrong clock") }
        let expired = nodes.count { $0.certificate?.isExpired == true }
        let expiring = nodes.count { $0.certificate?.isExpiring == true }
        for (count, state) in [(expired, "expired"), (expiring, "expiring")] where count > 0 {
            details.append("\(Units.count(count, "node")) with an \(state) certificate")
        }
        let exhausted = nodes.count { $0.exhaustedBudgets != nil }
        if exhausted > 0 {
            details.append("\(Units.count(exhausted, "node")) with an exhausted budget")
        }
        let problems = down + leaderless + behind + stopped + late + outliers + expired + exhausted
        let word = problems == 0 ? "Healthy" : "Degraded"
        return "\(word): \(details.joined(separator: ", "))."
    }
}
