import WiberBase
import WiberNode
import WiberRaft

/// A cluster in one thread, on simulated time: everything that happens follows from the seed.
///
/// The nodes are the ones that ship: ``ShardCore``, log, recovery and all; clock, network, disk and
/// chance are simulated.
package final class World {
    typealias Action = (World) -> Void

    let settings: Settings
    var random: RandomSource
    /// True time, in nanoseconds since the start.
    private(set) var now: UInt64 = 1_000_000_000
    var machines: [Machine] = []
    var links: [Link] = []
    /// How many partitions block a direction: from · count + to.
    var blocks: [Int] = []
    var clients: [SimClient] = []
    let checker = SafetyChecker()
    var references = ReferenceNodes()
    let archive = SimArchive()
    /// Its own chance, so that all else is as it was before there was an archive.
    var archiveRandom: RandomSource
    let ledger: Ledger
    var trace: TraceRecorder
    var statistics = Statistics()
    /// Whether faults are over: nobody restarts or is hurt any more by what is still planned.
    var isQuiet = false
    /// Somebody has asked for the messages of `short` before this one to go.
    var purged = Sequence(1)
    /// What people may be told is done, by the numbers of their commands.
    var promises: [UInt64: CommandPromise] = [:]
    /// Who waits for an answer, by the number of the command, and how many there were.
    var questions: [UInt64: (World, AdminOutcome) -> Void] = [:]
    var questionCount: UInt64 = 0
    /// Topics that are being made from backups.
    var restoresUnderWay = 0
    /// The memory of a turn's effects, for the next one.
    var usedEffects: [ShardEffect] = []
    /// Watches the run for an interactive guide, and never changes it.
    weak var guide: GuideRun?
    private var agenda = Agenda<Action>()

    init(_ settings: Settings, trace: TraceRecorder = TraceRecorder()) {
        ledger = Ledger(shortWindow: settings.shortWindow)
        if let floor = settings.keysFloor { ledger.raiseFloor("keys", to: floor) }
        self.settings = settings
        self.trace = trace
        archiveRandom = RandomSource(seed: settings.seed &* 31 &+ 5)
        random = RandomSource(seed: settings.seed &* 0x9e37_79b9 &+ 17)
        let count = settings.nodes + settings.spares
        blocks = Array(repeating: 0, count: count * count)
        for place in 0..<count {
            let machine = Machine(place: place, seed: random.next())
            machine.clock = settings.clock.clock(of: place)
            if place >= settings.nodes {
                machine.isUnborn = true
                machine.id = .zero
            }
            machines.append(machine)
        }
        drawLevels()
    }

    // MARK: Time

    func at(_ time: UInt64, _ action: @escaping Action) { agenda.add(action, at: max(time, now)) }

    func after(_ span: UInt64, _ action: @escaping Action) { agenda.add(action, at: now &+ span) }

    /// Runs until `end`, or until something is violated.
    func run(until end: UInt64) {
        while checker.violation == nil, let next = agenda.nextTime, next <= end { runNext() }
        now = max(now, end)
    }

    /// Runs until something holds; returns whether it did within a time, in nanoseconds.
    func run(within span: UInt64, until condition: () -> Bool) -> Bool {
        let end = now + span
        var nextLook = now
        while checker.violation == nil {
            if now >= nextLook {
                if condition() { return true }
                nextLook = now + 10_000_000
            }
            guard let next = agenda.nextTime, next <= end else {
                now = end
                return condition()
            }
            runNext()
        }
        return false
    }

    /// Runs the next action that is due by `end`, even after a violation; `false` if there is none.
    func step(until end: UInt64) -> Bool {
        guard let next = agenda.nextTime, next <= end else {
            now = max(now, end)
            return false
        }
        runNext()
        return true
    }

    private func runNext() {
        guard let (time, action) = agenda.popFirst() else { return }
        now = max(now, time)
        statistics.events += 1
        action(self)
    }

    // MARK: Machines

    /// Lets something happen later, unless the process has ended by then.
    func onMachine(
        _ place: Int,
        after span: UInt64,
        _ action: @escaping (World, Machine) -> Void
    ) {
        let epoch = machines[place].epoch
        after(span) { world in
            let machine = world.machines[place]
            guard machine.epoch == epoch else { return }
            guard machine.isPaused else {
                return machine.core == nil ? () : action(world, machine)
            }
            machine.waiting.append { world in
                let machine = world.machines[place]
                guard machine.epoch == epoch, machine.core != nil else { return }
                action(world, machine)
            }
        }
    }

    /// Does something now, or when the machine's pause is over.
    func whenAwake(_ place: Int, _ action: @escaping Action) {
        if machines[place].isPaused {
            machines[place].waiting.append(action)
        } else {
            action(self)
        }
    }

    /// Machines that hold data and can run, and belong to the cluster.
    var sound: [Machine] { members.filter { $0.refusal == nil && !isStranded($0) } }

    /// The machine that leads a topic in the newest term, if one does.
    func leader(of topic: String) -> Int? {
        var best: (place: Int, term: Term)?
        for machine in machines {
            guard let view = machine.core?.view(of: topic), view.role == .leader,
                view.term > best?.term ?? .zero
            else { continue }
            best = (machine.place, view.term)
        }
        return best?.place
    }
}
