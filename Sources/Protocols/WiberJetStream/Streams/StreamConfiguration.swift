package import WiberBase
import WiberSettings
import WiberSubject

/// A stream's settings in the terms of the JetStream API.
///
/// This is a view of a `TopicConfiguration`, which is what the cluster stores. A limit of 0 means
/// that there is none, and durations are in nanoseconds.
public struct StreamConfiguration: Equatable, Sendable {
    /// The limits of `max_consumers`, `max_msgs` and the other `max_` fields.
    struct Limits: Equatable, Sendable {
        var consumers: UInt64 = 0
        var messages: UInt64 = 0
        var bytes: UInt64 = 0
        var age: Int64 = 0
        var messagesPerSubject: UInt64 = 0
        var messageSize: UInt64 = 0
    }

    struct Placement: Equatable, Sendable {
        var cluster = ""
        var tags: [String] = []
        var preferred = ""
    }

    struct ConsumerLimits: Equatable, Sendable {
        var inactiveThreshold: UInt64 = 0
        var ackPendingMax: UInt64 = 0
    }

    /// Holds the flags that JetStream and a topic share, and no other setting.
    var plain = TopicConfiguration(name: "", replicas: 0)
    var name: ByteString = ""
    var description: ByteString = ""
    package internal(set) var subjects: [ByteString] = []
    var retentionPolicy = TopicConfiguration.RetentionPolicy.limits
    var limits = Limits()
    var discardsNew = false
    var isMemory = false
    var replicas: Int64 = 0
    var duplicateWindow: Int64 = 0
    var placement = Placement()
    var isCompressed = false
    var firstSequence: UInt64 = 0
    var isSealed = false
    var consumerLimits = ConsumerLimits()
    var deleteMarkerTimeToLive: Int64 = 0
    package internal(set) var copying = TopicConfiguration.Copying()
    var isAsynchronous = false
    var metadata: [ByteString: ByteString] = [:]
    /// Whether the request is refused if the server would choose another value for a setting.
    var isPedantic = false
    /// The ``EditCondition`` of an update; empty for none.
    var condition: ByteString = ""

    /// The cluster that `placement` names; empty for none.
    ///
    /// It is checked but not stored, because a stream can only be in the cluster that creates it.
    public var placementCluster: String { placement.cluster }

    /// The fields of a stream's configuration, in nats-server's order.
    ///
    /// A flag of ``TopicSetting/all`` needs a row here only for nats-server's order or its errors.
    public static let table = {
        let listed = identity + limitRows + featureRows
        let others = flags.keys.sorted().filter { name in !listed.contains { name == $0.name } }
        return FieldTable(Self(), listed + others.map { Field($0.text, \.[flag: $0], .flag) })
    }()

    /// The settings that are Boolean fields, by the names of those.
    static let flags: [ByteString: TopicSetting] = TopicSetting.all.reduce(into: [:]) {
        flags,
        setting in
        if case .flag(let name) = setting.streamForm { flags[ByteString(name)] = setting }
    }

    private subscript(flag name: ByteString) -> Bool {
        get { Self.flags[name].map { plain[$0] } == .flag(true) }
        set { if let setting = Self.flags[name] { plain[setting] = .flag(newValue) } }
    }

    private static let identity: [Field<Self>] = [
        Field("name", \.name, .text, .always, update: .fixed(.streamMismatch)),
        Field("description", \.description, .text),
        Field("subjects", \.subjects, .list(.text)),
        Field(
            "retention",
            \.retentionPolicy,
            .choice(["limits": .limits, "interest": .interest, "workqueue": .workQueue]),
            .always,
            update: .restricted(forbidden("change retention policy to/from workqueue")) {
                ($0 == .workQueue) == ($1 == .workQueue)
            }
        ),
    ]

    private static let limitRows: [Field<Self>] = [
        Field("max_consumers", \.limits.consumers, .limit, .always),
        Field("max_msgs", \.limits.messages, .limit, .always),
        Field("max_bytes", \.limits.bytes, .limit, .always),
        Field("max_age", \.limits.age, .signed, .always),
        Field("max_msgs_per_subject", \.limits.messagesPerSubject, .limit, .always),
        Field("max_msg_size", \.limits.messageSize, .limit, .always),
        Field("discard", \.discardsNew, .choice(["old": false, "new": true]), .always),
        Field(
            "storage",
            \.isMemory,
            .choice(["file": false, "memory": true]),
            .always,
            update: .fixed(forbidden("change storage type"))
        ),
        Field("num_replicas", \.replicas, .signed, .always),
        Field("no_ack", \.[flag: "no_ack"], .flag),
        Field("duplicate_window", \.duplicateWindow, .signed),
        Field("placement", \.placement, .object(placementTable)),
    ]

    private static let featureRows: [Field<Self>] = [
        Field(
            "mirror",
            \.copying.mirror,
            .optional(CopyingFields.origin(isMirror: true)),
            // The copier checks that another origin continues the sequences of a remote one.
            update: .restricted(.mirrorChanged) { old, new in new == nil || old?.isRemote == true }
        ),
        Field("sources", \.copying.sources, .list(CopyingFields.origin(isMirror: false))),
        Field("compression", \.isCompressed, .choice(["none": false, "s2": true]), .always),
        Field(
            "first_seq",
            \.firstSequence,
            .unsigned,
            update: .fixed(forbidden("change first sequence"))
        ),
        Field(
            "subject_transform",
            \.copying.transform,
            .optional(.object(CopyingFields.transform))
        ),
        Field(
            "republish",
            \.copying.republish,
            .optional(
                .object(CopyingFields.republish).sending { [.subjects($0.transform.results)] }
            )
        ),
        Field("allow_direct", \.[flag: "allow_direct"], .flag, .always),
        Field("mirror_direct", \.copying.isMirrorDirect, .flag, .always),
        Field("discard_new_per_subject", \.[flag: "discard_new_per_subject"], .flag),
        latch("sealed", \.isSealed, forbidden("unseal a sealed stream")),
        latch("deny_delete", \.[flag: "deny_delete"], forbidden("cancel deny message deletes")),
        latch("deny_purge", \.[flag: "deny_purge"], forbidden("cancel deny purge")),
        Field("allow_rollup_hdrs", \.[flag: "allow_rollup_hdrs"], .flag, .always),
        Field("consumer_limits", \.consumerLimits, .object(consumerLimitsTable), .always),
        latch(
            "allow_msg_ttl",
            \.[flag: "allow_msg_ttl"],
            .invalidStream("message TTL status can not be disabled")
        ),
        Field("subject_delete_marker_ttl", \.deleteMarkerTimeToLive, .signed),
        Field(
            "allow_msg_counter",
            \.[flag: "allow_msg_counter"],
            .flag,
            update: .fixed(forbidden("change message counter setting"))
        ),
        Field("allow_atomic", \.[flag: "allow_atomic"], .flag),
        Field(
            "allow_msg_schedules",
            \.[flag: "allow_msg_schedules"],
            .flag,
            update: .restricted(.invalidStream("message schedules can not be disabled")) { $1 }
        ),
        Field(
            "persist_mode",
            \.isAsynchronous,
            .choice(["default": false, "": false, "async": true]),
            update: .fixed(forbidden("change persist mode"))
        ),
        Field("allow_batched", \.[flag: "allow_batched"], .flag),
        Field("metadata", \.metadata, .textMap.sending { QueueMetadata.destinations(in: $0) }),
        Field("pedantic", \.isPedantic, .flag),
        Field(EditCondition.field, \.condition, .text),
    ]

    private static let placementTable = FieldTable(
        Placement(),
        [
            Field("cluster", \.cluster, .text),
            Field("tags", \.tags, .list(.text)),
            Field("preferred", \.preferred, .text),
        ]
    )

    private static let consumerLimitsTable = FieldTable(
        ConsumerLimits(),
        [
            Field("inactive_threshold", \.inactiveThreshold, .duration),
            Field("max_ack_pending", \.ackPendingMax, .limit),
        ]
    )

    /// Returns the row of a flag that an update may set but not clear.
    private static func latch(
        _ name: String,
        _ path: any WritableKeyPath<Self, Bool> & Sendable,
        _ error: APIError
    ) -> Field<Self> {
        Field(name, path, .flag, .always, update: .restricted(error) { _, new in new })
    }

    private static func forbidden(_ change: String) -> APIError {
        .invalidStream("stream configuration update can not \(change)")
    }
}
