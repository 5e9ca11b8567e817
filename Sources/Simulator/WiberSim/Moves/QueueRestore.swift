import WiberBackup
import WiberBase
import WiberShardContext

/// Restores a ``QueueBackup`` to a new cluster, and checks that its moves end without a loss.
final class QueueRestore {
    private static let millisecond: UInt64 = 1_000_000
    /// The time from the cluster's start to the end of its faults, in nanoseconds.
    private static let faultTime = 4_000 * millisecond

    private let backup: QueueBackup
    private unowned let original: World
    private let originalChecker: MoveChecker
    private let world: World
    private let checker: MoveChecker
    private var random: RandomSource
    /// The commands that have yet to succeed.
    private var commands: ArraySlice<AdminCommand> = []
    private var lastAnswer = ""

    init(_ backup: QueueBackup, from original: World, _ originalChecker: MoveChecker) {
        self.backup = backup
        self.original = original
        self.originalChecker = originalChecker
        random = RandomSource(seed: original.random.next())
        var settings = Settings(seed: random.next(), nodes: random.chance(perMille: 200) ? 3 : 1)
        settings.scenario = .redrives
        world = World(settings, trace: original.trace.branch(named: "restored"))
        checker = MoveChecker(in: world, hasImports: true)
        world.checker.moves = checker
    }

    /// Runs the new cluster to its end, while the time of the original one stands still.
    func run() {
        world.run(until: original.now)
        for index in world.machines.indices { world.start(index) }
        scheduleFaults()
        commands = backup.captures.shuffled(using: &random).flatMap(commands(for:))[...]
        sendNext()
        world.run(until: world.now + Self.faultTime)
        FaultInjector(world: world).healAll()
        world.awaitNone("restore") { commands.isEmpty ? nil : "it does not end: \(lastAnswer)" }
        let client = MoveClient(in: world, checker, seed: random.next())
        client.mode = .waiting
        client.live()
        world.awaitNone(MoveChecker.check) { checker.unfinishedMove(in: world) }
        checkLosses()
        checkRepeats()
        client.mode = .draining
        world.awaitNone(MoveChecker.check) { checker.remainingJob(in: world) }
        report()
    }

    private func scheduleFaults() {
        let kinds: [Fault.Kind] = [.kill, .powerCut, .powerCutAll, .crashAtEffect, .transfer]
        var faults = FaultPlan(drawing: world.settings).faults.filter { kinds.contains($0.kind) }
        for index in faults.indices { faults[index].at += world.now - FaultPlan.start }
        FaultInjector(world: world).schedule(FaultPlan(faults: faults))
    }

    private func commands(for capture: QueueBackup.Capture) -> [AdminCommand] {
        let name = capture.queue.name
        var topic = capture.topic.restored(as: name)
        topic.replicas = world.settings.nodes
        return [.createTopic(topic)] + capture.blocks.map { .importBlock(topic: name, $0) }
            + [.finishRestore(topic: name)]
    }

    private func sendNext() {
        guard let command = commands.first else { return }
        world.ask(random.index(below: world.settings.nodes), command) { [self] world, outcome in
            lastAnswer = "\(outcome)"
            var isDone = outcome == .done
            // An earlier attempt has succeeded.
            if case .finishRestore = command, lastAnswer.contains("not being restored") {
                isDone = true
            }
            if isDone { commands.removeFirst() }
            world.after(random.draw(1...(isDone ? 100 : 200)) * Self.millisecond) { [self] _ in
                sendNext()
            }
        }
    }

    private func checkLosses() {
        let entries = MoveQueue.allCases.flatMap { checker.log(of: $0, in: world).entries }
        guard let lost = backup.promised?.subtracting(entries.map(\.number)).min() else { return }
        let history = originalChecker.history(of: lost)
        checker.fail("job \(lost) is in no queue. Its original messages: \(history)")
    }

    /// Checks that no job arrives again which its destination had taken before its capture.
    private func checkRepeats() {
        guard !backup.hasRecalls, checker.recallCount(in: world) == 0 else { return }
        for capture in backup.captures {
            let end = capture.topic.nextSequence
            let old = originalChecker.log(of: capture.queue, in: original).arrivals
            for new in checker.log(of: capture.queue, in: world).arrivals where new.sequence >= end
            {
                guard old.contains(where: { $0.sequence < end && $0.arrival == new.arrival }) else {
                    continue
                }
                let history = originalChecker.history(of: new.number)
                checker.fail("job \(new.number) arrives again. Its original messages: \(history)")
            }
        }
    }

    private func report() {
        original.trace.mix(world.trace.hash)
        original.statistics.restores += 1
        original.statistics.features.moves.restoredJobs += backup.promised?.count ?? 0
        guard let found = world.checker.violation else { return }
        let ends = backup.captures.map { "\($0.queue.name) before \($0.topic.nextSequence)" }
        let text = "after the restore of \(ends.joined(separator: ", ")): \(found.text)"
        original.checker.now = original.now
        original.checker.require(false, found.check, text)
    }
}
