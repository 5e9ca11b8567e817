import WiberBase
import WiberBroker
import WiberConsumer
import WiberShardContext

/// Moves the jobs that a queue's consumer has given up to their dead forms, in the queue's own log
/// (docs/design/jobs.md#one-log).
final class DeadJobMover: Routine, DeathHandler {
    /// The number of jobs whose messages are loaded together.
    private static let prefetchMax = 256
    private static let movePause = Instant.Span.milliseconds(10)

    private let context: DeliveryContext
    private unowned let topic: TopicConsumers
    private unowned let consumer: ConsumerRunner
    private let deaths: PendingDeaths

    init(_ consumer: ConsumerRunner, in topic: TopicConsumers) {
        context = topic.context
        self.topic = topic
        self.consumer = consumer
        deaths = PendingDeaths(consumer, in: topic)
        super.init()
        owner = topic.account
    }

    func add(_ sequences: [Sequence]) { deaths.add(sequences, for: self) }

    func explain(_ info: inout ConsumerInfo) {
        if let problem { info.setDeadLetterProblem(problem) }
        // A new leader cannot tell a job that has just moved from one that was deleted.
        info.deadLetters.counts.lost = 0
    }

    override func run() {
        guard consumer.progress.deadCount > 0 else { return deaths.removeAll() }
        if deaths.isMostlyDeleted() { deaths.dropDeleted() }
        guard topic.mayDeliver else { return runLater() }
        deaths.awaitCommit(for: self)
        moveReady()
    }

    private var problem: String? {
        guard consumer.progress.deadCount > 0 else { return nil }
        return context.lower.broker.jobs.mover.obstacle(isDeath: true, topic.slot)
    }

    private func runLater() {
        context.scheduler.wake(self, by: context.shard.now + PendingDeaths.pause)
    }

    private func moveReady() {
        let broker = context.lower.broker
        // The moves must be in the log before the state entry that finishes their jobs.
        defer { broker.commits.finishChunk(topic.slot) }
        while let sequence = deaths.ready.first {
            guard context.scheduler.hasBudget else { return context.scheduler.yield(self) }
            context.scheduler.charge(steps: 64)
            if let letter = consumer.progress.deadLetter(sequence) {
                guard problem == nil else { return runLater() }
                let outcome = broker.jobs.mover.move(sequence, to: .dead(letter), topic.slot)
                guard outcome != .later else {
                    let next = (0..<min(deaths.ready.count, Self.prefetchMax)).map {
                        deaths.ready[$0]
                    }
                    broker.jobs.mover.prefetch(next, topic.slot)
                    return context.scheduler.wake(self, by: context.shard.now + Self.movePause)
                }
                if outcome == .moved {
                    context.counters.deadLetters += 1
                    consumer.didCopyDeadLetter(sequence)
                }
            }
            deaths.ready.popFirst()
        }
    }
}
