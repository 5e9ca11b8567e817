import ArgumentParser
import WiberAdminClient
import WiberBase
import WiberConfig
import WiberConsumer
import WiberJetStream

/// The settings of `consumer add`, with the option names of the `nats` tool where it has them.
struct ConsumerOptions: ParsableArguments {
    enum Start: String, ExpressibleByArgument, CaseIterable {
        case all, new, last
        case lastPerSubject = "last-per-subject"
    }

    enum Acks: String, ExpressibleByArgument, CaseIterable { case explicit, all, none }

    enum Replay: String, ExpressibleByArgument, CaseIterable { case instant, original }

    private static let ackPendingDefault: UInt64 = 1_000

    @OptionGroup var changeable: ConsumerChanges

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
            "Serve the keys in turn, by default with one message of each in flight. The key is"
                + " subject, subject:N for the Nth token, or header:Name.",
            valueName: "source"
        )
    )
    var key: String?
    @Option(
        help: ArgumentHelp("Deliver at once, or with the original intervals.", valueName: "pace")
    )
    var replay = Replay.instant

    @Option(
        help: ArgumentHelp("Let at most n pulls wait. (default: 512)", valueName: "n"),
        transform: BucketOptions.positive
    )
    var maxWaiting: UInt64?

    @Option(
        help: ArgumentHelp(
            "With --target, send a heartbeat after this long without a message.",
            valueName: "duration"
        ),
        transform: ConsumerChanges.nanoseconds
    )
    var heartbeat: UInt64?

    @Flag(help: "With --heartbeat, wait for the subscriber to keep up.") var flowControl = false

    func validate() throws {
        let (given, priority) = (changeable.fields.names, changeable.priority ?? .none)
        let needsAcks = ["ack_wait", "backoff", "max_deliver", "max_ack_pending"].contains {
            given.contains($0)
        }
        let rules = [
            (
                [deliver != nil, from != nil, since != nil].count { $0 } > 1,
                "Pass at most one of --deliver, --from and --since."
            ),
            (from == 0, "--from must be at least 1."),
            (
                ack == .none && needsAcks,
                "--ack-wait, --backoff, --max-deliver and --max-ack-pending need acknowledgements."
                    + " Omit --ack none."
            ),
            (
                key != nil && key.flatMap { KeySource($0) } == nil,
                "--key must be subject, subject:N (such as subject:2) or header:Name."
            ),
            (
                key == nil && (changeable.keyInFlight != nil || changeable.keyRate != nil),
                "--key-in-flight and --key-rate require --key, such as --key subject:2."
            ),
            (
                (priority == .none) != changeable.priorityGroup.isEmpty,
                "Pass --priority and --priority-group together."
            ),
            (
                changeable.pinTimeout != nil && priority != .pinned,
                "--pin-timeout requires --priority pinned."
            ),
            (
                changeable.deliverGroup != nil && changeable.target == nil,
                "--deliver-group requires --target SUBJECT."
            ),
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

    /// The request for a durable consumer; the server supplies the defaults.
    func request(for names: ConsumerNames) throws -> ConsumerRequest {
        try ConsumerEdit(changeable.fields).request(
            "create",
            topic: names.topic,
            consumer: names.consumer,
            settings: EncodedObject(settings(named: names.consumer).snapshotJSON)
        )
    }

    private func settings(named name: String) -> ConsumerConfiguration {
        var settings = ConsumerConfiguration()
        settings.name = ByteString(name)
        settings.isDurable = true
        settings.deliverPolicy = deliverPolicy
        // The API accepts this policy only with a filter.
        if deliver == .lastPerSubject { settings.filterSubject = ">" }
        settings.startSequence = from ?? 0
        settings.startTime = since
        settings.ackPolicy =
            switch ack {
            case .explicit: .explicit
            case .all: .all
            case .none: .none
            }
        settings.ackPendingMax = ack == .none ? 0 : Self.ackPendingDefault
        settings.replayPolicy = replay == .original ? .original : .instant
        settings.pull.waitingMax = maxWaiting ?? 0
        (settings.push.heartbeat, settings.push.hasFlowControl) = (heartbeat ?? 0, flowControl)
        settings.reorderWindow = (windowMilliseconds ?? 0) * 1_000_000
        settings.metadata[KeySource.metadataKey] = key.map { ByteString($0) }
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
}
