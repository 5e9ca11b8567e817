public import WiberBase
public import WiberConsumer
public import WiberJSON

extension ConsumerInfo {
    /// Writes the fields of nats-server's `ConsumerInfo`, except `cluster`.
    ///
    /// With `explains`, it adds the condition in fields that start with `wiber_`.
    public func writeFields(
        into json: inout JSONWriter,
        stream: ByteString,
        now: Timestamp,
        explains: Bool
    ) {
        var fields = ConsumerInfoFields(self, stream: stream, now: now)
        if explains { fields.explain(self) }
        ConsumerInfoFields.table.write(fields, into: &json)
    }

    /// Reads the response to a request that creates, resets or queries a consumer.
    ///
    /// The condition is only known if the request had `wiber_explain`.
    ///
    /// - Throws: The response's error, or ``APIError/invalidJSON(_:)``.
    public init(json: [UInt8]) throws(APIError) {
        if let error = APIError(response: json) { throw error }
        self = try ConsumerInfoFields.table.decode(json).info()
    }
}

/// A consumer's state as JSON has it.
private struct ConsumerInfoFields {
    struct Position: Equatable {
        var consumer: UInt64 = 0
        var stream: UInt64 = 0
        var lastActive: Timestamp?

        static let table = FieldTable(
            Position(),
            [
                Field("consumer_seq", \.consumer, .unsigned, .always),
                Field("stream_seq", \.stream, .unsigned, .always),
                Field("last_active", \.lastActive, .optional(.time)),
            ]
        )

        init(_ position: ConsumerPosition = ConsumerPosition(), lastActive: Timestamp? = nil) {
            consumer = position.consumer
            stream = position.stream.rawValue
            self.lastActive = lastActive
        }

        var position: ConsumerPosition {
            ConsumerPosition(consumer: consumer, stream: Sequence(rawValue: stream))
        }
    }

    struct Group: Equatable {
        var name: ByteString = ""
        var pinID = ""
        var pinnedSince = Timestamp(rawValue: 0)

        static let table = FieldTable(
            Group(),
            [
                Field("group", \.name, .text, .always),
                Field("pinned_client_id", \.pinID, .text),
                Field("pinned_ts", \.pinnedSince, .time, .always),
            ]
        )
    }

    /// The values that have the same form in JSON.
    var plain = ConsumerInfo(
        configuration: ConsumerConfiguration(),
        created: Timestamp(rawValue: 0)
    )
    var stream = ""
    var settings = ConsumerFields()
    var delivered = Position()
    var ackFloor = Position()
    var isPaused = false
    var pauseRemaining: UInt64 = 0
    var now = Timestamp(rawValue: 0)
    var groups: [Group] = []
    var condition = ""
    var explanation = ""
    var held: UInt64 = 0
    var nextRedelivery: UInt64?
    var deadLetters: DeadLetterStatus?
    var activity: ActivityReport?

    static let table = FieldTable(ConsumerInfoFields(), standard + extensions)

    private static let standard: [Field<ConsumerInfoFields>] = [
        Field("stream_name", \.stream, .text, .always),
        Field("name", \.plain.configuration.name, .text, .always),
        Field("created", \.plain.created, .time, .always),
        Field("config", \.settings, .object(ConsumerFields.table), .always),
        Field("delivered", \.delivered, .object(Position.table), .always),
        Field("ack_floor", \.ackFloor, .object(Position.table), .always),
        Field("num_ack_pending", \.plain.ackPending, .unsigned, .always),
        Field("num_redelivered", \.plain.redelivered, .unsigned, .always),
        Field("num_waiting", \.plain.waiting, .unsigned, .always),
        Field("num_pending", \.plain.pending, .unsigned, .always),
        Field("push_bound", \.plain.isPushBound, .flag),
        Field("paused", \.isPaused, .flag),
        Field("pause_remaining", \.pauseRemaining, .duration),
        Field("ts", \.now, .time, .always),
        Field("priority_groups", \.groups, .list(.object(Group.table))),
    ]

    private static let extensions: [Field<ConsumerInfoFields>] = [
        Field("wiber_condition", \.condition, .text),
        Field("wiber_explanation", \.explanation, .text),
        Field("wiber_activity", \.activity, .optional(.object(ActivityReport.table))),
        Field("wiber_held", \.held, .unsigned), Field("wiber_dropped", \.plain.dropped, .unsigned),
        Field("wiber_unscheduled", \.plain.unscheduled, .unsigned),
        Field("wiber_keyless", \.plain.keyless, .unsigned),
        Field("wiber_retrying", \.plain.retrying, .unsigned),
        Field("wiber_retries_lack_memory", \.plain.retriesLackMemory, .flag),
        Field("wiber_next_redelivery", \.nextRedelivery, .optional(.unsigned)),
        Field("wiber_dead_letters", \.deadLetters, .optional(.object(deadLetterTable))),
    ]

    private static let deadLetterTable = FieldTable(
        DeadLetterStatus(),
        [
            Field("waiting", \.waiting, .unsigned, .always),
            Field("copied", \.counts.copied, .unsigned, .always),
            Field("lost", \.counts.lost, .unsigned, .always), Field("problem", \.problem, .text),
        ]
    )

    init() {}

    init(_ info: ConsumerInfo, stream: ByteString, now: Timestamp) {
        plain = info
        self.stream = stream.text
        self.now = now
        settings = ConsumerFields(info.configuration)
        settings.plain.metadata = ServerMetadata.added(
            to: OrderMetadata.metadata(of: info.configuration),
            requiredLevel: info.configuration.requiredLevel
        )
        if let pin = info.pin {
            groups = [Group(name: pin.group, pinID: "\(pin.id)", pinnedSince: pin.since)]
        } else {
            groups = info.configuration.priority.groups.prefix(1).map { Group(name: $0) }
        }
        delivered = Position(info.delivered, lastActive: info.lastDelivery)
        ackFloor = Position(info.ackFloor, lastActive: info.lastAck)
        if let until = info.configuration.pauseUntil, until > now {
            (isPaused, pauseRemaining) = (true, until.rawValue - now.rawValue)
        }
    }

    mutating func explain(_ info: ConsumerInfo) {
        condition = info.condition.word
        explanation = info.explanation
        activity = info.activity
        if info.configuration.deadLetterTopic != nil { deadLetters = info.deadLetters }
        if case .reordering(let count) = info.condition { held = count }
        if case .keysBusy(let count) = info.condition { held = count }
        if case .caughtUp(let delay) = info.condition { nextRedelivery = delay }
    }

    func info() throws(APIError) -> ConsumerInfo {
        var info = plain
        info.configuration = settings.configuration
        info.configuration.name = plain.configuration.name
        info.configuration.reorderWindow = try OrderMetadata.window(of: info.configuration)
        (info.delivered, info.lastDelivery) = (delivered.position, delivered.lastActive)
        (info.ackFloor, info.lastAck) = (ackFloor.position, ackFloor.lastActive)
        if let group = groups.first, let id = UInt64(group.pinID) {
            info.pin = ConsumerPin(id: id, group: group.name, since: group.pinnedSince)
        }
        info.deadLetters = deadLetters ?? DeadLetterStatus()
        info.activity = activity
        let conditions: [ConsumerCondition] = [
            .paused(until: info.configuration.pauseUntil ?? now), .scanning, .noSubscriber,
            .ackPendingFull, .memoryFull, .reordering(held: held), .keysBusy(held: held),
            .standingBy,
            .caughtUp(nextRedelivery: nextRedelivery), .noPullRequest, .flowControlStalled,
            .congested, .throttled, .delivering, .deadLettersBlocked, .workerBusy,
            .archiveUnreadable, .keysPaused,
        ]
        if let known = conditions.first(where: { $0.word == condition }) { info.condition = known }
        return info
    }
}

extension ConsumerConfiguration {
    /// The lowest API level that has all these settings.
    fileprivate var requiredLevel: UInt64 {
        if ackPolicy == .flowControl { return 4 }
        return pauseUntil == nil && priority.policy == .none ? 0 : 1
    }
}
