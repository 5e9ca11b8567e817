import WiberAdminClient
import WiberBase
import WiberJSON
import WiberManagementAPI
import WiberNodeClient
import WiberSettings
import WiberTerminal

/// The grouped description of one topic that `topic info` prints.
struct TopicDetails {
    private typealias Row = DetailSection.Row

    private let topic: TopicReport
    private let settings: TopicConfiguration
    /// The settings of a parked or saved topic once it is active.
    private let activeSettings: TopicConfiguration?
    private let isClustered: Bool

    /// Reads the object of `/api/topics/<name>`.
    init(json: String, isClustered: Bool = false) throws {
        self.isClustered = isClustered
        topic = try TopicReport(json: json)
        guard
            let settings = JSONObject(Array(json.utf8)).flatMap(TopicConfiguration.init(report:))
        else { throw ClientError.unexpected(json) }
        self.settings = settings
        var active = topic.activeSettings
        active?.set("name", topic.name)
        activeSettings = active.flatMap(TopicConfiguration.init(report:))
    }

    /// The lines of each section.
    var sections: [[String]] {
        [
            DetailSection.lines("Configuration", configuration),
            DetailSection.lines(activeSettings == nil ? "Limits" : "Limits once active", limits),
            DetailSection.lines("State", state),
            ["Replicas"] + replicas.lines + singleReplicaNote,
        ] + disk + tiering + (topic.origins ?? []).map(\.section)
    }

    private var singleReplicaNote: [String] {
        guard isClustered, topic.replicas.count == 1 else { return [] }
        return [
            "  Only one replica. \(SingleReplica.risk)",
            "  To add more, use `wiber topic replicas`.",
        ]
    }

    /// The section on the parts of the size on disk, if that is known.
    private var disk: [[String]] {
        guard let disk = topic.disk else { return [] }
        let rows: [Row] = [
            ("Messages", size(disk.messageBytes)), ("Message IDs", size(disk.idBytes)),
            ("Consumers", size(disk.consumerBytes)), ("Index", size(disk.indexBytes)),
            ("Reclaimable", size(disk.reclaimableBytes)),
        ]
        return [DetailSection.lines("Disk space of one replica", rows)]
    }

    /// The section on the archive, if the topic uses it.
    private var tiering: [[String]] {
        guard let status = topic.tiering else { return [] }
        let objects = Units.count(status.objects, "object")
        let backlog = Units.count(status.backlogMessages, "message")
        let rows: [Row] = [
            ("Local size", "\(Units.bytes(status.localBytes)) on the leader"),
            ("Archived size", "\(Units.bytes(status.archivedBytes)) in \(objects)"),
            ("Restorable up to", count(status.restorableSequence).map { "sequence \($0)" }),
            ("Backlog", "\(backlog), \(Units.bytes(status.backlogBytes))"),
            (
                "Upload overdue by",
                topic.isArchiveBehind ? Units.age(seconds: status.lagMs / 1_000) : nil
            ),
            ("Error", status.error),
        ]
        return [DetailSection.lines("Archive", rows)]
    }

    private var configuration: [Row] {
        [("Name", topic.name), ("Account", topic.account)] + rows(of: [.general], in: settings)
            + [("Deduplication", deduplication)]
            + rows(of: [.storage, .features, .compatibility], in: settings)
            + [
                ("Sealed", settings.stream.isSealed ? "yes" : nil),
                ("Restored from", topic.restoredFrom),
            ]
    }

    private var limits: [Row] {
        rows(of: [.retention, .tiering, .limits], in: activeSettings ?? settings)
    }

    private func rows(of groups: Set<TopicSetting.Group>, in settings: TopicConfiguration) -> [Row]
    {
        TopicSetting.all.filter { groups.contains($0.group) && $0.block != "dedup" }.map {
            setting in
            let isShown = setting.isAlwaysReported || settings[setting] != setting.standard
            return (setting.label, isShown ? text(of: setting, in: settings) : nil)
        }
    }

    private func text(of setting: TopicSetting, in settings: TopicConfiguration) -> String? {
        switch (setting.kind, settings[setting]) {
        case (_, .unset): "unlimited"
        case (_, .flag(let isOn)): flag(isOn)
        case (.size, .number(let bytes)): size(bytes)
        case (.duration, .number(let span)): Units.duration(milliseconds: span / 1_000_000)
        case (_, .number(let number)): count(number)
        case (_, .text(let text)): text.text.unlessEmpty
        case (_, .list(let texts)): list(texts.map(\.text)) ?? "none"
        case (_, .map(let entries)): list(entries.map { "\($0)=\($1)" }.sorted())
        }
    }

    private var state: [Row] {
        let hasDetails = topic.isCopyingStopped || topic.isArchiveBehind
        let first = sequence(topic.firstSequence, at: topic.firstTime)
        return [
            ("Status", topic.status + (hasDetails ? " (see below)" : "")),
            ("Inert", topic.inertReason),
            ("Once active", topic.onActivation?.joined(separator: "; ").unlessEmpty),
            ("Messages", count(topic.messages)),
            ("Size", size(topic.bytes)),
            ("Size on disk", size(topic.disk?.totalBytes)),
            ("First sequence", topic.messages == 0 ? nil : first),
            ("Last sequence", sequence(topic.lastSequence, at: topic.lastTime)),
            ("Removed messages", topic.removed > 0 ? count(topic.removed) : nil),
            ("Pending erasures", count(topic.erasuresPending)),
            ("Distinct subjects", count(topic.subjectCount)),
            ("Publish rate", "\(Units.rate(topic.publishRate)) messages/s"),
            ("Subscribers", "\(Units.count(topic.subscribers)) on this node"),
            ("Consumers", count(topic.consumers)),
            ("Leader", topic.leader.map { "\($0) (term \(Units.count(topic.term)))" } ?? "none"),
            ("Preferred leader", topic.preferredLeader),
            ("Moving to", list(topic.movingTo)),
        ]
    }

    private var replicas: Table {
        let rows = topic.replicas.map { replica in
            let isInSync = topic.leader == nil ? nil : replica.isInSync
            let state = isInSync.map { $0 ? "in sync" : "NOT IN SYNC" } ?? "unknown"
            return [replica.node, replica.role, state]
        }
        return Table(columns: [.text, .label, .label], rows: rows, indent: 2)
    }

    private var deduplication: String {
        let (key, window) = (settings.dedupKey, settings.dedupWindow / 1_000_000)
        guard key != .none, window != 0 else { return "off" }
        return
            "by \(key == .id ? "message ID" : "content"), within \(Units.duration(milliseconds: window))"
    }

    /// A sequence, with the time of its message to the second.
    private func sequence(_ number: UInt64, at time: String?) -> String {
        Units.count(number) + (time.map { " at \($0.prefix(19))Z" } ?? "")
    }
}

extension TopicReport.Rule {
    /// `nil` if the rule keeps all subjects as they are.
    fileprivate var text: String? {
        guard let destination = destination.unlessEmpty else { return source.unlessEmpty }
        return "\(source.unlessEmpty ?? ">") as \(destination)"
    }
}

extension TopicReport.Origin {
    fileprivate var section: [String] {
        let place = remote ?? api
        let isLagKnown = place == nil || error?.unlessEmpty == nil && lastContact != nil
        let rows: [DetailSection.Row] = [
            ("Subjects", list(rules.compactMap(\.text)) ?? "all"),
            ("Consumes origin", consume.map(flag)), ("Read up to", count(sequence)),
            ("Lag", isLagKnown ? count(lag) : "unknown"),
            ("Last contact", lastContact.map { "\($0.prefix(19))Z" } ?? "never"),
            ("Error", error?.unlessEmpty),
        ]
        let title = "\(kind == "mirror" ? "Mirror of" : "Source") \(name)"
        return DetailSection.lines(title + (place.map { " at \($0)" } ?? ""), rows)
    }
}

private func list(_ texts: [String]?) -> String? { texts?.joined(separator: ", ").unlessEmpty }
private func flag(_ isOn: Bool) -> String { isOn ? "yes" : "no" }
private func count(_ number: UInt64?) -> String? { number.map { Units.count($0) } }
private func size(_ bytes: UInt64?) -> String? { bytes.map { Units.bytes($0) } }

extension String {
    fileprivate var unlessEmpty: String? { isEmpty ? nil : self }
}
