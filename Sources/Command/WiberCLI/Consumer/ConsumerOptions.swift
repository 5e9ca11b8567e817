import ArgumentParser
import WiberAdminClient
import WiberBase
import WiberConfig
import WiberConsumer

/// The settings of `consumer add`, with the option names of the `nats` tool where it has them.
struct ConsumerOptions: ParsableArguments {
    enum Start: String, ExpressibleByArgument, CaseIterable {
        case all, new, last
        case lastPerSubject = "last-per-subject"
    }

    enum Acks: String, ExpressibleByArgument, CaseIterable { case explicit, all, none }

    enum Priority: String, ExpressibleByArgument, CaseIterable {
        case overflow, pinned, prioritized
    }

    private static let ackPendingDefault: UInt64 = 1_000

    @Option(help: "A description of the consumer.") var description: String?
    @Option(
        help: ArgumentHelp(
            "Deliver only messages with this subject. Wildcards are allowed. Can be repeated.",
            valueName: "subject"
        ),
        transform: ReadOptions.filter
    )
    var filter: [SubjectFilter] = []
    @Option(help: ArgumentHelp("Where to start. (default: all)", valueName: "start"))
    var deliver: Start?
    @Option(help: ArgumentHelp("Start at this sequence.", valueName: "sequence"))
    var from: UInt64?
    @Option(
        help: ArgumentHelp(
            "Start at this age (30s, 1h, 7d) or time (2026-11-23T08:00:00Z).",
            valueName: "age-or-time"
        ),
        transform: ReadOptions.time
    )
    var since: Timestamp?
    @Option(
        help: ArgumentHelp(
            "Require an acknowledgement for each message, one for all earlier messages, or none.",
            valueName: "policy"
        )
    )
    var ack = Acks.explicit
    @Option(
        name: [.long, .customLong("wait")],
        help: ArgumentHelp(
            "Deliver a message again after this long without an acknowledgement. (default: 30s)",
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
        transform: {
            try $0.split(separator: ",", omittingEmptySubsequences: false).map(Self.nanoseconds)
        }
    )
    var backoff: [UInt64]?
    @Option(
        help: ArgumentHelp(
            "Deliver a message at most n times. (default: no limit)",
            valueName: "n"
        ),
        transform: Self.limit
    )
    var maxDeliver: UInt64?
    @Option(
        name: [.long, .customLong("max-pending")],
        help: ArgumentHelp(
            "Stop delivering while n messages are unacknowledged. (default: \(ackPendingDefault))",
            valueName: "n"
        ),
        transform: Self.limit
    )
    var maxAckPending: UInt64?
    @Option(
        help: ArgumentHelp(
            "Copy terminated and exhausted messages to this topic. (default: none)",
            valueName: "topic"
        ),
        transform: ConsumerNames.name
    )
    var deadLetters: String?
    @Option(
        help: ArgumentHelp(
            "Push the messages to this subject, instead of waiting for pulls.",
            valueName: "subject"
        )
    )
    var target: ProtocolToken?
    @Option(help: ArgumentHelp("With --target, push to this queue group.", valueName: "name"))
    var deliverGroup: ProtocolToken?
    @Option(
        help: ArgumentHelp(
            "Delete the consumer after this long without a client. (default: never)",
            valueName: "duration"
        ),
        transform: Self.nanoseconds
    )
    var inactiveThreshold: UInt64?
    @Option(help: "The order in which messages are delivered.")
    var order = OrderOptions.Order.sequence
    @Option(
        name: .customLong("window"),
        help: ArgumentHelp(
            "How far event times may be out of order, from 1ms to 1h. Required for event-time.",
            valueName: "duration"
        ),
        transform: OrderOptions.milliseconds
    )
    var windowMilliseconds: UInt64?
    @Option(
        help: ArgumentHelp(
            "Keep one message of each key in flight. The key is subject, subject:N for the Nth"
                + " token, or header:Name.",
            valueName: "source"
        )
    )
    var key: String?
    @Option(help: ArgumentHelp("How to choose among waiting workers.", valueName: "policy"))
    var priority: Priority?
    @Option(
        help: ArgumentHelp("The group that workers name in their requests.", valueName: "name")
    )
    var priorityGroup: String?
    @Option(
        help: ArgumentHelp(
            "Unpin a worker after this long without a request. (default: 2m)",
            valueName: "duration"
        ),
        transform: Self.nanoseconds
    )
    var pinTimeout: UInt64?

    func validate() throws {
        let hasRedelivery = ackWait != nil || backoff != nil || maxDeliver != nil
        let rules = [
            (
                [deliver != nil, from != nil, since != nil].count { $0 } > 1,
                "Pass at most one of --deliver, --from and --since."
            ),
            (from == 0, "--from must be at least 1."),
            (ackWait != nil && backoff != nil, "Use either --ack-wait or --backoff, not both."),
            (
                ack == .none && (hasRedelivery || maxAckPending != nil),
                "--ack-wait, --backoff, --max-deliver and --max-ack-pending need acknowledgements."
                    + " Omit --ack none."
            ),
            (
                key != nil && key.flatMap { KeySource($0) } == nil,
                "--key must be subject, subject:N (such as subject:2) or header:Name."
            ),
            (
                (priority == nil) != (priorityGroup == nil),
                "Pass --priority and --priority-group together."
            ),
            (pinTimeout != nil && priority != .pinned, "--pin-timeout requires --priority pinned."),
            (deliverGroup != nil && target == nil, "--deliver-group requires --target SUBJECT."),
            (
                order == .eventTime && windowMilliseconds == nil,
                "--order event-time requires --window, such as --window 250ms."
            ),
            (
                order == .sequence && windowMilliseconds != nil,
                "--window requires --order event-time."
            ),
        ]
        for (isBroken, text) in rules where isBroken { throw ValidationError(text) }
    }

    /// The settings of a durable consumer; the server supplies the defaults.
    func settings(named name: String) -> ConsumerConfiguration {
        var settings = ConsumerConfiguration()
        settings.name = ByteString(name)
        settings.isDurable = true
        settings.description = ByteString(description ?? "")
        if filter.count == 1 {
            settings.filterSubject = ByteString(filter[0].description)
        } else {
            settings.filterSubjects = filter.map { ByteString($0.description) }
        }
        settings.deliverPolicy = deliverPolicy
        // The API accepts this policy only with a filter.
        if deliver == .lastPerSubject, filter.isEmpty { settings.filterSubject = ">" }
        settings.startSequence = from ?? 0
        settings.startTime = since
        settings.ackPolicy =
            switch ack {
            case .explicit: .explicit
            case .all: .all
            case .none: .none
            }
        settings.ackWait = ackWait ?? 0
        settings.backoff = backoff ?? []
        settings.deliveriesMax = maxDeliver ?? 0
        settings.ackPendingMax = ack == .none ? 0 : maxAckPending ?? Self.ackPendingDefault
        settings.deadLetterTopic = deadLetters == "none" ? nil : deadLetters.map { ByteString($0) }
        settings.push.subject = ByteString(target?.text ?? "")
        settings.push.group = ByteString(deliverGroup?.text ?? "")
        settings.inactiveThreshold = inactiveThreshold ?? 0
        settings.reorderWindow = (windowMilliseconds ?? 0) * 1_000_000
        settings.metadata[KeySource.metadataKey] = key.map { ByteString($0) }
        settings.priority.policy =
            switch priority {
            case nil: .none
            case .overflow: .overflow
            case .pinned: .pinnedClient
            case .prioritized: .prioritized
            }
        settings.priority.groups = priorityGroup.map { [ByteString($0)] } ?? []
        settings.priority.timeout = pinTimeout ?? 0
        return settings
    }

    private var deliverPolicy: ConsumerConfiguration.DeliverPolicy {
        if from != nil { return .byStartSequence }
        if since != nil { return .byStartTime }
        return switch deliver ?? .all {
        case .all: .all
        case .new: .new
        case .last: .last
        case .lastPerSubject: .lastPerSubject
        }
    }

    private static func nanoseconds(_ text: some StringProtocol) throws -> UInt64 {
        guard let nanoseconds = Quantities.nanoseconds(String(text)), nanoseconds > 0 else {
            throw ValidationError("Use a duration such as 500ms, 30s or 1h.")
        }
        return nanoseconds
    }

    static func limit(_ text: String) throws -> UInt64 {
        guard let limit = Int32(text), limit > 0 else {
            throw ValidationError("Use a whole number from 1 to \(Int32.max).")
        }
        return UInt64(limit)
    }
}
