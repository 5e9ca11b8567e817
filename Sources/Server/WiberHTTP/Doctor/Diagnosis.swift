import WiberBase
import WiberClientProtocols
import WiberManagementAPI
import WiberMeta
import WiberNode
import WiberShardContext

/// The document at `/api/doctor`: everything that needs attention, and the verdict that follows.
///
/// The command line, the console and the alerts use it, and judge nothing themselves. The snapshot decides
/// what is true now. The older results of the surveys count only for the nodes that are up and
/// for the topics that have a leader in it.
struct Diagnosis {
    /// The maximum number of findings of one kind that are listed.
    static let listedMax = 10

    /// The consumers, as far as the reader may list them.
    struct Consumers {
        /// `nil` if the survey is still running.
        var scan: ConsumerScan?
        var age = Duration.zero
        var isVisible: (TopicName) -> Bool = { _ in true }
        /// Whether the reader may list a queue's jobs, whose errors can quote their payloads.
        var showsErrors: (TopicName) -> Bool = { _ in true }
    }

    /// The documents at `/api/usage`, by node.
    enum Usage {
        /// The reader does not oversee the cluster.
        case hidden
        /// The survey is still running.
        case pending
        /// A node that did not answer has `nil`, and one that was down has no entry.
        case known([String: UsageReport?])
    }

    /// The findings that need attention, worst first, without those that others explain.
    let findings: [Finding]
    /// The findings that a silence covers.
    let silenced: [Finding]
    /// All findings, including consequences and silenced ones.
    let all: [Finding]
    private let silences: [Silence]
    private let snapshot: HealthSnapshot
    private let consumerAge: Duration?
    private let isChecking: Bool
    private let timeZones: TimeZoneSurvey
    /// The account in which the reader's commands act unless they name another.
    private let reader: AccountName

    /// `backupAgeMax` is in nanoseconds, and `configuration` is `nil` while its survey runs.
    ///
    /// `accountQueues` are the large MQTT queues of a reader from whom `usage` is hidden.
    init(
        _ snapshot: HealthSnapshot,
        _ consumers: Consumers,
        _ usage: Usage,
        configuration: ConfigurationReport? = ConfigurationReport(),
        users: UserCensus = UserCensus(),
        accountQueues: [UsageReport.MQTTQueue] = [],
        backupAgeMax: UInt64? = nil,
        reader: AccountName = .global
    ) {
        self.reader = reader
        self.snapshot = snapshot
        consumerAge = consumers.scan == nil ? nil : consumers.age
        let isWaiting = consumers.scan == nil || configuration == nil
        if case .pending = usage { isChecking = true } else { isChecking = isWaiting }
        timeZones = TimeZoneSurvey(snapshot, usage)
        var found = NodeFindings.all(in: snapshot, usage) + timeZones.findings
        found += ConfigurationFindings.all(in: snapshot, configuration)
        found += TopicFindings.all(in: snapshot)
        found += ConsumerFindings.all(in: snapshot, consumers)
        found += QueueFindings.all(in: snapshot, consumers)
        found = DeadQueueFindings(snapshot, consumers).revise(found)
        found += RecoveryFindings.all(in: snapshot, consumers.scan, backupAgeMax: backupAgeMax)
        found += UserFindings.all(in: snapshot, users, usage) + RootKeyFindings.all(users)
        found += FailoverFindings.all(in: snapshot) + LinkFindings.all(in: snapshot, usage)
        found += accountQueues.map(LinkFindings.largeQueue).filter {
            $0.topic.map(consumers.isVisible) == true
        }
        all = Self.sorted(found)
        let silences = snapshot.notes.silences.filter { $0.until > snapshot.clusterTime }
        if case .hidden = usage { self.silences = [] } else { self.silences = silences }
        let (loud, quiet) = Self.fold(all) { finding in
            silences.contains { finding.isCovered(by: $0.scope) }
        }
        (findings, silenced) = (Self.sorted(loud), quiet)
    }

    /// Moves each consequence into its cause, and sets the silenced findings apart.
    ///
    /// A silence covers the consequences too, except for the critical ones.
    private static func fold(
        _ all: [Finding],
        isSilenced: (Finding) -> Bool
    ) -> (loud: [Finding], quiet: [Finding]) {
        var roots = all.filter(\.causes.isEmpty).map { (finding: $0, isQuiet: isSilenced($0)) }
        let positions = Dictionary(zip(roots.map(\.finding.asCause), 0...)) { first, _ in first }
        for finding in all where !finding.causes.isEmpty {
            let causes = finding.causes.compactMap { positions[$0] }
            let quietCause = finding.severity == .critical ? nil : causes.first
            guard let position = causes.first(where: { !roots[$0].isQuiet }) ?? quietCause else {
                roots.append((finding, isSilenced(finding)))
                continue
            }
            roots[position].finding.consequences.append(finding)
            roots[position].finding.severity = min(
                roots[position].finding.severity,
                finding.severity
            )
        }
        return (
            roots.filter { !$0.isQuiet }.map(\.finding), roots.filter(\.isQuiet).map(\.finding)
        )
    }

    /// The order depends only on the findings, so that all nodes list the same ones.
    private static func sorted(_ findings: [Finding]) -> [Finding] {
        let ranks = Dictionary(zip(Finding.Kind.allCases, 0...)) { first, _ in first }
        return findings.map { (rank: ranks[$0.kind] ?? 0, finding: $0) }.sorted { first, second in
            let (left, right) = (first.finding, second.finding)
            guard left.severity == right.severity else { return left.severity < right.severity }
            guard first.rank == second.rank else { return first.rank < second.rank }
            guard left.weight == right.weight else { return left.weight > right.weight }
            if let one = left.topic, let other = right.topic, one != other { return one < other }
            if let one = left.account, let other = right.account, one != other {
                return one < other
            }
            return (left.consumer ?? "", left.node ?? "") < (right.consumer ?? "", right.node ?? "")
        }.map(\.finding)
    }

    /// `healthy`, `degraded` or `no_quorum`; a silence does not make a cluster healthy.
    var status: String {
        guard snapshot.quorum == .present else { return "no_quorum" }
        return all.first?.severity ?? .notice == .notice ? "healthy" : "degraded"
    }

    /// The status and its reasons, in one line.
    var summary: String {
        if let problem = NodeFindings.quorumProblem(snapshot.quorum) {
            return "No quorum: \(problem.cause). \(problem.remedy)"
        }
        var details = ["\(nodesUp) of \(Wording.count(snapshot.cluster.nodes.count, "node")) up"]
        let isReplicated = snapshot.topics.allSatisfy { $0.availability == .healthy }
        let singles = all.count { $0.kind == .topicSingleReplica }
        if status == "healthy", singles > 0 {
            details += [Finding.Kind.topicSingleReplica.phrase(singles)].compactMap(\.self)
        } else if status == "healthy", isReplicated, !snapshot.topics.isEmpty {
            details.append("all topics fully replicated")
        }
        // An expiry needs an operator even if nothing else happens, so it is never left out.
        let counts = Finding.Kind.counts(
            in: all.filter { $0.severity != .notice || $0.kind == .certificateExpiring }
        )
        details += counts.compactMap { $0.kind.phrase($0.count) }
        if !silenced.isEmpty { details.append(Wording.count(silenced.count, "silenced finding")) }
        return
            "\(status == "healthy" ? "Healthy" : "Degraded"): \(details.joined(separator: ", "))."
    }

    /// The worst severity of each kind, and the listed findings.
    var metrics: [Metric] {
        let worst = Dictionary(findings.map { ($0.kind, $0.severity) }, uniquingKeysWith: min)
        let levels: [Finding.Severity: Int] = [.notice: 1, .warning: 2, .critical: 3]
        let kinds = Finding.Kind.allCases.map { kind in
            Metric.gauge(
                "wiber_finding_severity",
                "Worst finding of this kind: 0 for none, 1 notice, 2 warning, 3 critical.",
                worst[kind].flatMap { levels[$0] } ?? 0
            ).labelled([("kind", kind.rawValue)])
        }
        var seen: Set<[String]> = []
        let details = listed.compactMap { finding -> Metric? in
            let labels =
                [("kind", finding.kind.rawValue), ("severity", "\(finding.severity)")]
                + finding.subject
            // Prometheus rejects a scrape that repeats a series.
            guard seen.insert(labels.map { $0 + "=" + $1 }).inserted else { return nil }
            let help = "1 for each of the worst 10 findings of a kind."
            return Metric.gauge("wiber_finding", help, 1).labelled(labels)
        }
        return kinds + details
    }

    /// The first ``listedMax`` findings of each kind.
    var listed: [Finding] {
        var counts: [Finding.Kind: Int] = [:]
        return findings.filter { finding in
            counts[finding.kind, default: 0] += 1
            return counts[finding.kind, default: 0] <= Self.listedMax
        }
    }

    var report: DoctorReport {
        var report = DoctorReport()
        report.status = status
        report.summary = summary
        report.node = snapshot.cluster.node
        report.time = snapshot.time.rfc3339
        report.nodesUp = nodesUp
        report.consumersAgeMs = consumerAge.map { UInt64($0 / .milliseconds(1)) }
        report.checking = isChecking
        if !timeZones.versions.isEmpty { report.timeZoneRules = timeZones.versions }
        report.findings = listed.map { $0.entry(for: reader) }
        report.omitted = findings.count - report.findings.count
        report.silenced = silenced.prefix(5 * Self.listedMax).map { $0.entry(for: reader) }
        report.silences = silences.map(\.entry)
        for finding in all { report.counts[finding.kind.rawValue, default: 0] += 1 }
        return report
    }

    private var nodesUp: Int { snapshot.cluster.nodes.count(where: \.isUp) }
}

extension Silence {
    fileprivate var entry: DoctorReport.Silence {
        func given(_ value: ByteString) -> String? { value.isEmpty ? nil : value.text }
        var entry = DoctorReport.Silence(kind: scope.kind.text, until: until.rfc3339)
        entry.node = given(scope.node)
        entry.account = given(scope.account)
        entry.topic = given(scope.topic)
        entry.consumer = given(scope.consumer)
        entry.reason = given(reason)
        return entry
    }
}

extension ClusterStatus.Node {
    var isUp: Bool { state == "alive" }
}

extension HealthSnapshot.Topic {
    var hasLeader: Bool { availability != .leaderless && availability != .lost }
}
