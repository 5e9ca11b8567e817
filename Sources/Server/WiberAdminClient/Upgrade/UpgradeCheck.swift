package import WiberBase
import WiberConfig
import WiberManagementAPI
import WiberNodeClient

/// Checks whether a running cluster can switch to this binary in a rolling restart.
package struct UpgradeCheck: Sendable {
    /// The peer protocol of the builds whose data moves only through backups of commit c7260db3.
    private static let earlierWire = 13

    /// The problems that block the switch, each with its remedy.
    package private(set) var problems: [String] = []
    /// Consequences of the switch that the operator should know.
    package private(set) var notes: [String] = []
    /// The topics that have too few replicas to stay available, sorted by name.
    package private(set) var interruptedTopics: [String] = []
    /// A one-line description of the cluster.
    package private(set) var summary = ""

    private static let namedTopicsMax = 20

    private let levels: LevelRange
    private let wire: WireVersions
    private let software: String
    private let first: String?

    /// Checks the JSON of `/api/cluster` and `/api/topics`.
    ///
    /// The node `first` is restarted first, so it may be down or behind.
    ///
    /// - Throws: `APIFailure` if either document cannot be decoded.
    package init(
        cluster: String,
        topics: String,
        first: String? = nil,
        levels: LevelRange = Version.levels,
        wire: WireVersions = .supported,
        software: String = Version.current
    ) throws {
        self.levels = levels
        self.wire = wire
        self.software = software
        self.first = first
        let report = try ClusterReport(json: cluster)
        let list = try [TopicReport](json: topics)
        summary =
            "Cluster \(report.cluster): \(Plural.of(report.nodes.count, "node")), feature level"
            + " \(report.featureLevel)"
        check(report)
        check(list)
        noteInterruptions(list)
    }

    /// Whether there are no problems.
    package var isReady: Bool { problems.isEmpty }

    private mutating func check(_ report: ClusterReport) {
        for node in report.nodes where !node.isUp && node.id != first && !node.isRetired {
            problems.append(
                "Node \(node.id) is \(node.state). Start it before you stop another node."
            )
        }
        if let first, report.nodes.contains(where: { $0.id == first }) {
            notes.append(
                "Restart \(first) first. The check has not required it to be up or current."
            )
        } else if let first {
            notes.append("--first has no effect, because the cluster has no node \(first).")
        }
        for node in report.nodes where node.leaving && !node.isRetired {
            problems.append("Node \(node.id) is leaving the cluster. Wait until it has left.")
        }
        if report.metaLeader == nil {
            problems.append(
                "The cluster has no meta leader. Start a majority of the voting nodes."
            )
        }
        if report.nodes.count < 3 {
            notes.append(
                "With \(Plural.of(report.nodes.count, "node")), topics are unavailable while"
                    + " a node is stopped."
            )
        }
        checkFormats(report)
    }

    private mutating func checkFormats(_ report: ClusterReport) {
        // The levels of an earlier build have other meanings than those of today.
        guard report.nodes.compactMap(\.wireVersionMax).allSatisfy({ $0 > Self.earlierWire }) else {
            return problems.append(
                "The cluster runs an earlier build of Wiber, which cannot be upgraded in place. Back"
                    + " it up with the build of commit c7260db3, and restore the backup into a new"
                    + " cluster."
            )
        }
        check(report.featureLevel, report)
        for node in report.nodes {
            guard let low = node.wireVersionMin.flatMap({ UInt8(exactly: $0) }),
                let high = node.wireVersionMax.flatMap({ UInt8(exactly: $0) }), low <= high
            else { continue }
            let theirs = WireVersions(low, high)
            guard wire.common(with: theirs) == nil else { continue }
            problems.append(WireVersions.conflict(node.id, theirs, "(this binary)", wire))
        }
    }

    private mutating func check(_ level: Int, _ report: ClusterReport) {
        let range = Int(levels.min.rawValue)...Int(levels.max.rawValue)
        guard range.contains(level) else {
            return problems.append(
                level > range.upperBound
                    ? "The cluster is at feature level \(level), but this binary"
                        + " (\(software)) supports only \(levels). The level cannot be"
                        + " lowered. Use a release that supports level \(level)."
                    : "The cluster is at feature level \(level), but this binary"
                        + " (\(software)) supports only \(levels). Upgrade to an intermediate"
                        + " release that supports both first."
            )
        }
        let others = report.nodes.compactMap(\.featureLevelMax)
        if let hold = report.levelHold() {
            notes.append(hold)
        } else if range.upperBound > level {
            notes.append(
                "Once all nodes run this binary, the feature level rises from \(level) to"
                    + " \(range.upperBound), and older releases can no longer be used. To keep a"
                    + " downgrade possible, set `feature_level_max: \(level)` in the"
                    + " configuration."
            )
        }
        if let highest = others.max(), highest > range.upperBound {
            notes.append(
                "This is a downgrade: the running nodes support feature levels up to"
                    + " \(highest). It works only while the cluster's level stays at"
                    + " \(range.upperBound) or below."
            )
        }
    }

    /// Names the topics that need all of their replicas for a majority.
    private mutating func noteInterruptions(_ topics: [TopicReport]) {
        let affected = topics.filter { (1...2).contains($0.replicas.count) }
            .sorted { $0.qualifiedName < $1.qualifiedName }
        guard !affected.isEmpty else { return }
        interruptedTopics = affected.map { "\($0.qualifiedName)" }
        var names = affected.prefix(Self.namedTopicsMax).map { topic in
            "\(topic.qualifiedName) (\(topic.replicas.map(\.node).joined(separator: ", ")))"
        }
        if affected.count > names.count {
            names.append("and \(affected.count - names.count) more, which --json lists")
        }
        notes.append(
            "Topics with fewer than 3 replicas stop while one of their nodes restarts:"
                + " \(names.joined(separator: ", ")). With 3 or more nodes, `wiber topic replicas"
                + " TOPIC 3` prevents that."
        )
    }

    private mutating func check(_ topics: [TopicReport]) {
        for topic in topics {
            if topic.replicas.map(\.node) == [first] { continue }
            if topic.leader == nil {
                problems.append(
                    "Topic \(topic.qualifiedName) has no leader. See `wiber cluster status`."
                )
            } else if topic.movingTo != nil {
                problems.append(
                    "Topic \(topic.qualifiedName) is moving. Wait until the move has finished."
                )
            } else {
                let behind = topic.replicas.filter { !$0.current && $0.node != first }.map(\.node)
                guard !behind.isEmpty else { continue }
                problems.append(
                    "Topic \(topic.qualifiedName) is not up to date on"
                        + " \(behind.joined(separator: ", ")). Wait until it has caught up, or see"
                        + " `wiber cluster status`."
                )
            }
        }
    }
}
