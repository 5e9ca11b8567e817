import WiberBase

/// Checks that leases end on time, and that no job is lost on its way to a worker
/// (docs/design/jobs.md#job-leases).
///
/// The queue's schedule commits an entry every second, so the log shows whether there is a leader.
/// All times are true times in nanoseconds.
final class JobLeaseChecker {
    static let check = "job leases"
    static let lossCheck = "lost deliveries"

    /// The longest time between two entries of a leader that works.
    private static let gapMax: UInt64 = 1_300_000_000
    private static let latenessMax: UInt64 = 3_000_000_000
    private static let lossMax: UInt64 = 10_000_000_000
    /// The time in which a healthy cluster gets a reserved job to its worker's socket.
    private static let transitMax: UInt64 = 1_500_000_000

    /// A delivery that has not arrived, and the time for which its node could reach a leader.
    private struct Transit {
        let delivery: DeliveryRecord
        /// Whether the node had closed the connection before the job could be sent.
        let wasClosed: Bool
        var healthyTime: UInt64 = 0
    }

    /// The pulls with long leases, by their length.
    private var longPulls: [UInt64: JobPull] = [:]
    private var transits: [Transit] = []
    private var lastEntryAt: UInt64 = 0
    /// The time since which one leader has kept committing entries.
    private(set) var steadySince: UInt64 = 0
    /// The machines that could reach the leader at the last entry.
    private var connected: Set<Int> = []

    /// Returns a length that no lease has had.
    var nextLongLease: UInt64 { JobPull.longLease + UInt64(longPulls.count) * 1_000_000 }

    func willSend(_ pull: JobPull) {
        if pull.hasLongLease { longPulls[pull.lease] = pull }
    }

    /// Notes the lease that the log has for a reserved delivery.
    func reserved(_ delivery: DeliveryRecord, lease: UInt64, _ world: World) {
        guard !delivery.hasArrived else { return }
        delivery.loggedLease = lease
        guard delivery.pull !== longPulls[lease] else { return }
        delivery.pull = longPulls[lease]
        transits.removeAll { $0.delivery === delivery }
        guard let link = delivery.pull?.link else { return }
        // An I/O thread tells the core later that a connection has ended.
        let wasClosed = link.isClosed[1] && world.settings.network.ioThread == nil
        transits.append(Transit(delivery: delivery, wasClosed: wasClosed))
    }

    /// Checks that a lease had ended at `time`, given all that is known of it now.
    func checkEnd(of delivery: DeliveryRecord, at time: UInt64, _ world: World) {
        let end = delivery.earliestEnd(withDelay: false)
        delivery.job.require(
            time + AttemptChecker.timeError >= end,
            Self.check,
            "loses the lease of delivery \(delivery.count) before \(end / 1_000_000) ms",
            world
        )
    }

    /// Checks the running deliveries of a queue after an entry that was written at `time` or later.
    func committed(
        _ jobs: [JobRecord],
        of queue: PlannedQueue,
        at time: UInt64,
        isNewTerm: Bool,
        _ world: World
    ) {
        let gap = world.now - lastEntryAt
        lastEntryAt = world.now
        let isSteady = !isNewTerm && gap <= Self.gapMax
        if !isSteady { steadySince = world.now }
        for case let delivery? in jobs.map(\.delivery) where delivery.isRunning {
            guard let end = delivery.latestEnd else { continue }
            delivery.job.require(
                time <= max(end, steadySince) + Self.latenessMax,
                Self.check,
                "keeps the lease of delivery \(delivery.count) after \(end / 1_000_000) ms",
                world
            )
        }
        let before = connected
        connected = Self.machines(connectedTo: world.leader(of: queue.name), world)
        let healthy = isSteady ? before.intersection(connected) : []
        transits = transits.compactMap { follow($0, for: gap, healthy: healthy, world) }
    }

    /// Returns a transit that has lasted longer by `span`, or `nil` if there is no more to check.
    private func follow(
        _ transit: Transit,
        for span: UInt64,
        healthy: Set<Int>,
        _ world: World
    ) -> Transit? {
        let delivery = transit.delivery
        guard delivery.isRunning, !delivery.hasArrived, let pull = delivery.pull, !pull.isRepeated,
            let link = pull.link, case .node(let index, let epoch, _) = link.ends[1],
            world.machines[index].epoch == epoch
        else { return nil }
        // The node may have written the job to a socket that nobody reads any more.
        let mayBeWritten = link.isClosed.contains(true) && !transit.wasClosed
        if mayBeWritten, transit.healthyTime < Self.transitMax { return nil }
        var transit = transit
        if healthy.contains(index), link.stalledUntil + span < world.now {
            transit.healthyTime += min(span, world.now - delivery.reservedAt)
        }
        delivery.job.require(
            transit.healthyTime <= Self.lossMax,
            Self.lossCheck,
            "is neither passed on nor released by \(world.machines[index].name)",
            world
        )
        return transit
    }

    private static func machines(connectedTo leader: Int?, _ world: World) -> Set<Int> {
        guard let leader else { return [] }
        let connected = world.machines.filter { machine in
            machine.isUp && !machine.isPaused && !machine.isDiskHung
                && !world.network.isBlocked(from: machine.index, to: leader)
                && !world.network.isBlocked(from: leader, to: machine.index)
                && !machine.links.values.contains {
                    $0.link.isPeerLink && $0.link.stalledUntil > world.now
                }
        }
        return Set(connected.map(\.index))
    }
}
