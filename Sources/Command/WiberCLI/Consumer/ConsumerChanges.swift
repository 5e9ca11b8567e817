import ArgumentParser
import Foundation
import WiberAdminClient
import WiberBase
import WiberConfig
import WiberConsumer

/// The settings that both `consumer add` and `consumer edit` accept.
///
/// The value `none` is read as 0, as -1 or as an empty list, whichever the API takes for no limit.
struct ConsumerChanges: ParsableArguments {
    enum Priority: String, ExpressibleByArgument, CaseIterable {
        case none, overflow, pinned, prioritized
    }

    @Option(help: "A description of the consumer.") var description: String?

    @Option(
        help: ArgumentHelp(
            "Deliver only messages with this subject or pattern. Can be repeated.",
            valueName: "subject"
        ),
        transform: ReadOptions.filter
    )
    var filter: [SubjectFilter] = []

    @Option(
        name: [.long, .customLong("wait")],
        help: ArgumentHelp(
            "Deliver a message again after this long without an acknowledgement.",
            valueName: "duration"
        ),
        transform: Self.nanoseconds
    )
    var ackWait: UInt64?

    @Option(
        help: ArgumentHelp(
            "The ack wait for each delivery, such as 1s,30s,5m. The last value repeats.",
            valueName: "durations"
        ),
        transform: Self.durations
    )
    var backoff: [UInt64]?

    @Option(
        help: ArgumentHelp("Deliver a message at most n times.", valueName: "n"),
        transform: Self.limit
    )
    var maxDeliver: Int?

    @Option(
        name: [.long, .customLong("max-pending")],
        help: ArgumentHelp("Stop delivering while n messages are unacknowledged.", valueName: "n"),
        transform: Self.limit
    )
    var maxAckPending: Int?

    @Option(
        help: ArgumentHelp(
            "Copy terminated and exhausted messages to this topic.",
            valueName: "topic"
        ),
        transform: ConsumerNames.name
    )
    var deadLetters: String?

    @Option(
        help: ArgumentHelp(
            "Let each key have n unacknowledged messages, or any number with `unlimited`. Only 1"
                + " keeps the order of a key. (default: 1)",
            valueName: "n"
        ),
        transform: Self.inFlightLimit
    )
    var keyInFlight: String?

    @Option(
        help: ArgumentHelp(
            "Deliver at most this many messages of each key, such as 10/s or 100/m.",
            valueName: "rate"
        ),
        transform: Self.messageRate
    )
    var keyRate: String?

    @Option(
        help: ArgumentHelp(
            "Deliver at most this many messages in total, such as 500/s.",
            valueName: "rate"
        ),
        transform: Self.messageRate
    )
    var rate: String?

    @Flag(
        inversion: .prefixedNo,
        help: "Deliver messages in the order of their Wiber-Priority header: high, normal, low."
    )
    var messagePriorities: Bool?

    @Option(
        help: ArgumentHelp(
            "Push the messages to this subject, instead of waiting for pulls.",
            valueName: "subject"
        )
    )
    var target: ProtocolToken?

    @Option(help: ArgumentHelp("Push to this queue group.", valueName: "name"))
    var deliverGroup: ProtocolToken?

    @Option(
        help: ArgumentHelp("Push at most this many bits per second.", valueName: "n"),
        transform: Self.limit
    )
    var bps: Int?

    @Option(
        help: ArgumentHelp(
            "Delete the consumer after this long without a client.",
            valueName: "duration"
        ),
        transform: Self.optionalDuration
    )
    var inactiveThreshold: UInt64?

    @Option(
        help: ArgumentHelp(
            "How to choose among waiting workers. For urgent messages, see --message-priorities.",
            valueName: "policy"
        )
    )
    var priority: Priority?

    @Option(
        help: ArgumentHelp(
            "A group that workers name in their requests. Can be repeated.",
            valueName: "name"
        )
    )
    var priorityGroup: [String] = []

    @Option(
        help: ArgumentHelp(
            "Unpin a worker after this long without a request.",
            valueName: "duration"
        ),
        transform: Self.nanoseconds
    )
    var pinTimeout: UInt64?

    @Option(
        help: ArgumentHelp("Refuse pulls for more than n messages.", valueName: "n"),
        transform: Self.limit
    )
    var maxPullBatch: Int?

    @Option(
        help: ArgumentHelp("Refuse pulls for more than this size.", valueName: "size"),
        transform: BucketOptions.size
    )
    var maxPullBytes: UInt64?

    @Option(
        help: ArgumentHelp("Refuse pulls that wait longer.", valueName: "duration"),
        transform: Self.optionalDuration
    )
    var maxPullExpire: UInt64?

    @Flag(inversion: .prefixedNo, help: "Deliver the headers without the payload.")
    var headersOnly: Bool?

    @Option(
        help: ArgumentHelp("Report this share of the acknowledgements.", valueName: "percent"),
        transform: Self.limit
    )
    var sample: Int?

    @Option(
        help: ArgumentHelp("The number of replicas to report to clients.", valueName: "n"),
        transform: Self.limit
    )
    var replicas: Int?

    @Option(
        help: ArgumentHelp(
            "Set a label, or remove it with KEY=. Can be repeated.",
            valueName: "key=value"
        ),
        transform: Self.label
    )
    var metadata: [String] = []

    func validate() throws {
        guard ackWait == nil || backoff?.isEmpty != false else {
            throw ValidationError("Use either --ack-wait or --backoff, not both.")
        }
    }

    /// The settings that were given, with the names of the JetStream API.
    var fields: JSONFields {
        var fields = JSONFields()
        let filters = filter.map(\.description)
        fields.set("description", description)
        if filters.count == 1 { fields.set("filter_subject", filters[0]) }
        if filters.count > 1 { fields.set("filter_subjects", filters) }
        fields.set("ack_wait", ackWait)
        fields.set("backoff", backoff)
        fields.set("max_deliver", maxDeliver)
        fields.set("max_ack_pending", maxAckPending)
        fields.set("deliver_subject", target?.text)
        fields.set("deliver_group", deliverGroup.map { $0.text == "none" ? "" : $0.text })
        fields.set("rate_limit_bps", bps.map { max(0, $0) })
        fields.set("inactive_threshold", inactiveThreshold)
        fields.set(
            "priority_policy",
            priority.map { $0 == .pinned ? "pinned_client" : $0.rawValue }
        )
        if !priorityGroup.isEmpty { fields.set("priority_groups", priorityGroup) }
        fields.set("priority_timeout", pinTimeout)
        fields.set("max_batch", maxPullBatch.map { max(0, $0) })
        fields.set("max_bytes", maxPullBytes)
        fields.set("max_expires", maxPullExpire)
        fields.set("headers_only", headersOnly)
        fields.set("sample_freq", sample.map { $0 > 0 ? "\($0)%" : "" })
        fields.set("num_replicas", replicas.map { max(0, $0) })
        if !labels.isEmpty { fields.set("metadata", labels) }
        return fields
    }

    private var labels: [String: Any] {
        var labels: [String: Any] = [:]
        func set(_ key: String, _ value: String) {
            labels[key] = value.isEmpty ? NSNull() : value as Any
        }
        for label in metadata {
            let parts = label.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            set(String(parts[0]), String(parts[1]))
        }
        if let deadLetters {
            set(ConsumerConfiguration.deadLetterKey.text, deadLetters == "none" ? "" : deadLetters)
        }
        let scheduling = [
            (Scheduling.keyInFlightKey, keyInFlight), (Scheduling.keyRateKey, keyRate),
            (Scheduling.rateKey, rate),
            (Scheduling.prioritiesKey, messagePriorities.map { $0 ? "true" : "" }),
        ]
        for case (let key, let value?) in scheduling { set(key.text, value) }
        return labels
    }

    /// Returns the metadata value, which is empty for the default.
    private static func inFlightLimit(_ text: String) throws -> String {
        if text == Scheduling.unlimited.text { return text }
        guard let limit = Scheduling.inFlightLimit(ByteString(text)) else {
            throw ValidationError("Use a whole number from 1 to 1000000, or unlimited.")
        }
        return limit == 1 ? "" : text
    }

    /// Returns the metadata value, which is empty for no limit.
    private static func messageRate(_ text: String) throws -> String {
        if text == "none" { return "" }
        guard MessageRate(text) != nil else {
            throw ValidationError("Use \(MessageRate.syntax), or none.")
        }
        return text
    }

    static func nanoseconds(_ text: String) throws -> UInt64 {
        guard let nanoseconds = Quantities.nanoseconds(text), nanoseconds > 0 else {
            throw ValidationError("Use a duration such as 500ms, 30s or 1h.")
        }
        return nanoseconds
    }

    private static func optionalDuration(_ text: String) throws -> UInt64 {
        text == "none" ? 0 : try nanoseconds(text)
    }

    private static func durations(_ text: String) throws -> [UInt64] {
        guard text != "none" else { return [] }
        return try text.split(separator: ",", omittingEmptySubsequences: false).map {
            try nanoseconds(String($0))
        }
    }

    private static func limit(_ text: String) throws -> Int {
        if text == "none" { return -1 }
        guard let limit = Int32(text), limit > 0 else {
            throw ValidationError("Use a whole number from 1 to \(Int32.max), or none.")
        }
        return Int(limit)
    }

    private static func label(_ text: String) throws -> String {
        guard text.contains("="), text.first != "=" else { throw ValidationError("Use KEY=VALUE.") }
        return text
    }
}
