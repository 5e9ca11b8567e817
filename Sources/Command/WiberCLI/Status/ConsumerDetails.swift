import WiberBase
import WiberConsumer
import WiberJSON
import WiberJetStream
import WiberOperations
import WiberTerminal

/// The grouped description of one consumer that `consumer info` prints.
struct ConsumerDetails {
    private typealias Row = DetailSection.Row

    /// The settings that the rows below combine, or show in words.
    private static let described: Set = [
        "description", "deliver_subject", "deliver_group", "filter", "deliver_policy",
        "opt_start_seq", "opt_start_time", "order", "window", "priority_policy", "priority_groups",
        "priority_timeout", "inactive_threshold", "ack_policy", "ack_wait", "backoff",
        "max_deliver",
        "max_ack_pending", "dead_letters",
    ]

    private let report: ConsumerReport
    private var info: ConsumerInfo { report.info }
    private var settings: ConsumerConfiguration { report.info.configuration }

    init(_ report: ConsumerReport) { self.report = report }

    /// The end of a pause: `until 2026-11-23T08:00:00Z`, or `until it is resumed`.
    static func pause(until end: Timestamp) -> String {
        "until " + (end >= .endOfLongestPause ? "it is resumed" : time(end))
    }

    func print() {
        let activity = info.activity.map {
            [DetailSection.lines("Activity", ActivityText($0).rows)]
        }
        DetailSection.print(
            [
                DetailSection.lines("Configuration", configuration),
                DetailSection.lines("Acknowledgements", acknowledgements),
                DetailSection.lines("State", state),
            ] + (activity ?? [])
        )
    }

    private var configuration: [Row] {
        let group = settings.push.group.isEmpty ? "" : ", queue group \(settings.push.group)"
        let window = Self.duration(settings.reorderWindow)
        let filters = settings.filters.map(\.text).joined(separator: ", ")
        let first: [Row] = [
            ("Topic", report.topic),
            ("Name", settings.name.text),
            ("Description", settings.description.isEmpty ? nil : settings.description.text),
            ("Durable", settings.isDurable ? "yes" : "no"),
            ("Mode", settings.isPush ? "push to \(settings.push.subject)\(group)" : "pull"),
            ("Filters", filters.isEmpty ? nil : filters),
            ("Start", start),
            ("Order", window.map { "event time, within \($0)" } ?? order),
        ]
        let last: [Row] = [
            ("Priority", priority),
            ("Inactive threshold", Self.duration(settings.inactiveThreshold)),
            ("Created", Self.time(info.created)),
        ]
        return first + others + last
    }

    private var acknowledgements: [Row] {
        guard settings.ackPolicy != .none else { return [("Policy", "none")] }
        let backoff = settings.backoff.compactMap(Self.duration).joined(separator: ", ")
        let policy = settings.ackPolicy == .flowControl ? "flow_control" : "\(settings.ackPolicy)"
        return [
            ("Policy", policy),
            backoff.isEmpty ? ("Ack wait", Self.duration(settings.ackWait)) : ("Backoff", backoff),
            ("Maximum deliveries", Self.limit(settings.deliveriesMax)),
            ("Maximum ack pending", Self.limit(settings.ackPendingMax)),
            ("Dead-letter topic", isOfQueue ? nil : settings.deadLetterTopic?.text),
        ]
    }

    private var state: [Row] {
        [
            ("Status", report.explanation),
            ("Paused", report.pausedUntil.map(Self.pause)),
            ("Pending", Units.count(info.pending)),
            ("Ack pending", Units.count(info.ackPending)),
            ("Waiting for a retry", info.retrying > 0 ? Units.count(info.retrying) : nil),
            ("Redelivered", Units.count(info.redelivered)),
            (isOfQueue ? "Deaths" : "Dead letters", deadLetters),
            ("Waiting pulls", settings.isPush ? nil : Units.count(info.waiting)),
            ("Pinned worker", info.pin.map { "\($0.id), since \(Self.time($0.since))" }),
            ("Subscribed", settings.isPush ? (info.isPushBound ? "yes" : "no") : nil),
            ("Delivered through", Self.position(info.delivered, info.lastDelivery)),
            ("Acknowledged through", Self.position(info.ackFloor, info.lastAck)),
        ]
    }

    private var order: String {
        let scheduling = settings.scheduling
        guard scheduling.keySource != nil else {
            return scheduling.reorders ? "priority" : "sequence"
        }
        return "turns among keys" + (scheduling.keepsKeyOrder ? ", each in sequence" : "")
    }

    /// The settings that no other row describes, unless they have their defaults.
    private var others: [Row] {
        let config = JSONObject(settings.snapshotJSON) ?? JSONObject()
        return ConsumerSetting.all.filter { !Self.described.contains($0.name) }.map { setting in
            let text = setting.text(in: config)
            return (
                setting.label, text == setting.standard ? nil : setting.kind == .flag ? "yes" : text
            )
        }
    }

    private var priority: String? {
        let group = "group " + settings.priority.groups.map(\.text).joined(separator: ", ")
        return switch settings.priority.policy {
        case .none: nil
        case .overflow: "overflow, \(group)"
        case .prioritized: "prioritized, \(group)"
        case .pinnedClient:
            "pinned, \(group), timeout \(Self.duration(settings.priority.timeout) ?? "none")"
        }
    }

    /// A job queue is its own dead-letter topic, and copies nothing.
    private var isOfQueue: Bool { settings.deadLetterTopic?.text == report.topic }

    private var deadLetters: String? {
        guard settings.deadLetterTopic != nil else { return nil }
        let (status, counts) = (info.deadLetters, info.deadLetters.counts)
        let verb = isOfQueue ? "recorded" : "copied"
        let text = "\(Units.count(counts.copied)) \(verb), \(Units.count(status.waiting)) waiting"
        let lost = counts.lost > 0 ? ", \(Units.count(counts.lost)) deleted before their copy" : ""
        // While the consumer is blocked, its status has the problem.
        let isNew = !status.problem.isEmpty && info.condition != .deadLettersBlocked
        return text + lost + (isNew ? ". \(status.problem)" : "")
    }

    private var start: String {
        switch settings.deliverPolicy {
        case .all: "the oldest message"
        case .new: "new messages only"
        case .last: "the newest message"
        case .lastPerSubject: "the newest message of each subject"
        case .byStartSequence: "sequence \(Units.count(settings.startSequence))"
        case .byStartTime: settings.startTime.map(Self.time) ?? "a time"
        }
    }

    private static func position(_ position: ConsumerPosition, _ active: Timestamp?) -> String {
        guard position.consumer > 0 else { return "-" }
        return "sequence \(Units.count(position.stream.rawValue))"
            + (active.map { " (last active at \(time($0)))" } ?? "")
    }

    private static func limit(_ limit: UInt64) -> String {
        limit == 0 ? "unlimited" : Units.count(limit)
    }

    private static func duration(_ nanoseconds: UInt64) -> String? {
        nanoseconds == 0 ? nil : Units.duration(milliseconds: nanoseconds / 1_000_000)
    }

    private static func time(_ time: Timestamp) -> String { time.rfc3339.prefix(19) + "Z" }
}
