import WiberBase
import WiberConsumer
import WiberNode

/// Checks the responses to one request against the committed state at its start and at its end
/// (docs/design/consumers.md#confirmed-progress, docs/design/consumers.md#pending-counts).
///
/// It checks nothing if the consumer was reset or deleted meanwhile.
final class RequestChecker {
    private let plan: PlannedConsumer
    /// The consumer, its progress and the topic's last entry when the request was sent.
    private let start: (consumer: LoggedConsumer, progress: ConsumerProgress, index: LogIndex)?
    /// Whether a deposed leader still ran consumers, and may thus answer a pull or an ack.
    private let hasDeposedLeader: Bool
    /// The true time at which the request was sent.
    private let sentAt: UInt64
    /// The event time of the last first delivery that was not late.
    private var lastEventTime: UInt64 = 0

    /// Notes the committed state, just before a request is sent.
    init(_ plan: PlannedConsumer, _ world: World) {
        self.plan = plan
        sentAt = world.now
        let last = world.checker.consumers.messages(of: plan.topic).lastEntry
        start = world.checker.consumers.consumer(plan).map { ($0, $0.stored.progress, last.index) }
        hasDeposedLeader = world.hasDeposedLeader(of: plan.topic, before: last.term)
    }

    private var name: String { "\(plan.name) of \(plan.topic)" }

    private func isSameConsumer(_ world: World) -> Bool {
        start != nil && world.checker.consumers.consumer(plan) === start?.consumer
    }

    /// Checks a response that says that the consumer does not exist.
    func checkNotFound(_ world: World) {
        world.checker.require(!isSameConsumer(world), "confirmed progress", "\(name) was not found")
    }

    /// Checks the response to an info request.
    func check(_ info: ConsumerInfo, _ world: World) {
        guard let start, isSameConsumer(world) else { return }
        let (before, now) = (start.progress.ackFloor, start.consumer.stored.progress.ackFloor)
        world.checker.require(
            info.ackFloor.isAtLeast(before) && now.isAtLeast(info.ackFloor),
            "confirmed progress",
            "\(name) reported the floor \(info.ackFloor), but the log went from \(before) to \(now)"
        )
        guard let bounds = pendingBounds(after: info.delivered.stream, world) else { return }
        world.checker.require(
            bounds.contains(info.pending),
            "pending counts",
            "\(name) reported \(info.pending) pending after \(info.delivered.stream), not \(bounds)"
        )
    }

    /// Checks the confirmation of an ack or a term.
    func checkConfirmation(of sequence: Sequence, _ world: World) {
        guard let start, isSameConsumer(world), !hasDeposedLeader else { return }
        world.statistics.confirmedAcks += 1
        world.checker.require(
            start.consumer.stored.progress.isFinished(sequence)
                || start.consumer.stored.progress.deadLetter(sequence) != nil,
            "confirmed progress",
            "\(name) confirmed the ack of \(sequence), which is not committed"
        )
    }

    /// Notes the confirmation of a nak or a progress report for a delivery to this pull request.
    func confirmed(_ answer: PlannedConsumer.Answer, to delivery: Delivery, _ world: World) {
        guard let start, isSameConsumer(world), !hasDeposedLeader else { return }
        start.consumer.leases.confirmed(answer, to: delivery, world)
    }

    /// Checks a delivery for a pull request.
    func check(_ delivery: Delivery, isLate: Bool, _ world: World) {
        guard let start, isSameConsumer(world), !hasDeposedLeader else { return }
        let sequence = delivery.sequence.rawValue
        let messages = world.checker.consumers.messages(of: plan.topic)
        world.checker.require(
            !start.progress.isFinished(delivery.sequence)
                && start.progress.deadLetter(delivery.sequence) == nil,
            "confirmed progress",
            "\(name) delivered \(sequence), which was finished before the request"
        )
        world.checker.require(
            messages[sequence].deletedAt > start.index
                && start.consumer.mayDeliver(sequence, messages),
            "committed deliveries",
            "\(name) delivered \(sequence), which was deleted or replaced before the request"
        )
        if plan.configuration.ackPolicy != .none {
            start.consumer.leases.check(delivery, start: sentAt, start.progress, world)
        }
        start.consumer.rates.check(key: messages[sequence].subject, start: sentAt, world)
        if let expected = start.consumer.isLate(sequence, in: world.checker.eventLog) {
            checkOrder(delivery, isLate: isLate, expected: expected, world)
        }
        if let earlier = start.consumer.unfinishedWithKey(of: sequence, messages) {
            world.checker.require(
                false,
                "key order",
                "\(name) delivered \(sequence) before \(earlier), which has its key, was finished"
            )
        }
        guard delivery.count == 1, let bounds = pendingBounds(after: delivery.sequence, world)
        else {
            return
        }
        // During a scan the count may be too low, but not 0.
        world.checker.require(
            (min(1, bounds.lowerBound)...bounds.upperBound).contains(delivery.pending),
            "pending counts",
            "\(name) delivered \(sequence) with \(delivery.pending) pending, not \(bounds)"
        )
    }

    private func checkOrder(_ delivery: Delivery, isLate: Bool, expected: Bool, _ world: World) {
        world.checker.require(
            isLate == expected,
            OrderedSubscription.check,
            "\(name) delivered \(delivery.sequence) as \(isLate ? "late" : "on time"), unlike the model"
        )
        guard delivery.count == 1, !isLate,
            let time = world.checker.eventLog[Int(delivery.sequence.rawValue) - 1].eventTime
        else { return }
        world.checker.require(
            time >= lastEventTime,
            OrderedSubscription.check,
            "\(name) delivered \(delivery.sequence) with event time \(time) after \(lastEventTime)"
        )
        lastEventTime = time
    }

    /// Counts the messages after `last` that were pending all the time, and at any time.
    ///
    /// - Returns: `nil` in event-time order or with turns, where earlier messages may be pending too.
    private func pendingBounds(after last: Sequence, _ world: World) -> ClosedRange<UInt64>? {
        guard let start, plan.configuration.reorderWindow == 0, !plan.reorders else { return nil }
        let messages = world.checker.consumers.messages(of: plan.topic)
        var (least, most) = (UInt64(0), UInt64(0))
        for sequence in messages.existing(last.rawValue + 1..<UInt64.max) {
            let row = messages[sequence]
            guard row.deletedAt > start.index, start.consumer.mayDeliver(sequence, messages) else {
                continue
            }
            most += 1
            if row.isLive, row.addedAt <= start.index,
                start.consumer.mustDeliver(sequence, messages)
            {
                least += 1
            }
        }
        return least...most
    }
}

extension World {
    /// Whether a leader of an earlier term still runs a topic's consumers.
    func hasDeposedLeader(of topic: String, before term: Term) -> Bool {
        machines.contains { machine in
            guard let inspector = machine.core?.inspector, let view = inspector.view(of: topic)
            else { return false }
            return view.term < term && inspector.runningConsumerCount(of: view.id) != nil
        }
    }
}
