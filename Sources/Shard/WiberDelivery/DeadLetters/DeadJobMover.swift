import WiberBase
import WiberBroker
import WiberConsumer
import WiberShardContext

/// Moves the jobs that a queue's consumer has given up to their dead forms, in the queue's own log
/// (docs/design/jobs.md#one-log).
///
/// While there is no space, the jobs stay dead in the consumer (docs/design/jobs.md#a-full-disk).
final class DeadJobMover: Routine, DeathHandler {
    /// Committed deaths in their order, of which some may be gone.
    private typealias Line = RingBuffer<(sequence: Sequence, since: Instant)>

    /// The number of jobs whose messages are loaded together.
    private static let prefetchMax = 256
    private static let movePause = Instant.Span.milliseconds(10)

    private let context: DeliveryContext
    private unowned let topic: TopicConsumers
    private unowned let consumer: ConsumerRunner
    private let deaths: PendingDeaths
    /// The two kinds of death have different obstacles, so neither waits behind the other.
    private var failed = Line()
    private var expired = Line()

    init(_ consumer: ConsumerRunner, in topic: TopicConsumers) {
        context = topic.context
        self.topic = topic
        self.consumer = consumer
        deaths = PendingDeaths(consumer, in: topic)
        super.init()
        owner = topic.account
    }

    private var jobs: JobKeeper { context.lower.broker.jobs }

    func add(_ sequences: [Sequence]) { deaths.add(sequences, for: self) }

    func explain(_ info: inout ConsumerInfo) {
        let purpose = jobs.mover.purpose(ofDeathBy: .exhausted, topic.slot)
        if consumer.progress.deadCount > 0, let text = jobs.mover.obstacle(to: purpose, topic.slot)
        {
            info.setDeadLetterProblem(text)
        }
        // A new leader cannot tell a job that has just moved from one that was deleted.
        info.deadLetters.counts.lost = 0
    }

    override func run() {
        guard consumer.progress.deadCount > 0 else {
            failed = Line()
            expired = Line()
            return deaths.removeAll()
        }
        if deaths.isMostlyDeleted(otherCount: failed.count + expired.count) { dropDeleted() }
        guard topic.mayDeliver else { return wait(PendingDeaths.pause) }
        deaths.awaitCommit(for: self)
        while let sequence = deaths.ready.popFirst() {
            guard let letter = consumer.progress.deadLetter(sequence) else { continue }
            let entry = (sequence, context.shard.now)
            if letter.cause.isExpiry { expired.append(entry) } else { failed.append(entry) }
        }
        // The ends must be in the log before the state entry that finishes their jobs.
        defer {
            context.lower.broker.commits.finishChunk(topic.slot)
            jobs.discarder.logRemovals(topic.slot)
        }
        advance(&failed)
        advance(&expired)
    }

    private func dropDeleted() {
        func keepDead(in line: inout Line) {
            for _ in 0..<line.count {
                if let next = line.popFirst(), deaths.isDead(next.sequence) { line.append(next) }
            }
        }
        deaths.dropDeleted()
        keepDead(in: &failed)
        keepDead(in: &expired)
    }

    private func wait(_ span: Instant.Span) {
        context.scheduler.wake(self, by: context.shard.now + span)
    }

    /// Ends the jobs of a line, until one of them must wait.
    private func advance(_ line: inout Line) {
        while let (sequence, since) = line.first {
            guard context.scheduler.hasBudget else { return context.scheduler.yield(self) }
            context.scheduler.charge(steps: 64)
            switch end(sequence, deadSince: since) {
            case .removed: line.popFirst()
            case .kept: return wait(PendingDeaths.pause)
            case .later:
                let next = (0..<min(line.count, Self.prefetchMax)).map { line[$0].sequence }
                jobs.mover.prefetch(next, topic.slot)
                return wait(Self.movePause)
            }
        }
    }

    /// Removes a job's ready form, and stores its dead one unless that would have to go at once.
    private func end(_ sequence: Sequence, deadSince since: Instant) -> JobDiscarder.Outcome {
        guard let letter = consumer.progress.deadLetter(sequence) else { return .removed }
        let slot = topic.slot
        let purpose = jobs.mover.purpose(ofDeathBy: letter.cause, slot)
        guard jobs.mover.obstacle(to: purpose, slot) == nil,
            !letter.cause.isExpiry || !jobs.discarder.dropsExpired(slot)
        else {
            guard purpose == .death else { return .kept }
            let wait = context.shard.now.since(since)
            return jobs.discarder.discard(sequence, cause: letter.cause, after: wait, slot)
        }
        switch jobs.mover.move(sequence, to: .dead(letter), slot) {
        case .moved:
            context.counters.deadLetters += 1
            consumer.didCopyDeadLetter(sequence)
        case .gone: break
        case .later: return .later
        }
        return .removed
    }
}
