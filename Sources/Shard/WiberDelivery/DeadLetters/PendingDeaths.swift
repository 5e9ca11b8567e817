import WiberBase
import WiberConsumer
import WiberShardContext

/// The dead messages of one consumer, which wait for their commit and then for a ``DeathHandler``.
///
/// The lists may contain messages that are gone.
final class PendingDeaths {
    /// The time after which a handler tries again.
    static let pause = Instant.Span.milliseconds(500)

    private let context: DeliveryContext
    private unowned let topic: TopicConsumers
    private unowned let consumer: ConsumerRunner

    /// The messages whose death may not be committed.
    private var uncommitted: [Sequence] = []
    private var isAwaitingCommit = false
    /// The messages to handle at once.
    var ready = RingBuffer<Sequence>()

    init(_ consumer: ConsumerRunner, in topic: TopicConsumers) {
        context = topic.context
        self.topic = topic
        self.consumer = consumer
    }

    /// Adds new dead messages, and wakes their handler if there are any.
    func add(_ sequences: [Sequence], for handler: Routine) {
        guard !sequences.isEmpty else { return }
        uncommitted += sequences
        context.scheduler.wake(handler)
    }

    func removeAll() { (uncommitted, ready) = ([], RingBuffer()) }

    func isDead(_ sequence: Sequence) -> Bool { consumer.progress.deadLetter(sequence) != nil }

    /// Returns whether most listed messages are gone, if the handler lists `otherCount` more.
    func isMostlyDeleted(otherCount: Int = 0) -> Bool {
        uncommitted.count + ready.count + otherCount > 2 * consumer.progress.deadCount + 64
    }

    /// Forgets the messages that the topic has deleted, except for one that is ready and `kept`.
    func dropDeleted(keeping kept: Sequence? = nil) {
        uncommitted = uncommitted.filter(isDead)
        for _ in 0..<ready.count {
            if let next = ready.popFirst(), next == kept || isDead(next) { ready.append(next) }
        }
    }

    /// Makes the messages so far ready once their deaths are committed, and then wakes the handler.
    func awaitCommit(for handler: Routine) {
        guard !isAwaitingCommit, !uncommitted.isEmpty else { return }
        let deaths = uncommitted
        uncommitted = []
        if Mutant.deadCopiedBeforeCommit.isOn {
            for sequence in deaths { ready.append(sequence) }
            return
        }
        isAwaitingCommit = true
        topic.whenCommitted([consumer]) { [self] isCommitted in
            guard !handler.isCancelled else { return }
            isAwaitingCommit = false
            guard isCommitted else {
                uncommitted = deaths + uncommitted
                return context.scheduler.wake(handler, by: context.shard.now + Self.pause)
            }
            for sequence in deaths { ready.append(sequence) }
            context.scheduler.wake(handler)
        }
    }
}
