import WiberAdminClient
import WiberBase
import WiberClientProtocols
import WiberJSON
import WiberNode

/// The document at `/api/doctor`: everything that needs attention, and the verdict that follows.
///
/// The command line and the console show it, and judge nothing themselves. The snapshot decides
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

    /// All findings, worst first.
    let findings: [Finding]
    private let snapshot: HealthSnapshot
    private let consumerAge: Duration?
    private let isChecking: Bool

    init(_ snapshot: HealthSnapshot, _ consumers: Consumers, _ usage: Usage) {
        self.snapshot = snapshot
        consumerAge = consumers.scan == nil ? nil : consumers.age
        if case .pending = usage { isChecking = true } else { isChecking = consumers.scan == nil }
        let all =
            NodeFindings.all(in: snapshot, usage) + snapshot.topics.flatMap(TopicFindings.all)
            + ConsumerFindings.all(in: snapshot, consumers)
        let ranks = Dictionary(zip(Finding.Kind.allCases, 0...)) { first, _ in first }
        // The order depends only on the findings, so that all nodes list the same ones.
        findings = all.map { (rank: ranks[$0.kind] ?? 0, finding: $0) }.sorted { first, second in
            let (left, right) = (first.finding, second.finding)
            guard left.severity == right.severity else { return left.severity < right.severity }
            guard first.rank == second.rank else { return first.rank < second.rank }
            guard left.weight == right.weight else { return left.weight > right.weight }
            if let one = left.topic, let other = right.topic, one != other { return one < other }
            return (left.consumer ?? "", left.node ?? "") < (right.consumer ?? "", right.node ?? "")
        }.map(\.finding)
    }

    /// `healthy`, `degraded` or `no_quorum`.
    var status: String {
        guard snapshot.quorum == .present else { return "no_quorum" }
        return findings.first?.severity ?? .notice == .notice ? "healthy" : "degraded"
    }

    /// The status and its reasons, in one line.
    var summary: String {
        if let problem = NodeFindings.quorumProblem(snapshot.quorum) {
            return "No quorum: \(problem.cause). \(problem.remedy)"
        }
        var details = ["\(nodesUp) of \(Wording.count(snapshot.cluster.nodes.count, "node")) up"]
        if status == "healthy", !snapshot.topics.isEmpty {
            details.append("all topics fully replicated")
        }
        // An expiry needs an operator even if nothing else happens, so it is never left out.
        let counts = Self.counts(
            findings.filter { $0.severity != .notice || $0.kind == .certificateExpiring }
        )
        details += counts.compactMap { $0.kind.phrase($0.count) }
        return
            "\(status == "healthy" ? "Healthy" : "Degraded"): \(details.joined(separator: ", "))."
    }

    /// The first ``listedMax`` findings of each kind.
    var listed: [Finding] {
        var counts: [Finding.Kind: Int] = [:]
        return findings.filter { finding in
            counts[finding.kind, default: 0] += 1
            return counts[finding.kind, default: 0] <= Self.listedMax
        }
    }

    var json: [UInt8] {
        let listed = listed
        var json = JSONWriter()
        json.object { json in
            json.field("status", status)
            json.field("summary", summary)
            json.field("node", snapshot.cluster.node)
            json.field("time", snapshot.time)
            json.field("nodes_up", UInt64(nodesUp))
            json.field("consumers_age_ms", consumerAge.map { UInt64($0 / .milliseconds(1)) })
            json.field("checking", isChecking)
            json.array("findings", listed) { json, finding in json.object(finding.write) }
            json.field("omitted", UInt64(findings.count - listed.count))
            json.object("counts") { json in
                for (kind, count) in Self.counts(findings) {
                    json.field(kind.rawValue, UInt64(count))
                }
            }
        }
        return json.bytes
    }

    private var nodesUp: Int { snapshot.cluster.nodes.count(where: \.isUp) }

    private static func counts(_ findings: [Finding]) -> [(kind: Finding.Kind, count: Int)] {
        let counts = Dictionary(findings.map { ($0.kind, 1) }, uniquingKeysWith: +)
        return Finding.Kind.allCases.compactMap { kind in counts[kind].map { (kind, $0) } }
    }
}

extension ClusterStatus.Node {
    var isUp: Bool { state == "alive" }
}

extension HealthSnapshot.Topic {
    var hasLeader: Bool { availability != .leaderless && availability != .lost }
}
