import WiberBase
import WiberConsumer

/// Checks that one consumer keeps its rate limits, with one more burst for each new leader
/// (docs/design/consumers.md#delivery-limits).
///
/// A client cannot know when a delivery was sent, so each period starts at a pull request. All times
/// are true times in nanoseconds.
final class RateChecker {
    private let plan: PlannedConsumer
    /// The key of each delivery, and the time of its pull request, sorted by that time.
    private var deliveries: [(key: SubjectSet, start: UInt64)] = []
    private var termStarts: [UInt64] = []

    init(_ plan: PlannedConsumer) { self.plan = plan }

    func beginTerm(at now: UInt64) { termStarts.append(now) }

    /// Checks a delivery for a pull request that was sent at `start`.
    func check(key: SubjectSet, start: UInt64, _ world: World) {
        guard let settings = plan.scheduling, settings.rate != nil || settings.keyRate != nil else {
            return
        }
        deliveries.insert((key, start), at: deliveries.count { $0.start <= start })
        if let rate = settings.rate { check(deliveries.map(\.start), against: rate, "", world) }
        guard let rate = settings.keyRate else { return }
        check(deliveries.filter { $0.key == key }.map(\.start), against: rate, " of one key", world)
    }

    private func check(
        _ starts: [UInt64],
        against rate: MessageRate,
        _ scope: String,
        _ world: World
    ) {
        for (index, start) in starts.enumerated() {
            // A leader's clock may run fast.
            let span = (world.now - start) / 16 * 17
            let bursts = 1 + UInt64(termStarts.count { $0 >= start })
            let most = bursts * rate.count + span * rate.count / rate.period
            world.checker.require(
                UInt64(starts.count - index) <= most,
                TurnChecker.limitCheck,
                "\(plan.name) of \(plan.topic) made \(starts.count - index) deliveries\(scope) in"
                    + " \((world.now - start) / 1_000_000) ms, but its rate allows \(most)"
            )
        }
    }
}
