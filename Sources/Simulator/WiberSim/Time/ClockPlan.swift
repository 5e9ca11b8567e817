import WiberBase

/// The initial clocks of the founding nodes.
///
/// Nodes that join later have exact clocks.
package struct ClockPlan {
    private static let day: UInt64 = 86_400_000_000_000

    /// Parts per million by which each machine's clocks are fast.
    var drifts: [Int64]
    /// Nanoseconds by which each machine's system clock is ahead.
    package var offsets: [Int64]
    /// Each machine's monotonic clock at true time zero, in nanoseconds.
    private var uptimes: [UInt64]
    /// The only machines whose clocks may step, or `nil` if all may.
    private(set) var faultyClocks: [Int]?

    init(nodes: Int) {
        drifts = Array(repeating: 0, count: nodes)
        offsets = drifts
        uptimes = Array(repeating: 0, count: nodes)
    }

    /// The bound that the nodes are configured with, in parts per million.
    ///
    /// It has a margin, because a node with a slow clock also measures the drift's duration short.
    var driftMax: UInt64 { max(500, (drifts.map(\.magnitude).max() ?? 0) * 21 / 20) }

    func clock(of machineIndex: Int) -> MachineClock {
        guard machineIndex < drifts.count else { return MachineClock() }
        return MachineClock(
            drift: drifts[machineIndex],
            offset: offsets[machineIndex],
            uptime: uptimes[machineIndex]
        )
    }

    /// Draws clocks of which any number may be wrong.
    mutating func drawAny(_ random: inout RandomSource) {
        if random.chance(perMille: 400) {
            let bound: UInt64 = random.chance(perMille: 200) ? 20_000 : 300
            drifts = drifts.map { _ in random.draw(within: bound) }
        }
        if random.chance(perMille: 400) {
            let bound =
                random.pick([50_000_000, 5_000_000_000, 3_600_000_000_000] as [UInt64]) ?? 0
            offsets = offsets.map { _ in random.draw(within: bound) }
        }
    }

    /// Draws clocks of which a majority stays within its claimed error.
    mutating func drawMinorityWrong(_ random: inout RandomSource) {
        let faultyClocks = Array(
            drifts.indices.shuffled(using: &random).prefix((drifts.count - 1) / 2)
        )
        for machineIndex in drifts.indices {
            let isFaulty = faultyClocks.contains(machineIndex)
            drifts[machineIndex] = random.draw(within: isFaulty ? 450 : 50)
            offsets[machineIndex] =
                isFaulty ? Self.wrongOffset(&random) : random.draw(within: 3_000_000)
            uptimes[machineIndex] = random.draw(0...100 * Self.day)
        }
        self.faultyClocks = faultyClocks
    }

    /// Draws an offset for a faulty clock.
    ///
    /// The offset is sometimes zero.
    static func wrongOffset(_ random: inout RandomSource) -> Int64 {
        let sizes = [0, 0, 300_000_000, 3_000_000_000, 20_000_000_000, 60 * day, 365 * day]
        let size = Int64(random.pick(sizes) ?? 0)
        return random.chance(perMille: 500) ? size : -size
    }
}

extension World {
    /// Steps a machine's system clock.
    ///
    /// If only some clocks may be wrong, it steps one of those instead.
    func stepClock(_ fault: Fault, _ machineIndex: Int, _ random: inout RandomSource) {
        if let faulty = settings.clock.faultyClocks.flatMap({ random.pick($0) }) {
            machines[faulty].clock.step(to: ClockPlan.wrongOffset(&random), at: now)
            if random.chance(perMille: 150) { restartAll(beginningWith: faulty, fault) }
            return
        }
        let bound = random.pick([20_000_000, 2_000_000_000, 3_600_000_000_000] as [UInt64]) ?? 0
        let offset = machines[machineIndex].clock.offset + random.draw(within: bound)
        machines[machineIndex].clock.step(to: offset, at: now)
    }

    /// Restarts the cluster so that one node runs alone for a while, with only its own clock.
    private func restartAll(beginningWith first: Int, _ fault: Fault) {
        for machineIndex in machines.indices {
            var outage = fault
            outage.length = machineIndex == first ? 10_000_000 : 1_000_000_000 + fault.length / 2
            ProcessFaults(world: self).endProcess(machineIndex, outage) { $0.kill(machineIndex) }
        }
    }

    /// Whether a majority of the voters' clocks has always been within its claimed error.
    var isMajorityRight: Bool {
        machines.count { !$0.clock.wasAlwaysRight(at: now) } <= wrongClocksMax
    }

    /// The latest time that a majority of the clocks may have shown, in nanoseconds since 1970.
    ///
    /// A backward step does not lower it.
    var majorityTimeMax: UInt64 {
        let errors = machines.map { $0.clock.errors(at: now).max() ?? 0 }.sorted(by: >)
        return UInt64(Int64(MachineClock.epoch + now) + errors[wrongClocksMax])
    }

    /// While nodes join and leave, a single machine can be half of the voters.
    private var wrongClocksMax: Int { settings.spares > 0 ? 0 : (settings.nodes - 1) / 2 }
}
