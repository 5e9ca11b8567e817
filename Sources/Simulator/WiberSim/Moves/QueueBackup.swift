import WiberBase
import WiberMeta
import WiberShardContext

/// A backup of all ``MoveQueue``s, which takes a hold as `wiber backup` does.
final class QueueBackup {
    /// The backup of one queue.
    struct Capture {
        let queue: MoveQueue
        let contents: TopicCapture
    }

    private static let millisecond: UInt64 = 1_000_000

    /// The complete captures, in their order.
    private(set) var captures: [Capture] = []
    /// The jobs that were unfinished throughout; `nil` unless the backup has succeeded.
    private(set) var promised: Set<Int>?
    /// Whether a departing job has stayed in its queue during the backup, which can repeat others.
    private(set) var hasRecalls = false
    private(set) var isOver = false

    private unowned let world: World
    private let checker: MoveChecker
    private let hold: BackupHolds.Hold
    private var random: RandomSource
    private var unfinished: Set<Int> = []
    private var recallCount = 0

    /// Starts the backup, which leaves its hold to the cluster if the faults end first.
    init(in world: World, _ checker: MoveChecker, seed: UInt64) {
        self.world = world
        self.checker = checker
        random = RandomSource(seed: seed)
        let account: AccountName? = random.chance(perMille: 500) ? .global : nil
        hold = BackupHolds.Hold(id: random.next(), account: account)
        change(.begin) { [self] in
            unfinished = checker.unfinished
            recallCount = checker.recallCount(in: world)
            captureNext()
        }
    }

    /// Repeats a change of the hold on random nodes, until it succeeds or is refused.
    private func change(_ step: BackupHolds.Change, then: @escaping () -> Void) {
        guard !isAbandoned else { return }
        world.ask(random.index(below: world.settings.nodes), .note(.hold(hold, step))) {
            [self] _, outcome in
            if outcome == .done { return then() }
            if step == .renew, outcome.refusal?.contains("Run it again") == true { return end() }
            later(50...100) { [self] in change(step, then: then) }
        }
    }

    /// Whether the client has died, so that its hold must expire.
    private var isAbandoned: Bool { world.areFaultsOver && world.settings.seed % 8 == 5 }

    private func later(_ milliseconds: ClosedRange<UInt64>, _ action: @escaping () -> Void) {
        world.after(random.draw(milliseconds) * Self.millisecond) { _ in action() }
    }

    private func captureNext() {
        guard !world.areFaultsOver else { return end() }
        let missing = MoveQueue.allCases.filter { queue in !captures.contains { $0.queue == queue }
        }
        guard let queue = random.pick(missing) else { return renew() }
        let machineIndex = random.index(below: world.settings.nodes)
        TopicCapture.take(of: queue.name, on: machineIndex, world) { [self] contents in
            guard let contents else { return later(10...50, captureNext) }
            captures.append(Capture(queue: queue, contents: contents))
            later(captures.count < MoveQueue.allCases.count ? 0...1_500 : 0...0, captureNext)
        }
    }

    private func renew() {
        let kept = unfinished.intersection(checker.unfinished)
        hasRecalls = checker.recallCount(in: world) != recallCount
        change(.renew) { [self] in
            promised = kept
            world.statistics.backups += 1
            end()
        }
    }

    private func end() { change(.end) { [self] in isOver = true } }
}
