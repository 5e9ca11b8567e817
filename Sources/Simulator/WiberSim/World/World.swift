import WiberBase
import WiberNode
import WiberRaft
import WiberRaftReference
import WiberShardContext

/// A cluster that runs in one thread on simulated time.
///
/// The seed determines every event.
///
/// The nodes run the production code, including ``ShardCore``, the log and recovery. The clock, the
/// network, the disks and the random source are simulated.
package final class World {
    package typealias Action = (World) -> Void

    let settings: Settings
    var random: RandomSource
    /// True time, in nanoseconds since the start.
    package var now: UInt64 { leading?.clock ?? clock }
    private var clock: UInt64 = 1_000_000_000
    /// The cluster whose clock and queue of events this one shares, if it is the second of two.
    private(set) unowned var leading: World?
    /// The link between the clusters of the scenarios `regions`, `failover` and `users`.
    weak var wideLink: WideLink?
    package var machines: [Machine] = []
    package private(set) lazy var network = SimNetwork(self)
    var clients: [SimClient] = []
    let checker = SafetyChecker()
    /// The users and imports of the scenarios with accounts; `nil` in all others.
    let sharing: SharingPlan?
    var references = ReferenceNodes()
    let archive = SimArchive()
    let diskSpace = DiskSpace()
    var archiveFaults: ArchiveFaults
    let history: ClientHistory
    var trace: TraceRecorder
    var statistics = Statistics()
    /// Whether the fault phase is over.
    ///
    /// Faults that are still scheduled then have no effect.
    var areFaultsOver = false
    /// The pending `crashInWrite` or `crashInIndex` fault of each machine.
    var writeCrashes: [Int: Fault] = [:]
    /// The highest sequence before which a purge of the topic `short` was requested.
    var purged = Sequence(1)
    /// The fact that must be committed when each admin command succeeds, by token.
    var promises: [UInt64: CommandPromise] = [:]
    /// The callbacks of pending admin requests, by token.
    var pendingRequests: [UInt64: (World, AdminOutcome) -> Void] = [:]
    var requestCount: UInt64 = 0
    /// The last answer to each restore that has not ended, by the name of its topic.
    var restoresInProgress: [String: String] = [:]
    /// An empty buffer that each turn reuses for its effects.
    var usedEffects: [ShardEffect] = []
    /// Watches the run for an interactive guide, and never changes it.
    package weak var observer: (any WorldObserver)?
    private var eventQueue = EventQueue<Action>()

    package init(_ settings: Settings, trace: TraceRecorder = TraceRecorder()) {
        history = ClientHistory(shortWindow: settings.shortWindow)
        if let hold = settings.keysHold { history.raiseHold("keys", to: hold) }
        self.settings = settings
        // A primary and its standby have the accounts of an edge, which import nothing.
        let region = settings.scenario.hasTwin ? Region.edge : settings.region
        let hasAccounts = [.accounts, .http, .mixed].contains(settings.scenario) || region != nil
        sharing = hasAccounts ? SharingPlan(region, in: settings.scenario) : nil
        self.trace = trace
        archiveFaults = ArchiveFaults(random: RandomSource(seed: settings.seed &* 31 &+ 5))
        random = RandomSource(seed: settings.seed &* 0x9e37_79b9 &+ 17)
        for machineIndex in 0..<settings.nodes + settings.spares {
            let machine = Machine(index: machineIndex, seed: random.next())
            machine.clock = settings.clock.clock(of: machineIndex)
            if machineIndex >= settings.nodes {
                machine.isUnusedSpare = true
                machine.id = .zero
            }
            machines.append(machine)
        }
        drawLevels()
    }

    // MARK: Time

    /// Makes this cluster run on the time of another one, which also reports its violations.
    func follow(_ other: World, as name: String) {
        leading = other
        trace = other.trace.branch(named: name)
        (checker.isolation, checker.regions) = (other.checker.isolation, other.checker.regions)
    }

    func at(_ time: UInt64, _ action: @escaping Action) {
        guard let leading else { return eventQueue.add(action, at: max(time, now)) }
        leading.at(time) { [self] leading in
            action(self)
            guard let found = checker.violation else { return }
            leading.checker.require(false, found.check, "in the second cluster, \(found.text)")
        }
    }

    package func after(_ span: UInt64, _ action: @escaping Action) {
        guard leading == nil else { return at(now &+ span, action) }
        eventQueue.add(action, at: now &+ span)
    }

    /// Runs until `end`, or until a check fails.
    func run(until end: UInt64) {
        while checker.violation == nil, let next = eventQueue.nextTime, next <= end { runNext() }
        clock = max(now, end)
    }

    /// Runs until `condition` holds, and returns whether it did within `span` nanoseconds.
    func run(within span: UInt64, until condition: () -> Bool) -> Bool {
        let end = now + span
        var nextCheck = now
        while checker.violation == nil {
            if now >= nextCheck {
                if condition() { return true }
                nextCheck = now + 10_000_000
            }
            guard let next = eventQueue.nextTime, next <= end else {
                clock = end
                return condition()
            }
            runNext()
        }
        return false
    }

    /// Runs the next action that is due by `end`, even after a violation.
    ///
    /// Returns `false` if there is none.
    package func step(until end: UInt64) -> Bool {
        guard let next = eventQueue.nextTime, next <= end else {
            clock = max(now, end)
            return false
        }
        runNext()
        return true
    }

    private func runNext() {
        guard let (time, action) = eventQueue.popFirst() else { return }
        clock = max(now, time)
        statistics.events += 1
        action(self)
    }

    // MARK: Machines

    /// Schedules an action for the current process.
    ///
    /// It is deferred during a pause, and dropped if the process stops.
    package func onMachine(
        _ machineIndex: Int,
        after span: UInt64,
        _ action: @escaping (World, Machine) -> Void
    ) {
        let epoch = machines[machineIndex].epoch
        after(span) { world in
            let machine = world.machines[machineIndex]
            guard machine.epoch == epoch else { return }
            guard machine.isOccupied else {
                return machine.core == nil ? () : action(world, machine)
            }
            machine.waiting.append { world in
                let machine = world.machines[machineIndex]
                guard machine.epoch == epoch, machine.core != nil else { return }
                action(world, machine)
            }
        }
    }

    /// Runs an action now, or when the machine's pause or turn ends.
    func whenResumed(_ machineIndex: Int, _ action: @escaping Action) {
        if machines[machineIndex].isOccupied {
            machines[machineIndex].waiting.append(action)
        } else {
            action(self)
        }
    }

    /// The members that are able to run.
    ///
    /// Machines that refuse to start, or are stranded, are left out.
    var healthyMachines: [Machine] { members.filter { $0.refusal == nil && !isStranded($0) } }

    /// The index of the machine that leads a topic in the newest term, if any.
    package func leader(of topic: String) -> Int? {
        var best: (index: Int, term: Term)?
        for machine in machines {
            guard let view = machine.core?.inspector.view(of: topic), view.role == .leader,
                view.term > best?.term ?? .zero
            else { continue }
            best = (machine.index, view.term)
        }
        return best?.index
    }
}
