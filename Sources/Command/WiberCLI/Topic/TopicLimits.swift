import ArgumentParser
import Foundation
import WiberAdminClient

/// The settings that `topic add` and `topic edit` share.
struct TopicLimits: ParsableArguments {
    @Option(help: "A description of the topic.") var description: String?
    @Option(
        help: """
            The subjects to capture, separated by commas, or none. Wildcards are allowed. The list \
            replaces the current subjects.
            """
    )
    var subjects: [String] = []
    @Option(help: "Like --subjects, for one subject. Can be repeated.") var subject: [String] = []
    @Option(
        help: ArgumentHelp(
            """
            What else deletes a message: limits (nothing else), work-queue (its acknowledgement) \
            or interest (the acknowledgements of all consumers).
            """,
            valueName: "policy"
        )
    )
    var retention: String?
    @Option(help: "Delete messages older than this, such as 24h, or none.") var maxAge: String?
    @Option(help: "Delete the oldest messages beyond this total size, such as 10GiB, or none.")
    var maxBytes: String?
    @Option(
        name: [.long, .customLong("max-msgs")],
        help: ArgumentHelp("Keep only the newest n messages, or none.", valueName: "n")
    )
    var maxMessages: String?
    @Option(
        name: [.long, .customLong("max-msgs-per-subject")],
        help: ArgumentHelp("Keep only the newest n messages per subject, or none.", valueName: "n")
    )
    var maxPerSubject: String?
    @Flag(inversion: .prefixedNo, help: "Allow the Nats-Rollup header to delete earlier messages.")
    var rollup: Bool?
    @Flag(
        name: .customLong("message-ttl"),
        inversion: .prefixedNo,
        help: "Allow the Nats-TTL header to set a message's time to live."
    )
    var messageTTL: Bool?
    @Option(
        name: .customLong("default-ttl"),
        help: "Time to live of messages without a Nats-TTL header, such as 1h, or none."
    )
    var defaultTTL: String?
    @Option(help: "Keep all messages from this sequence on, regardless of the limits, or none.")
    var keepFrom: String?
    @Option(
        name: [.long, .customLong("dupe-window")],
        help: ArgumentHelp("Detect duplicates for this long, such as 2m.", valueName: "duration")
    )
    var dedupWindow: String?
    @Option(help: "Delete the topic after this long without a publish or a subscriber, or none.")
    var deleteAfterIdle: String?
    @Option(help: "Compression of closed segment files: none or zstd.") var compression: String?
    @Flag(
        inversion: .prefixedNo,
        help: "Move expired messages to the archive, where they stay readable."
    )
    var archive: Bool?
    @Option(help: "Place replicas only on nodes with this tag, or none. Can be repeated.")
    var tag: [String] = []
    @Option(help: "Spread replicas over the values of this tag, such as zone, or none.")
    var spread: String?
    @Option(help: "Reject publishes beyond this total size, such as 10GiB, or none.")
    var quotaBytes: String?
    @Option(help: "Reject publishes beyond this number of messages, or none.")
    var quotaMessages: String?

    /// The subjects from `--subjects` and `--subject`, or `nil` if neither was passed.
    private var requestedSubjects: [String]? {
        // An empty element is kept, so that the server rejects it instead of capturing nothing.
        let listed = subjects.flatMap { $0.components(separatedBy: ",") }
        let all = listed.map { $0.trimmingCharacters(in: .whitespaces) } + subject
        if all.isEmpty { return nil }
        return all == ["none"] ? [] : all
    }

    /// A sentence, with a leading space, that lists what the topic captures after the change.
    ///
    /// The change has already succeeded, so a failed lookup only leaves the sentence out.
    func captureNote(for topic: ProtocolToken, _ line: LineClient) async -> String {
        let current = try? await TopicReport(json: line.get("/api/topics/\(topic.inPath)"))
        guard let captured = requestedSubjects ?? current?.subjects else {
            return ""
        }
        guard !captured.isEmpty else { return " It captures no subjects." }
        return " It captures: " + Terminal.safe(captured.joined(separator: ", "))
    }

    /// The settings in the form that the HTTP API accepts.
    var body: [String: Any] {
        var body: [String: Any] = [:]
        if let description { body["description"] = description }
        if let requestedSubjects { body["subjects"] = requestedSubjects }
        var retention: [String: Any] = [:]
        if let policy = self.retention {
            // The `nats` CLI has other names for a work queue.
            retention["policy"] =
                ["work", "workq", "workqueue"].contains(policy) ? "work-queue" : policy
        }
        for (key, value) in [
            ("max_age", maxAge), ("max_bytes", maxBytes), ("max_messages", maxMessages),
            ("max_per_subject", maxPerSubject),
        ] {
            if let value { retention[key] = Self.value(value) }
        }
        if !retention.isEmpty { body["retention"] = retention }
        if let rollup { body["rollup"] = rollup }
        if let messageTTL { body["message_ttl"] = messageTTL }
        if let defaultTTL { body["default_ttl"] = Self.value(defaultTTL) }
        if let keepFrom { body["keep_from"] = Self.value(keepFrom) }
        if let dedupWindow { body["dedup"] = ["window": dedupWindow] }
        if let compression { body["compression"] = compression }
        if let archive { body["archive"] = archive }
        if let deleteAfterIdle { body["delete_after_idle"] = Self.value(deleteAfterIdle) }
        var placement: [String: Any] = [:]
        if !tag.isEmpty { placement["tags"] = tag == ["none"] ? [] : tag }
        if let spread { placement["spread"] = spread == "none" ? NSNull() : spread as Any }
        if !placement.isEmpty { body["placement"] = placement }
        var quota: [String: Any] = [:]
        if let quotaBytes { quota["bytes"] = Self.value(quotaBytes) }
        if let quotaMessages { quota["messages"] = Self.value(quotaMessages) }
        if !quota.isEmpty { body["quota"] = quota }
        return body
    }

    private static func value(_ text: String) -> Any {
        // The `nats` CLI writes "unlimited" as -1.
        if text == "none" || text == "-1" { return NSNull() }
        return Int(text) ?? text
    }
}
