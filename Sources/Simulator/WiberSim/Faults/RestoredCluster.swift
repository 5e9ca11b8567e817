import WiberBackup
import WiberBase
import WiberShardContext

/// A new cluster that restores topics while it crashes, after the run of the original one.
final class RestoredCluster {
    private static let millisecond: UInt64 = 1_000_000
    /// The time from the cluster's start to the end of its faults, in nanoseconds.
    private static let faultTime: UInt64 = 4_000 * millisecond

    let world: World
    var random: RandomSource
    private unowned let original: World
    private let captures: [TopicCapture]
    /// The commands that have yet to succeed.
    private var commands: ArraySlice<AdminCommand> = []
    private var lastAnswer: String = ""

    init(for captures: [TopicCapture], of original: World) {
        self.original = original
        self.captures = captures
        random = RandomSource(seed: original.random.next())
        var settings = Settings(seed: random.next(), nodes: random.chance(perMille: 200) ? 3 : 1)
        settings.scenario = original.settings.scenario
        world = World(settings, trace: original.trace.branch(named: "restored"))
    }

    /// Runs until the topics are restored, while the time of the original cluster stands still.
    func restore() {
        world.run(until: original.now)
        for index in world.machines.indices { world.start(index) }
        scheduleFaults()
        commands = captures.shuffled(using: &random).flatMap(commands(for:))[...]
        sendNext()
        world.run(until: world.now + Self.faultTime)
        FaultInjector(world: world).healAll()
        world.awaitNone("restore") { commands.isEmpty ? nil : "it does not end: \(lastAnswer)" }
    }

    /// Adds the cluster's hash and its violation to the original run.
    func report() {
        original.trace.mix(world.trace.hash)
        original.statistics.restores += 1
        guard let found = world.checker.violation else { return }
        let ends: [String] = captures.map { "\($0.name) before \($0.topic.nextSequence)" }
        let text: String = "after the restore of \(ends.joined(separator: ", ")): \(found.text)"
        original.checker.now = original.now
        original.checker.require(false, found.check, text)
    }

    private func scheduleFaults() {
        let kinds: [Fault.Kind] = [.kill, .powerCut, .powerCutAll, .crashAtEffect, .transfer]
        var faults = FaultPlan(drawing: world.settings).faults.filter { kinds.contains($0.kind) }
        for index in faults.indices { faults[index].at += world.now - FaultPlan.start }
        FaultInjector(world: world).schedule(FaultPlan(faults: faults))
    }

    private func commands(for capture: TopicCapture) -> [AdminCommand] {
        let name: String = capture.name
        var topic = capture.topic.restored(as: name)
        topic.replicas = world.settings.nodes
        return [.createTopic(topic)] + capture.blocks.map { .importBlock(topic: name, $0) }
            + [.finishRestore(topic: name)]
    }

    private func sendNext() {
        guard let command = commands.first else { return }
        world.ask(random.index(below: world.settings.nodes), command) { [self] world, outcome in
            lastAnswer = "\(outcome)"
            var isDone: Bool = outcome == .done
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
}
