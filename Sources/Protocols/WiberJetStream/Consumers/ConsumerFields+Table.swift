import WiberBase
import WiberConsumer
import WiberJSON

extension ConsumerFields {
    /// The fields of `config`, with the fixed ones in the order in which nats-server checks them.
    static let table = FieldTable(ConsumerFields(), identity + fixed + updatable + sourcing)

    private static let identity: [Field<ConsumerFields>] = [
        Field("durable_name", \.durableName, .text, update: fixed("durable name")),
        Field("name", \.plain.name, .text, update: fixed("name")),
    ]

    private static let fixed: [Field<ConsumerFields>] = [
        Field(
            "deliver_policy",
            \.plain.deliverPolicy,
            deliverPolicy,
            .always,
            update: fixed("deliver policy")
        ),
        Field("mem_storage", \.plain.usesMemoryStorage, .flag, update: fixed("storage type")),
        Field("opt_start_seq", \.plain.startSequence, .unsigned, update: fixed("start sequence")),
        Field("opt_start_time", \.plain.startTime, .optional(.time), update: fixed("start time")),
        Field("ack_policy", \.plain.ackPolicy, ackPolicy, .always, update: fixed("ack policy")),
        Field(
            "replay_policy",
            \.plain.replayPolicy,
            .choice(["instant": .instant, "original": .original]),
            .always,
            update: fixed("replay policy")
        ),
        Field("idle_heartbeat", \.heartbeat, .signed, update: fixed("heart beats")),
        Field("flow_control", \.plain.push.hasFlowControl, .flag, update: fixed("flow control")),
        Field(
            "deliver_subject",
            \.plain.push.subject,
            .deliverSubject,
            update: .restricted(.consumerRefused("can not update push consumer to pull based")) {
                _,
                new in !new.isEmpty
            }
        ),
        Field("max_waiting", \.waitingMax, .signed, update: fixed("max waiting")),
    ]

    private static let updatable: [Field<ConsumerFields>] = [
        Field("description", \.plain.description, .text),
        Field("ack_wait", \.ackWait, .signed),
        Field("max_deliver", \.deliveriesMax, .signed),
        Field("backoff", \.backoff, .list(.signed)),
        Field("filter_subject", \.plain.filterSubject, .text),
        Field("filter_subjects", \.plain.filterSubjects, .list(.text)),
        Field("rate_limit_bps", \.plain.push.rateMax, .unsigned),
        Field("sample_freq", \.plain.sampleFrequency, .text),
        Field("max_ack_pending", \.ackPendingMax, .signed),
        Field("headers_only", \.plain.sendsHeadersOnly, .flag),
        Field("max_batch", \.batchMax, .signed),
        Field("max_expires", \.expiryMax, .signed),
        Field("max_bytes", \.bytesMax, .signed),
        Field("deliver_group", \.plain.push.group, .text),
        Field("inactive_threshold", \.inactiveThreshold, .signed),
        Field("num_replicas", \.replicas, .signed, .always),
        Field(
            "metadata",
            \.plain.metadata,
            .textMap.sending { metadata in
                metadata[ConsumerConfiguration.deadLetterKey].map { [.deadLetters(topic: $0)] }
                    ?? []
            }
        ),
        Field("pause_until", \.plain.pauseUntil, .optional(.time)),
        Field("priority_groups", \.plain.priority.groups, .list(.text)),
        Field("priority_policy", \.plain.priority.policy, priorityPolicy),
        Field("priority_timeout", \.priorityTimeout, .signed),
    ]

    private static let sourcing: [Field<ConsumerFields>] = [
        Field("direct", \.isDirect, .flag), Field("sourcing", \.isSourcing, .flag),
    ]

    private static let deliverPolicy = FieldKind<ConsumerConfiguration.DeliverPolicy>.choice([
        "all": .all, "last": .last, "new": .new, "by_start_sequence": .byStartSequence,
        "by_start_time": .byStartTime, "last_per_subject": .lastPerSubject, "undefined": .all,
    ])

    private static let priorityPolicy = FieldKind<ConsumerConfiguration.PriorityPolicy>.choice([
        "none": .none, "overflow": .overflow, "pinned_client": .pinnedClient,
        "prioritized": .prioritized,
    ])

    private static let ackPolicy = FieldKind<ConsumerConfiguration.AckPolicy>.choice([
        "none": .none, "all": .all, "explicit": .explicit, "flow_control": .flowControl,
    ])

    private static func fixed<Value>(_ setting: String) -> Field<ConsumerFields>.Update<Value> {
        .fixed(.consumerRefused("\(setting) can not be updated"))
    }
}
