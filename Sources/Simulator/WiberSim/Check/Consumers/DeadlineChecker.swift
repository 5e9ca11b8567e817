import WiberBase
import WiberConsumer
import WiberNode
import WiberShardContext

/// Checks that no leader postpones a committed deadline (docs/design/consumers.md#retry-deadlines).
struct DeadlineChecker {
    /// The time after a takeover in which a leader repeats no delivery, in nanoseconds.
    private static let grace: UInt64 = 2_000_000_000
    /// Allows for the drift of monotonic clocks during a wait, in nanoseconds.
    private static let drift: UInt64 = 200_000_000

    /// The lowest and the highest error of cluster time on any node, in nanoseconds.
    private var errors: (low: Int64, high: Int64)?

    /// The most by which two readings of cluster time have disagreed, in nanoseconds.
    var clockSpread: UInt64 { errors.map { UInt64($0.high - $0.low) } ?? 0 }

    /// Measures a node's cluster time, if a consumer may depend on it.
    mutating func measure(_ machine: Machine, _ world: World) {
        guard let inspector = machine.core?.inspector,
            inspector.isClockConfirmed || inspector.consumerBytes > 0
        else { return }
        let (now, time) = inspector.clocks
        let age = machine.clock.time(at: world.now).now.since(now).nanoseconds
        let error = Int64(time.rawValue + age) - Int64(MachineClock.epoch + world.now)
        errors = (min(error, errors?.low ?? error), max(error, errors?.high ?? error))
    }

    /// Compares the timers of a consumer on a node with the committed ones.
    func check(
        _ logged: StoredConsumer,
        _ plan: PlannedConsumer,
        of view: GroupView,
        on inspector: ShardInspector,
        _ world: World
    ) {
        let settings = logged.definition.configuration
        guard let running = inspector.runningConsumer(settings.name, of: view.id),
            running.id == logged.definition.id
        else { return }
        let (now, time) = inspector.clocks
        for timer in running.progress.timers {
            guard let deadline = timer.deadline,
                let old = logged.progress.timer(of: timer.sequence),
                old.deliveries == timer.deliveries, old.wait == timer.wait
            else { continue }
            var most = old.dueAt.rawValue - min(old.dueAt, time).rawValue
            switch timer.wait {
            case .delay where old.dueAt == timer.dueAt: break
            case .ack where timer.deliveries == 1 || !settings.backoff.isEmpty:
                most = max(most, Self.grace)
                // An update may have moved the deadline, whose record is not committed yet.
                if timer.dueAt != old.dueAt { most += plan.leaseExtensionMax }
            // Another nak, a progress report or an unlogged redelivery may have moved the deadline.
            case .ack, .delay, .progress, .send: continue
            }
            let left = deadline.since(now).nanoseconds
            world.checker.require(
                left <= most + Self.drift + clockSpread,
                "retry deadlines",
                "\(settings.name) of \(view.name) has postponed message \(timer.sequence)"
                    + " by \((left - most) / 1_000_000) ms"
            )
        }
    }
}
