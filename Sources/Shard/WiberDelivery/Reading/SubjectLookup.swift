import WiberBase
import WiberBroker
import WiberConsumer
import WiberReplica
import WiberShardContext
import WiberTopic

/// Finds the subjects of a page of unacknowledged messages, as far as a short time allows.
final class SubjectLookup: Routine {
    /// The time for all reads, after which the remaining messages get no subject.
    private static let timeMax = Instant.Span.seconds(1)
    /// The bytes of a subject that are kept.
    private static let lengthMax = 1_024

    private let context: DeliveryContext
    private let slot: GroupSlot
    /// The consumer, with whose end the slot may get another topic.
    private let consumer: ConsumerRunner
    private let deadline: Instant
    private let completion: ([UnackedMessage]) -> Void
    private var messages: [UnackedMessage]
    /// The number of messages that were looked up.
    private var count = 0

    init(
        _ messages: [UnackedMessage],
        of consumer: ConsumerRunner,
        _ slot: GroupSlot,
        _ context: DeliveryContext,
        completion: @escaping ([UnackedMessage]) -> Void
    ) {
        self.messages = messages
        self.consumer = consumer
        self.slot = slot
        self.context = context
        self.completion = completion
        deadline = context.shard.now + Self.timeMax
        super.init()
        owner = consumer.owner
    }

    override func run() {
        while count < messages.count, !consumer.isCancelled, context.shard.now < deadline {
            guard lookUpNext() else { return context.scheduler.wake(self, by: deadline) }
            count += 1
            guard context.scheduler.hasBudget else { return context.scheduler.yield(self) }
        }
        context.scheduler.cancel(self)
        completion(messages)
    }

    /// Returns `false` if the message must first be read from disk.
    private func lookUpNext() -> Bool {
        let (groups, sequence) = (context.lower.replicas.groups, Sequence(messages[count].sequence))
        guard groups.withTopic(slot, { $0.firstKept(from: sequence) }) == sequence else {
            return true
        }
        guard var cursor = context.cache.cursor(at: sequence, slot, readsAhead: false, for: self)
        else { return false }
        context.scheduler.charge(bytes: 4 * Self.lengthMax)
        guard cursor.contains(sequence) else { return true }
        cursor.move(to: sequence)
        _ = cursor.withMessage(of: slot, in: groups) { message in
            let body: MessageBody = consumer.host.opened(message).body
            let subject = body.subject.map { Array($0.prefix(Self.lengthMax)) }
            messages[count].subject = String(
                decoding: subject ?? groups[slot].ownSubject,
                as: UTF8.self
            )
        }
        return true
    }
}
