public import WiberBase

extension TopicSetting {
    /// Every setting of a topic but its name, its replicas and its origins.
    public static let all: [TopicSetting] = [
        general.map { $0.group(.general) }, retention.map { $0.group(.retention) },
        tiering.map { $0.group(.tiering) }, limits.map { $0.group(.limits) },
        storage.map { $0.group(.storage) }, features.map { $0.group(.features) },
        compatibility.map { $0.group(.compatibility) },
    ].flatMap { $0 }

    /// The settings by their paths.
    public static let named = Dictionary(uniqueKeysWithValues: all.map { ($0.path, $0) })

    /// Whether a metadata key of a stream stands for a setting.
    public static func isOwnKey(_ key: ByteString) -> Bool { key.starts(with: "wiber.") }

    /// Whether a metadata key is the user's, and neither a setting nor a note of the SQS API.
    private static func isUsersKey(_ key: ByteString) -> Bool {
        !isOwnKey(key) && !key.starts(with: "sqs.state.")
    }

    private static let anyDuration = Kind.duration(minimum: 1)
    private static let seconds = Kind.duration(minimum: 1_000_000_000)

    private static let general: [Self] = [
        Self("description", "Description", "A description of the topic.")
            .text(.text, \.description).stream(.converted).alwaysReported,
        Self("subjects", "Subjects", "The subjects to capture, which may have wildcards.")
            .stored(.subjects) {
                .list($0.subjects)
            } write: {
                $0.subjects = $1.list
            }
            .stream(.converted).alwaysReported,
    ]

    private static let retention: [Self] = [
        Self(
            "retention.policy",
            "Retention policy",
            "Whether acknowledgements delete messages, in addition to the limits."
        )
        .choice(
            \.stream.retentionPolicy,
            (.limits, "limits", "Only at a limit"),
            (.workQueue, "work-queue", "Once acknowledged (work queue)"),
            (.interest, "interest", "Once no consumer needs it (interest)")
        )
        .options("retention").update(.except("work-queue")).stream(.converted).alwaysReported,
        Self("retention.max_age", "Maximum age", "Delete the messages that are older than this.")
            .limit(anyDuration, \.retention.maxAge).options("max-age").stream(.converted)
            .alwaysReported,
        Self(
            "retention.max_bytes",
            "Maximum size",
            "Delete the oldest messages beyond this total size."
        )
        .limit(.size, \.retention.maxBytes).options("max-bytes").stream(.converted).alwaysReported,
        Self(
            "retention.max_messages",
            "Maximum messages",
            "Keep only this many of the newest messages."
        )
        .limit(.count, \.retention.maxMessages).options("max-messages", "max-msgs").stream(
            .converted
        ).alwaysReported,
        Self(
            "retention.max_per_subject",
            "Maximum per subject",
            "Keep only this many messages of each subject."
        )
        .limit(.count, \.retention.maxPerSubject).options("max-per-subject", "max-msgs-per-subject")
        .stream(.converted).alwaysReported,
    ]

    private static let tiering: [Self] = [
        Self(
            "retention.local_max_age",
            "Local maximum age",
            "Keep the messages that are older than this only in the archive."
        )
        .limit(anyDuration, \.localRetention.maxAge).options("local-max-age").stream(
            .metadata("local_max_age")
        ),
        Self(
            "retention.local_max_bytes",
            "Local maximum size",
            "Keep the oldest messages only in the archive once a node has more than this."
        )
        .limit(.size, \.localRetention.maxBytes).options("local-max-bytes").stream(
            .metadata("local_max_bytes")
        ),
    ]

    private static let limits: [Self] = [
        Self(
            "default_ttl",
            "Default TTL",
            "The time to live of messages without a \(Header.timeToLive) header."
        )
        .limit(seconds, \.timeToLiveDefault),
        Self(
            "keep_from",
            "Keep from sequence",
            "Keep all messages from this sequence on, regardless of the limits."
        )
        .limit(.count, \.keepFrom).floor,
        Self("quota.bytes", "Size quota", "Refuse publishes beyond this total size.")
            .limit(.size, \.quota.bytes).stream(.converted),
        Self("quota.messages", "Message quota", "Refuse publishes beyond this number of messages.")
            .limit(.count, \.quota.messages).stream(.converted),
        Self(
            "delete_after_idle",
            "Delete after idle",
            "Delete the topic after this long without a publish or a subscriber."
        )
        .limit(anyDuration, \.deleteAfterIdle),
        Self(
            "max_message_size",
            "Maximum message size",
            "Refuse a message that is larger than this, with its headers."
        )
        .number(.size, \.stream.messageSizeMax).options("max-message-size", "max-msg-size").stream(
            .converted
        ),
        Self("consumer_limits.count", "Maximum consumers", "Refuse consumers beyond this number.")
            .number(.count, \.stream.consumersMax).options("max-consumers").stream(.converted),
        Self(
            "consumer_limits.max_ack_pending",
            "Maximum unacknowledged",
            "The default and the limit for each consumer's unacknowledged messages."
        )
        .number(.count, \.stream.consumerAckPendingMax).options("limit-consumer-max-pending")
        .stream(.converted),
        Self(
            "consumer_limits.inactive_threshold",
            "Delete idle consumers after",
            "The default and the limit for each consumer's time without use."
        )
        .number(anyDuration, \.stream.consumerInactiveThreshold).options("limit-consumer-inactive")
        .stream(.converted),
    ]

    private static let storage: [Self] = [
        Self(
            "placement.tags",
            "Required tags",
            "Place replicas only on nodes with all of these tags."
        )
        .stored(.tags) {
            .list($0.placement.tags.map { ByteString($0) })
        } write: {
            $0.placement.tags = $1.list.map(\.text)
        }
        .options("tag").stream(.converted),
        Self(
            "placement.spread",
            "Spread by",
            "Spread the replicas over the values of this tag, such as zone."
        )
        .stored(.tagKey) {
            $0.placement.spread.map { .text(ByteString($0)) } ?? .unset
        } write: {
            $0.placement.spread = $1.text?.text
        }
        .options("spread").stream(.metadata("spread")),
        Self("compression", "Compression", "The compression of closed segment files.")
            .choice(\.compression, (.none, "none", "Off"), (.zstd, "zstd", "zstd")).stream(
                .converted
            ).alwaysReported,
        Self(
            "dedup.by",
            "Detect duplicates",
            "The part of a message by which a duplicate is recognized."
        )
        .choice(
            \.dedupKey,
            (.id, "id", "By message ID"),
            (.content, "content", "By content"),
            (.none, "none", "Off")
        )
        .options("dedup").update(.fixed).stream(.metadata("dedup")).alwaysReported,
        Self("dedup.window", "Deduplication window", "Detect duplicates for this long.")
            .number(.duration(minimum: 0), \.dedupWindow).options("dedup-window", "dupe-window")
            .stream(.converted).alwaysReported,
        Self("start_sequence", "Start at sequence", "The sequence of the topic's first message.")
            .number(.count, \.stream.firstSequence).options("first-sequence").update(.fixed).stream(
                .converted
            ),
    ]

    private static let features: [Self] = [
        Self(
            "rollup",
            "Allow rollup",
            "Allow the \(Header.rollup) header to delete earlier messages."
        )
        .flag(\.allowsRollup).stream(.flag("allow_rollup_hdrs")).alwaysReported,
        Self(
            "message_ttl",
            "Allow message TTL",
            "Allow the \(Header.timeToLive) header to set a message's time to live."
        )
        .flag(\.allowsTimeToLive).stream(.flag("allow_msg_ttl")).alwaysReported,
        Self(
            "atomic_batches",
            "Allow atomic batches",
            "Let a publisher store several messages, or none of them."
        )
        .flag(\.stream.allowsAtomicBatches).stream(.flag("allow_atomic")),
        Self(
            "fast_ingest",
            "Allow fast ingest",
            "Let a publisher get one acknowledgement for many messages."
        )
        .flag(\.stream.allowsFastIngest).stream(.flag("allow_batched")),
        Self("counter", "Counters", "Make each subject a counter, and each publish an increment.")
            .flag(\.stream.isCounter).update(.fixed).stream(.flag("allow_msg_counter")),
        Self(
            "schedules",
            "Allow schedules",
            "Let a message be a schedule that publishes others. This also allows rollups."
        )
        .flag(\.stream.allowsSchedules).needs("rollup").update(.onlyOn).stream(
            .flag("allow_msg_schedules")
        ),
        Self(
            "direct_get",
            "Allow direct gets",
            "Let every replica answer requests for single messages."
        )
        .flag(\.stream.allowsDirectGet).stream(.flag("allow_direct")),
        Self("deny_delete", "Deny deletions", "Refuse to delete single messages.")
            .flag(\.stream.deniesDelete).update(.onlyOn).stream(.flag("deny_delete")),
        Self("deny_purge", "Deny purges", "Refuse to purge the topic.")
            .flag(\.stream.deniesPurge).update(.onlyOn).stream(.flag("deny_purge")),
        Self(
            "delete_marker_ttl",
            "Delete marker TTL",
            "Leave a marker for this long when a subject's last message expires."
        )
        .number(seconds, \.stream.deleteMarkerTimeToLive).needs("rollup", "message_ttl").stream(
            .converted
        ),
        Self(
            "transform.source",
            "Transform from",
            "The subjects to change before messages are stored."
        )
        .text(.rule, \.stream.copying.anyTransform.source).stream(.converted),
        Self(
            "transform.destination",
            "Transform to",
            "The subject under which such a message is stored."
        )
        .text(.rule, \.stream.copying.anyTransform.destination).stream(.converted),
        Self("republish.source", "Republish from", "The stored subjects to publish again.")
            .text(.rule, \.stream.copying.anyRepublish.transform.source).stream(.converted),
        Self(
            "republish.destination",
            "Republish to",
            "The subject on which a message is published again."
        )
        .text(.rule, \.stream.copying.anyRepublish.transform.destination).stream(.converted),
        Self(
            "republish.headers_only",
            "Republish only headers",
            "Leave out the payload of a republished message."
        )
        .flag(\.stream.copying.anyRepublish.isHeadersOnly).stream(.converted),
        Self("metadata", "Metadata", "Keys and values for your own use.")
            .stored(.map) {
                .map($0.stream.metadata.filter { isUsersKey($0.key) })
            } write: { topic, value in
                let own = topic.stream.metadata.filter { !isUsersKey($0.key) }
                topic.stream.metadata = own.merging(value.map) { $1 }
            }
            .stream(.converted),
    ]

    private static let compatibility: [Self] = [
        Self(
            "jetstream.discard",
            "Discard policy",
            "Whether max_msgs and max_bytes of JetStream are the retention limits or the quotas."
        )
        .choice(\.stream.discardsNew, (false, "old", "Old messages"), (true, "new", "New messages"))
        .options("discard").stream(.converted),
        Self(
            "jetstream.discard_new_per_subject",
            "Discard new per subject",
            "Refuse a publish to a subject that is at its limit."
        )
        .flag(\.stream.discardsNewPerSubject).options("discard-per-subject").stream(
            .flag("discard_new_per_subject")
        ),
        Self(
            "jetstream.storage",
            "Reported storage",
            "The storage that NATS clients see. Messages are always on disk."
        )
        .choice(\.stream.isMemory, (false, "file", "File"), (true, "memory", "Memory")).options(
            "storage"
        ).update(.fixed).stream(.converted),
        Self(
            "jetstream.persist_mode",
            "Reported persistence",
            "The mode that NATS clients see. Messages are always synced."
        )
        .choice(
            \.stream.isAsynchronous,
            (false, "default", "Default"),
            (true, "async", "Asynchronous")
        ).options("persist-mode").update(.fixed).stream(.converted),
        Self(
            "jetstream.no_ack",
            "Send no acknowledgements",
            "Send NATS clients no reply to a publish."
        )
        .flag(\.stream.sendsNoAcks).options("silent").stream(.flag("no_ack")),
        Self(
            "jetstream.mirror_direct",
            "Answer for the origin",
            "Let a mirror answer direct gets while its origin cannot."
        )
        .flag(\.stream.copying.isMirrorDirect).options("mirror-direct").stream(.converted),
    ]
}

/// Views of the optional rules, in which a rule without any value stands for none.
extension TopicConfiguration.Copying {
    fileprivate var anyTransform: TopicConfiguration.Transform {
        get { transform ?? .init() }
        set { transform = newValue == .init() ? nil : newValue }
    }

    fileprivate var anyRepublish: TopicConfiguration.Republish {
        get { republish ?? .init() }
        set { republish = newValue == .init() ? nil : newValue }
    }
}
