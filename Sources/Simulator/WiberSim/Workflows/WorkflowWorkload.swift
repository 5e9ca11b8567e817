import WiberBase

/// The clients and the backups of the scenario `workflows`, and the checks at the end of a run.
final class WorkflowWorkload {
    /// A capture of the queue, and the jobs that had a message throughout, by their origins.
    private typealias Backup = (capture: TopicCapture, promised: Set<Sequence>)

    private static let millisecond: UInt64 = 1_000_000
    /// The number of backups that are restored.
    private static let restoresMax: Int = 2

    private unowned let world: World
    private let checker: WorkflowChecker
    private let client: WorkflowClient
    private var random: RandomSource
    private var backups: [Backup] = []

    /// Starts the clients, which first create the queue.
    init(in world: World) {
        self.world = world
        random = RandomSource(seed: world.random.next())
        let planner = WorkflowPlanner(in: world, seed: random.next())
        checker = WorkflowChecker(in: world, planner, hasImports: false)
        world.checker.workflows = checker
        client = WorkflowClient(in: world, checker, seed: random.next())
        client.creation = WorkflowQueue.creation(seed: world.settings.seed)[...]
        client.live()
        watchReplicas()
        backUpLater()
        for machine in world.machines where machine.levels.max < .release05 {
            world.after(random.draw(1_000...12_000) * Self.millisecond) {
                $0.changeRelease(machine, to: .supported)
            }
        }
    }

    private func watchReplicas() {
        checker.log(in: world).forms.checkReplicas(of: WorkflowQueue.name, world)
        world.after(100 * Self.millisecond) { [self] _ in watchReplicas() }
    }

    private func backUpLater() {
        world.after(random.draw(3_000...12_000) * Self.millisecond) { [self] world in
            guard !world.areFaultsOver else { return }
            backUpLater()
            guard client.creation.isEmpty else { return }
            let before: Set<Sequence> = storedOrigins
            let machineIndex: Int = random.index(below: world.settings.nodes)
            TopicCapture.take(of: WorkflowQueue.name, on: machineIndex, world) { [self] capture in
                guard let capture else { return }
                backups.append((capture, before.intersection(storedOrigins)))
                world.statistics.backups += 1
            }
        }
    }

    /// A job that ends on a full disk has no message until its record is written.
    private var storedOrigins: Set<Sequence> {
        let runs: [WorkflowRun] = checker.log(in: world).runs.filter { !$0.hasLostMessage }
        return Set(runs.flatMap(\.members).map(\.origin))
    }

    // MARK: The end of a run

    /// Lets the logs come to rest, so that the replicas can be compared.
    func pause() { client.mode = .waiting }

    /// Checks that no job stays blocked without a reason, and that workers can finish all workflows.
    func finish() {
        guard world.checker.violation == nil else { return }
        world.awaitNone(WorkflowChecker.livenessCheck) {
            client.creation.isEmpty ? nil : "the queue is not created: \(client.refusal)"
        }
        world.awaitNone(ReplacementChecker.check) { checker.replacements?.blockedJob }
        world.awaitNone(WorkflowChecker.livenessCheck) { checker.stalledJob(in: world) }
        client.drain()
        client.mode = .waiting
        for backup in backups.shuffled(using: &random).prefix(Self.restoresMax)
        where world.checker.violation == nil {
            restore(backup)
        }
    }

    /// Checks that the workflows of a backup go on in a new cluster, under the same rules.
    private func restore(_ backup: Backup) {
        let cluster = RestoredCluster(for: [backup.capture], of: world)
        let restored = WorkflowChecker(in: cluster.world, checker.planner, hasImports: true)
        cluster.world.checker.workflows = restored
        cluster.restore()
        let runs: [WorkflowRun] = restored.log(in: cluster.world).runs
        if let lost = backup.promised.subtracting(runs.flatMap(\.members).map(\.origin)).min() {
            let text: String = "the job from sequence \(lost) is lost"
            let run: WorkflowRun? = checker.log(in: world).runs.first {
                $0.member(from: lost) != nil
            }
            restored.fail(run?.describe(text) ?? text)
        }
        let client = WorkflowClient(in: cluster.world, restored, seed: cluster.random.next())
        client.mode = .waiting
        client.live()
        cluster.world.awaitNone(WorkflowChecker.livenessCheck) {
            restored.stalledJob(in: cluster.world)
        }
        client.drain()
        checker.counts.startedAfterImport += restored.counts.startedAfterImport
        cluster.report()
    }
}
