import WiberBase
import WiberBroker
import WiberReplica
import WiberShardContext

/// Reads the messages whose keys a consumer needs, apart from those that it delivers.
///
/// A routine waits for one disk read at a time. With a routine of its own, reading ahead neither holds up
/// deliveries nor waits for them.
final class KeyReader: Routine {
    private let context: DeliveryContext
    private let slot: GroupSlot
    private weak var consumer: Routine?
    /// The chunk of the last message, which is kept until the run ends.
    private var cursor: MessageCursor?

    init(for consumer: Routine, _ slot: GroupSlot, _ context: DeliveryContext) {
        (self.consumer, self.slot, self.context) = (consumer, slot, context)
        super.init()
        owner = consumer.owner
    }

    /// Lends a message to `body`, or returns `false` and wakes the consumer once it is read.
    func withMessage(at sequence: Sequence, readsAhead: Bool, _ body: (Message) -> Void) -> Bool {
        if cursor?.contains(sequence) != true {
            cursor = context.cache.cursor(at: sequence, slot, readsAhead: readsAhead, for: self)
            guard cursor != nil else { return false }
        }
        cursor?.move(to: sequence)
        if cursor?.withMessage(of: slot, in: context.lower.replicas.groups, body) == true {
            return true
        }
        context.cache.retryLater(self)
        return false
    }

    func endRun() { cursor = nil }

    override func run() { if let consumer { context.scheduler.wake(consumer) } }
}
