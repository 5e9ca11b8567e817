import WiberBase
import WiberShardContext

/// Reports the free space of all disks to their nodes, and remembers when any disk was full.
final class DiskSpace {
    /// The free bytes of a disk whose reserve is 256 MiB.
    enum Level: UInt64 {
        case ample = 50_000_000_000
        /// Publishes are refused, but jobs may still move.
        case low = 200_000_000
        /// No job can change its form.
        case exhausted = 32_000_000
    }

    private static let size: UInt64 = 100_000_000_000
    private static let reportPause: UInt64 = 50_000_000
    /// The time in which a node's decision on a full disk is committed, in nanoseconds.
    private static let aftermath: UInt64 = 5_000_000_000

    private var level: Level?
    /// The true time until which a disk is known to be full; `nil` if none has been.
    private var fullUntil: UInt64?

    /// Gives all disks this much space, also those of the nodes that start later.
    func set(_ new: Level, _ world: World) {
        let isReporting: Bool = level != nil
        level = new
        if !isReporting { report(world) }
    }

    /// Starts the random shortages, in a third of the runs with jobs, moves or workflows.
    func fillInSomeRuns(_ world: World) {
        guard [.jobs, .redrives, .workflows].contains(world.settings.scenario),
            world.settings.seed % 3 == 1
        else { return }
        fillAtRandom(seed: world.random.next(), world)
    }

    /// Fills all disks now and then, until the faults are over.
    private func fillAtRandom(seed: UInt64, _ world: World) {
        var random = RandomSource(seed: seed)
        let pause: UInt64 = random.draw(2_000_000_000...12_000_000_000)
        let length: UInt64 = random.draw(300_000_000...3_000_000_000)
        let low: Level = random.chance(perMille: 500) ? .low : .exhausted
        let next: UInt64 = random.next()
        world.after(pause) { [self] world in
            guard !world.areFaultsOver else { return }
            set(low, world)
            world.after(length) { [self] world in
                if !world.areFaultsOver { set(.ample, world) }
                fillAtRandom(seed: next, world)
            }
        }
    }

    /// Ends a shortage, if there is one.
    func free(_ world: World) { if level != nil { set(.ample, world) } }

    /// Notes that a disk is full until a true time.
    func noteFull(until time: UInt64) { fullUntil = max(fullUntil ?? 0, time) }

    /// Returns whether a full disk can explain a change that is committed at or after a true time.
    func wasFull(before time: UInt64) -> Bool {
        fullUntil.map { time <= $0 + Self.aftermath } ?? false
    }

    private func report(_ world: World) {
        guard let level else { return }
        if level != .ample { noteFull(until: world.now + Self.reportPause) }
        for machine in world.machines where machine.core != nil {
            world.onMachine(machine.index, after: 1_000) { world, machine in
                world.handle(machine.index, .diskSpace(free: level.rawValue, of: Self.size))
            }
        }
        // A node that starts with a healthy disk needs no report.
        guard level != .ample || wasFull(before: world.now) else {
            self.level = nil
            return
        }
        world.after(Self.reportPause) { [self] in report($0) }
    }
}
