import ArgumentParser
import Foundation
import WiberAdminClient
import WiberTerminal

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
    @Option(
        help: ArgumentHelp(
            "Keep messages older than this, such as 24h, only in the archive, or none.",
            valueName: "duration"
        )
    )
    var localMaxAge: String?
    @Option(
        help: ArgumentHelp(
            """
            Keep the oldest messages only in the archive once the topic's files on a node exceed \
            this size, such as 10GiB, or none.
            """,
            valueName: "size"
        )
    )
    var localMaxBytes: String?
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
    /// A removed option, which exists only for its error.
    @Flag(inversion: .prefixedNo, help: .private) var archive: Bool?
    @Option(help: "Place replicas only on nodes with this tag, or none. Can be repeated.")
    var tag: [String] = []
    @Option(help: "Spread replicas over the values of this tag, such as zone, or none.")
    var spread: String?
    @Option(help: "Reject publishes beyond this total size, such as 10GiB, or none.")
    var quotaBytes: String?
    @Option(help: "Reject publishes beyond this number of messages, or none.")
    var quotaMessages: String?

    func validate() throws {
        guard archive != nil else { return }
        throw ValidationError(
            "Tiering has replaced --archive. Pass --local-max-age and --local-max-bytes in place of"
                + " --max-age and --max-bytes, which now delete messages from the archive too."
        )
    }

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

    /// The value of each option, by the path of its row in `TopicSetting.all`.
    var settings: [String: Any?] {
        [
            "description": description,
            "subjects": requestedSubjects,
            // The `nats` CLI has other names for a work queue.
            "retention.policy": retention.map {
                ["work", "workq", "workqueue"].contains($0) ? "work-queue" : $0
            },
            "retention.max_age": Self.limit(maxAge),
            "retention.max_bytes": Self.limit(maxBytes),
            "retention.max_messages": Self.limit(maxMessages),
            "retention.max_per_subject": Self.limit(maxPerSubject),
            "retention.local_max_age": Self.limit(localMaxAge),
            "retention.local_max_bytes": Self.limit(localMaxBytes),
            "dedup.window": dedupWindow,
            "delete_after_idle": Self.limit(deleteAfterIdle),
            "rollup": rollup,
            "message_ttl": messageTTL,
            "default_ttl": Self.limit(defaultTTL),
            "keep_from": Self.limit(keepFrom),
            "placement.tags": tag.isEmpty ? nil : tag == ["none"] ? [] : tag,
            "placement.spread": spread.map { $0 == "none" ? NSNull() : $0 as Any },
            "quota.bytes": Self.limit(quotaBytes),
            "quota.messages": Self.limit(quotaMessages),
            "compression": compression,
        ]
    }

    /// The settings that were passed, and `others`, in the form that the HTTP API accepts.
    ///
    /// `defaults` has values for the settings that were not passed.
    func body(adding others: [String: Any?] = [:], defaults: [String: Any] = [:]) -> [String: Any] {
        var body: [String: Any] = [:]
        let passed = settings.merging(others) { $1 }.compactMapValues { $0 }
        for (path, value) in defaults.merging(passed, uniquingKeysWith: { $1 }) {
            let keys = path.components(separatedBy: ".")
            let block = body[keys[0]] as? [String: Any] ?? [:]
            body[keys[0]] = keys.count == 1 ? value : block.merging([keys[1]: value]) { $1 }
        }
        return body
    }

    private static func limit(_ text: String?) -> Any? {
        guard let text else { return nil }
        // The `nats` CLI writes "unlimited" as -1.
        if text == "none" || text == "-1" { return NSNull() }
        return Int(text) ?? text
    }
}
