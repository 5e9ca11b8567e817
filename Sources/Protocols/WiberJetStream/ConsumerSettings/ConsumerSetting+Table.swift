import WiberBase
import WiberConsumer

extension ConsumerFields {
    /// The fields of `config`, which are those of the settings and a few others.
    static let table = FieldTable(
        ConsumerFields(),
        identity + ConsumerSetting.rows.flatMap(\.fields) + others
    )

    private static let identity: [Field<ConsumerFields>] = [
        Field("durable_name", \.durableName, .text, update: fixed("durable name")),
        Field("name", \.plain.name, .text, update: fixed("name")),
    ]

    private static let others: [Field<ConsumerFields>] = [
        Field("pause_until", \.plain.pauseUntil, .optional(.time)),
        Field("direct", \.isDirect, .flag), Field("sourcing", \.isSourcing, .flag),
    ]

    private static func fixed(_ words: String) -> Field<ConsumerFields>.Update<ByteString> {
        .fixed(.consumerRefused("\(words) can not be updated"))
    }
}

extension ConsumerSetting {
    /// All settings, in the order of their groups.
    package static let all = Group.allCases.flatMap { group in rows.filter { $0.group == group } }
    /// All settings, by their names.
    package static let named = Dictionary(uniqueKeysWithValues: rows.map { ($0.name, $0) })
    /// The fields of JetStream's `config` that hold settings.
    package static let fieldNames = rows.flatMap(\.fieldNames)

    /// The settings in the order of JSON, with the fixed ones in the order of nats-server's checks.
    fileprivate static let rows = Array(
        [start, mode, retries, limits, upkeep, workers, order, turns].joined()
    )

    private static let start: [Self] = [
        Self("deliver_policy", "Start at", "Where to start.", .fixed("deliver policy"))
            .choice(
                \.plain.deliverPolicy,
                .always,
                [
                    (.all, Choice("all", "The oldest message", alias: "undefined")),
                    (.last, Choice("last", "The newest message")),
                    (.new, Choice("new", "New messages only")),
                    (.byStartSequence, Choice("by_start_sequence", "A sequence")),
                    (.byStartTime, Choice("by_start_time", "A time")),
                    (
                        .lastPerSubject,
                        Choice(
                            "last_per_subject",
                            "The newest of each subject",
                            alias: "last-per-subject"
                        )
                    ),
                ],
                synonyms: [("undefined", .all)]
            )
            .group(.general).option("deliver"),
        Self(
            "mem_storage",
            "Memory storage",
            "Report memory storage to NATS clients. It has no other effect.",
            .fixed("storage type")
        )
        .field(.flag, \.plain.usesMemoryStorage, .flag),
        Self("opt_start_seq", "Start sequence", "Start at this sequence.", .fixed("start sequence"))
            .field(.count, \.plain.startSequence, .unsigned).group(.general).option("from")
            .needs("deliver_policy", ["by_start_sequence"]),
        Self(
            "opt_start_time",
            "Start time",
            "Start at this age (30s, 1h, 7d) or time (2026-11-23T08:00:00Z).",
            .fixed("start time")
        )
        .field(.time, \.plain.startTime, .optional(.time)).group(.general).option("since")
        .needs("deliver_policy", ["by_start_time"]),
    ]

    private static let mode: [Self] = [
        Self(
            "ack_policy",
            "Ack policy",
            "Require an acknowledgement for each message, one for all earlier messages, or"
                + " none.",
            .fixed("ack policy")
        )
        .choice(
            \.plain.ackPolicy,
            .always,
            [
                (.explicit, Choice("explicit", "Each message")),
                (.all, Choice("all", "One for all earlier messages")),
                (.none, Choice("none", "None")),
                (.flowControl, Choice("flow_control", "By a mirror or a source")),
            ]
        )
        .group(.acknowledgements).option("ack"),
        Self(
            "replay_policy",
            "Pace",
            "Deliver at once, or with the original intervals.",
            .fixed("replay policy")
        )
        .choice(
            \.plain.replayPolicy,
            .always,
            [
                (.instant, Choice("instant", "As fast as possible")),
                (.original, Choice("original", "With the original intervals")),
            ]
        )
        .option("replay"),
        Self(
            "idle_heartbeat",
            "Heartbeat",
            "Send a heartbeat after this long without a message.",
            .fixed("heart beats")
        )
        .field(.duration, \.heartbeat, .signed).option("heartbeat").needs("deliver_subject"),
        Self(
            "flow_control",
            "Flow control",
            "Wait for the subscriber to keep up. It needs a heartbeat.",
            .fixed("flow control")
        )
        .field(.flag, \.plain.push.hasFlowControl, .flag).needs("deliver_subject"),
        Self(
            "deliver_subject",
            "Push subject",
            "Push the messages to this subject, instead of waiting for pulls.",
            .live(
                "The unacknowledged messages are sent again to the new subject. The old one must"
                    + " have no subscriber. The choice of pull or push cannot be changed."
            )
        )
        .stored(.subject, in: [pushSubject]).group(.push).option("target"),
        Self(
            "max_waiting",
            "Maximum waiting pulls",
            "Let at most this many pulls wait.",
            .fixed("max waiting")
        )
        .field(.count, \.waitingMax, .signed).standard("512").excludes("deliver_subject"),
    ]

    private static let retries: [Self] = [
        Self("description", "Description", "A description of the consumer.", noEffect)
            .field(.text, \.plain.description, .text).group(.general),
        Self(
            "ack_wait",
            "Ack wait",
            "Deliver a message again after this long without an acknowledgement.",
            movesDeadlines
        )
        .field(.duration, \.ackWait, .signed).standard("30s").option("wait")
        .group(.acknowledgements)
        .needs("ack_policy", ["explicit", "all"]).excludes("backoff"),
        Self(
            "max_deliver",
            "Maximum deliveries",
            "Deliver a message at most this many times.",
            .live(
                "Earlier deliveries count, and a running one may still finish. A higher limit"
                    + " does not bring back the messages that were given up."
            )
        )
        .field(.limit, \.deliveriesMax, .signed).standard(removal).protective
        .group(.acknowledgements)
        .needs("ack_policy", ["explicit", "all"]),
        Self(
            "backoff",
            "Backoff",
            "The ack wait for each delivery, such as 1s,30s,5m. The last value repeats.",
            movesDeadlines
        )
        .field(.durations, \.backoff, .list(.signed)).group(.acknowledgements)
        .needs("ack_policy", ["explicit", "all"]),
        Self(
            "filter",
            "Filters",
            "Deliver only messages with these subjects or patterns.",
            .live(
                "The new filters apply from the consumer's position on, and unacknowledged"
                    + " messages stay. A topic with interest retention deletes the messages that only"
                    + " the old filters needed."
            )
        )
        .stored(
            .subjects,
            in: [
                Field("filter_subject", \.plain.filterSubject, .text),
                Field("filter_subjects", \.plain.filterSubjects, .list(.text)),
            ]
        )
        .group(.general).protective,
    ]

    private static let limits: [Self] = [
        Self(
            "rate_limit_bps",
            "Maximum bits per second",
            "Push at most this many bits per second.",
            restartsRate
        )
        .field(.count, \.plain.push.rateMax, .unsigned).option("bps")
        .group(.push).needs("deliver_subject"),
        Self(
            "sample_freq",
            "Sampled acknowledgements",
            "Report this share of the acknowledgements, such as 10%.",
            .live("It applies from the next acknowledgement on.")
        )
        .field(.percent, \.plain.sampleFrequency, .text).option("sample"),
        Self(
            "max_ack_pending",
            "Maximum ack pending",
            "Stop delivering while this many messages are unacknowledged.",
            keepsRunning
        )
        .field(.limit, \.ackPendingMax, .signed).standard("1000").option("max-pending")
        .group(.acknowledgements).needs("ack_policy", ["explicit", "all", "flow_control"]),
        Self(
            "headers_only",
            "Deliver only headers",
            "Deliver the headers without the payload.",
            .live("It applies from the next delivery on, also to redeliveries.")
        )
        .field(.flag, \.plain.sendsHeadersOnly, .flag),
        Self(
            "max_batch",
            "Maximum messages per pull",
            "Refuse pulls for more messages.",
            laterPulls
        )
        .field(.count, \.batchMax, .signed).option("max-pull-batch").excludes("deliver_subject"),
        Self("max_expires", "Maximum wait per pull", "Refuse pulls that wait longer.", laterPulls)
            .field(.duration, \.expiryMax, .signed).option("max-pull-expire")
            .excludes("deliver_subject"),
        Self(
            "max_bytes",
            "Maximum bytes per pull",
            "Refuse pulls for more than this size.",
            laterPulls
        )
        .field(.size, \.bytesMax, .signed).option("max-pull-bytes").excludes("deliver_subject"),
    ]

    private static let upkeep: [Self] = [
        Self(
            "deliver_group",
            "Queue group",
            "Push to this queue group.",
            .live(
                "Delivery waits for a subscriber in the new group. Running deliveries keep their"
                    + " ack wait."
            )
        )
        .field(.name, \.plain.push.group, .text).group(.push).needs("deliver_subject"),
        Self(
            "inactive_threshold",
            "Delete when inactive for",
            "Delete the consumer after this long without a client.",
            .live("The time counts from the change.")
        )
        .field(.duration, \.inactiveThreshold, .signed).protective,
        Self("num_replicas", "Replicas", "The number of replicas to report to clients.", noEffect)
            .field(.count, \.replicas, .signed, .always).option("replicas"),
        Self("metadata", "Labels", "Your own keys and values.", noEffect)
            .field(.labels, \.plain.metadata, metadata),
    ]

    private static let workers: [Self] = [
        Self(
            "priority_groups",
            "Priority groups",
            "The groups that workers name in their requests.",
            regroups
        )
        .field(.names, \.plain.priority.groups, .list(.text)).option("priority-group")
        .needs("priority_policy", ["overflow", "pinned_client", "prioritized"]),
        Self(
            "priority_policy",
            "Priority policy",
            "How to choose among waiting workers. For urgent messages, use message"
                + " priorities.",
            regroups
        )
        .choice(
            \.plain.priority.policy,
            .omittedWhenEmpty,
            [
                (.none, Choice("none", "None")),
                (.overflow, Choice("overflow", "Overflow")),
                (.pinnedClient, Choice("pinned_client", "Pinned", alias: "pinned")),
                (.prioritized, Choice("prioritized", "Prioritized")),
            ]
        )
        .option("priority").excludes("deliver_subject"),
        Self(
            "priority_timeout",
            "Pin timeout",
            "Unpin a worker after this long without a request.",
            .live("The pinned worker loses its pin.")
        )
        .field(.duration, \.priorityTimeout, .signed).standard("2m").option("pin-timeout")
        .needs("priority_policy", ["pinned_client"]),
    ]

    private static let order: [Self] = [
        Self(
            "retry",
            "Retry delays",
            "Wait after a failed attempt, such as 5s..1h. The delay doubles from the first value"
                + " up to the second.",
            .live("It applies to later failures. Waiting retries keep their times.")
        )
        .key(.delays, RetryDelays.metadataKey).group(.acknowledgements)
        .needs("ack_policy", ["explicit"]).excludes("backoff"),
        Self(
            "dead_letters",
            "Dead-letter topic",
            "Copy terminated and exhausted messages to this topic.",
            .live(
                "Dead letters that are not copied yet go to the new topic. Without a topic, they"
                    + " are given up."
            )
        )
        .key(.topic, ConsumerConfiguration.deadLetterKey).group(.acknowledgements)
        .needs("ack_policy", ["explicit"]).protective,
        Self(
            "order",
            "Order",
            "Deliver by sequence, or with the value event-time by event time.",
            fixedOrder
        )
        .key(
            .choice([Choice("sequence", "By sequence"), Choice("event-time", "By event time")]),
            OrderMetadata.orderKey
        )
        .group(.scheduling),
        Self(
            "window",
            "Reorder window",
            "How far event times may be out of order, from 1ms to 1h.",
            fixedOrder
        )
        .key(.duration, OrderMetadata.windowKey).standard("250ms").group(.scheduling)
        .needs("order", ["event-time"]),
        Self(
            "key",
            "Key",
            "Serve the keys in turn. The key is subject, subject:N for the Nth token, or"
                + " header:Name.",
            .fixed("wiber.key")
        )
        .key(.keySource, KeySource.metadataKey).group(.scheduling).needs("order", ["sequence"]),
    ]

    private static let turns: [Self] = [
        Self(
            "key_in_flight",
            "In flight for each key",
            "Let each key have this many unacknowledged messages, or unlimited. Only 1 keeps"
                + " the order of a key.",
            keepsRunning
        )
        .key(.inFlight, Scheduling.keyInFlightKey).standard("1").group(.scheduling).needs("key"),
        Self(
            "key_rate",
            "Rate for each key",
            "Deliver at most this many messages of each key, such as 10/s or 100/m.",
            restartsRate
        )
        .key(.rate, Scheduling.keyRateKey).group(.scheduling).needs("key"),
        Self(
            "rate",
            "Rate",
            "Deliver at most this many messages in total, such as 500/s.",
            restartsRate
        )
        .key(.rate, Scheduling.rateKey).group(.scheduling),
        Self(
            "message_priorities",
            "Message priorities",
            "Deliver messages in the order of their \(Header.priority) header: high, normal, low.",
            .live("The messages that are not delivered yet are sorted again.")
        )
        .key(.flag, Scheduling.prioritiesKey).group(.scheduling).needs("order", ["sequence"]),
    ]

    // MARK: Shared effects

    private static let fixedOrder = Change.fixed("wiber.order and wiber.order.window")
    private static let noEffect = Change.live("Deliveries are not affected.")
    private static let movesDeadlines = Change.live(
        "It also applies to running deliveries, and counts from their start or their last"
            + " progress report. The delay of a nak stays."
    )
    private static let restartsRate = Change.live(
        "It applies at once, and allows one full burst at the new rate."
    )
    private static let keepsRunning = Change.live(
        "Running deliveries continue, and count against the new limit at once."
    )
    private static let laterPulls = Change.live(
        "It applies to new pulls. Waiting pulls are still served."
    )
    private static let regroups = Change.live(
        "The pinned worker loses its pin. If a waiting pull may now lack a valid group,"
            + " all waiting pulls end, and their workers ask again."
    )

    // MARK: Fields with destinations

    private static let pushSubject = Field<ConsumerFields>(
        "deliver_subject",
        \.plain.push.subject,
        .deliverSubject,
        update: .restricted(.consumerRefused("can not update push consumer to pull based")) {
            !$1.isEmpty
        }
    )

    private static let metadata = FieldKind<[ByteString: ByteString]>.textMap.sending { metadata in
        metadata[ConsumerConfiguration.deadLetterKey].map { [.deadLetters(topic: $0)] } ?? []
    }
}
