import WiberBase
import WiberNode
import WiberTime

/// Compares the nodes' measurements and timestamps with true time
/// (docs/invariants.md, "Clock bounds").
struct ClockChecker {
    /// A reading can be this old, in nanoseconds: the longest round trip and the longest use.
    private static let readingAgeMax: UInt64 = 2_100_000_000
    /// Clocks are read in whole nanoseconds.
    private static let rounding: Int64 = 10
    /// How far cluster time may be from true time: half of the longest round trip, and some drift.
    private static let estimateErrorMax: UInt64 = 600_000_000

    let world: World

    /// Checks a node's view of the clocks.
    ///
    /// Call it right after the node's turn.
    func checkBounds(of core: ShardCore, on machine: Machine) {
        guard core.isFormed else { return }
        let now = world.now
        let start = now - min(now, Self.readingAgeMax)
        let own = machine.clock.error(at: now)
        for peer in world.machines where peer.id != machine.id && peer.id != .zero {
            guard let reading = core.clockReading(of: peer.id) else { continue }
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
        guard let bounds = core.clusterTimeBounds, world.isMajorityRight else { return }
        world.checker.require(
            bounds.contains(Timestamp(MachineClock.epoch + now)),
            "clock bounds",
            "\(machine.name) has the bounds \(bounds), but the time is \(MachineClock.epoch + now)"
        )
    }

    /// Checks that a wrong minority has not moved the timestamp of a message just committed.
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
