import WiberBackup
import WiberBase

/// Restores a ``QueueBackup`` to a new cluster, and checks that its moves end without a loss.
final class QueueRestore {
    private let backup: QueueBackup
    private unowned let original: World
    private let originalChecker: MoveChecker
    private let cluster: RestoredCluster
    private let checker: MoveChecker

    init(_ backup: QueueBackup, from original: World, _ originalChecker: MoveChecker) {
        self.backup = backup
        self.original = original
        self.originalChecker = originalChecker
        cluster = RestoredCluster(for: backup.captures.map(\.contents), of: original)
        checker = MoveChecker(in: cluster.world, hasImports: true)
        world.checker.moves = checker
    }

    private var world: World { cluster.world }

    /// Runs the new cluster to its end, while the time of the original one stands still.
    func run() {
        cluster.restore()
        let client = MoveClient(in: world, checker, seed: cluster.random.next())
        client.mode = .waiting
        client.live()
        world.awaitNone(MoveChecker.check) { checker.unfinishedMove(in: world) }
        checkLosses()
        checkRepeats()
        client.mode = .draining
        world.awaitNone(MoveChecker.check) { checker.remainingJob(in: world) }
        original.statistics.features.moves.restoredJobs += backup.promised?.count ?? 0
        cluster.report()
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
            let end = capture.contents.topic.nextSequence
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
}
