import WiberBase
import WiberConsumer
import WiberNode

/// Checks that one consumer repeats no delivery before its lease or its nak's delay has ended
/// (docs/design/consumers.md#leases).
///
/// A client cannot know when a delivery was sent, so a lease counts from its pull request. All times
/// are true times in nanoseconds.
final class LeaseChecker {
    private struct Lease {
        let count: UInt64
        /// The leader may deliver the message again after this delay, or else after its ack wait.
        var end: (start: UInt64, delay: UInt64?)
        /// The time from which the client knows of ``end``.
        var knownAt: UInt64
        /// Whether the leader has confirmed a nak or a progress report.
        var isAnswered = false
    }

    private let plan: PlannedConsumer
    private var leases: [Sequence: Lease] = [:]
    /// The messages that were recent when a term began, which may be repeated early.
    private var exempt: Set<Sequence> = []

    init(_ plan: PlannedConsumer) { self.plan = plan }

    /// Notes the committed state at the first entry of a term.
    func beginTerm(_ progress: ConsumerProgress) {
        for timer in progress.timers where timer.isRecent { exempt.insert(timer.sequence) }
    }

    /// Checks a delivery for a pull request that was sent at `start`, when `logged` was committed.
    func check(_ delivery: Delivery, start: UInt64, _ logged: ConsumerProgress, _ world: World) {
        let sequence = delivery.sequence
        let old = leases.updateValue(
            Lease(count: delivery.count, end: (start, nil), knownAt: world.now),
            forKey: sequence
        )
        let answers = plan.answers[sequence] ?? []
        guard let old, old.knownAt < start, answers.count <= 1, !exempt.contains(sequence) else {
            return
        }
        let isLogged = logged.timer(of: sequence).map { $0.deliveries >= old.count && !$0.isRecent }
        guard plan.logsFirst == true || old.isAnswered || isLogged == true else { return }
        var end = end(of: old, world)
        if let answer = answers.first, let delay = answer.delay, !old.isAnswered {
            end = min(end, Self.end(start: answer.sentAt, span: delay, world))
        }
        world.statistics.keptLeases += 1
        world.checker.require(
            world.now >= end,
            "leases",
            "\(plan.name) of \(plan.topic) repeated delivery \(old.count) of message \(sequence)"
                + " \((end - world.now) / 1_000_000) ms early"
        )
    }

    /// Notes that the leader has confirmed a nak or a progress report.
    func confirmed(_ answer: PlannedConsumer.Answer, to delivery: Delivery, _ world: World) {
        // Once the lease has ended, the leader may ignore the answer.
        guard var lease = leases[delivery.sequence], lease.count == delivery.count,
            lease.knownAt <= answer.sentAt, world.now < end(of: lease, world),
            plan.logsFirst != nil
        else { return }
        (lease.end, lease.knownAt) = ((answer.sentAt, answer.delay), world.now)
        lease.isAnswered = true
        leases[delivery.sequence] = lease
    }

    private func end(of lease: Lease, _ world: World) -> UInt64 {
        // An update can shorten the ack wait of a running lease, also of an extended one. For that,
        // the leader's count may be lower, and its backoff shorter.
        let wait = plan.shortestWait(afterDelivery: lease.isAnswered ? 1 : lease.count)
        return Self.end(start: lease.end.start, span: lease.end.delay ?? wait, world)
    }

    /// Allows for clocks that run fast, and for leaders that disagree on cluster time.
    private static func end(start: UInt64, span: UInt64, _ world: World) -> UInt64 {
        start + span - min(span, span / 16 + 3 * world.checker.consumers.deadlines.clockSpread)
    }
}
