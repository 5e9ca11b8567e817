import WiberBase
import WiberNode
import WiberTime

/// Compares the nodes' measurements and timestamps with true time
/// (docs/design/time.md#clock-bounds).
struct ClockChecker {
    /// The maximum age of a reading, in nanoseconds: the longest round trip plus the longest time
    /// that it stays in use.
    private static let readingAgeMax: UInt64 = 2_100_000_000
    /// The tolerance for rounding clocks to integers, in nanoseconds.
    private static let rounding: Int64 = 10
    /// The maximum error of cluster time, in nanoseconds: half of the longest round trip, plus
    /// drift.
    private static let estimateErrorMax: UInt64 = 600_000_000

    let world: World

    /// Checks a node's view of the clocks.
    ///
    /// Call it right after the node's turn.
    func checkBounds(of core: ShardCore, on machine: Machine) {
        guard core.inspector.isFormed else { return }
        let now = world.now
        let start = now - min(now, Self.readingAgeMax)
        let own = machine.clock.error(at: now)
        for peer in world.machines where peer.id != machine.id && peer.id != .zero {
            guard let reading = core.inspector.clockReading(of: peer.id) else { continue }
            // Before the cluster has formed, a replacement has the number of the lost machine.
            let offsets = world.machines.filter { $0.id == peer.id }
                .flatMap { $0.clock.errors(at: now, since: start) }.map { $0 - own }
            world.checker.require(
                offsets.contains { abs($0 - reading.offset) <= reading.bound + Self.rounding },
                "clock bounds",
                "\(machine.name) measures \(peer.name) at \(reading.offset) ± \(reading.bound) ns,"
                    + " but the true offset is in \(offsets)"
            )
        }
        guard let bounds = core.inspector.clusterTimeBounds, world.isMajorityRight else { return }
        world.checker.require(
            bounds.contains(Timestamp(MachineClock.epoch + now)),
            "clock bounds",
            "\(machine.name) has the bounds \(bounds), but the time is \(MachineClock.epoch + now)"
        )
    }

    /// Checks that a minority of wrong clocks has not affected the timestamp of a newly committed
    /// message.
    func checkTimestamp(_ timestamp: Timestamp, of publish: Publish, mayLag: Bool) {
        guard world.isMajorityRight else { return }
        let earliest = mayLag ? 0 : MachineClock.epoch + publish.createdAt - Self.estimateErrorMax
        let lead = LogicalClock.clientLeadMax.nanoseconds
        let latest = MachineClock.epoch + world.now + lead + Self.estimateErrorMax
        world.checker.require(
            (earliest...latest).contains(timestamp.rawValue),
            "cluster time",
            "\(publish.text.prefix(16)) of \(publish.topic) has the timestamp"
                + " \(timestamp.rawValue), outside of \(earliest...latest)"
        )
    }
}
