public import WiberBase

/// The topic and the clients, as a ``Dispatcher`` sees them.
///
/// All facts about the topic are those of the applied log, except for the uncommitted jobs, whose
/// messages and keys can be read too. No method may call the dispatcher.
public protocol DispatchHost: AnyObject {
    /// The monotonic time.
    var now: Instant { get }
    /// The cluster time.
    var time: Timestamp { get }
    /// Whether consumers may take more memory.
    var hasMemory: Bool { get }
    /// The memory for all consumers of the node, in bytes.
    var memoryLimit: Int { get }
    /// Whether a consumer may take more memory for keys, and still leave some for all deliveries.
    var hasSpareMemory: Bool { get }
    /// Whether the topic is a job queue.
    var isJobQueue: Bool { get }
    /// Whether the topic is a FIFO queue (docs/design/sqs.md#fifo-queues).
    var isFIFOQueue: Bool { get }
    /// Whether the queue logs the time of each job's first delivery, also if no pull asks for it.
    var logsFirstDeliveries: Bool { get }
    /// Draws a number from the shard's seeded generator.
    func random() -> UInt64

    /// The sequence after the topic's last message.
    var nextSequence: Sequence { get }
    /// The timestamp of the topic's last entry.
    var logTime: Timestamp { get }
    /// The deletions in the topic.
    var deletions: DeletionHistory { get }
    /// Returns the first sequence from `start` on that is not deleted.
    func firstKept(from start: Sequence) -> Sequence
    /// Returns the number of messages from `start` on.
    func liveCount(from start: Sequence) -> UInt64
    /// Returns how many of those are redriven copies that the consumer is certain to skip.
    func hiddenCount(from start: Sequence) -> UInt64
    /// Returns a queue's first ready job from `start` on that is in the log, and not applied yet.
    func firstUncommittedJob(from start: Sequence) -> Sequence?
    /// Returns the number of such jobs in `start..<end`, of which the dispatcher has seen the last.
    func uncommittedJobCount(from start: Sequence, to end: Sequence) -> UInt64
    /// Lends a message to `body`, or returns `false` and runs the dispatcher again once it is read.
    ///
    /// `readsAhead` says that the following messages will be needed too.
    func withMessage(at sequence: Sequence, readsAhead: Bool, _ body: (Message) -> Void) -> Bool
    /// Returns whether a message is a dead letter that was sent back to another consumer.
    func isForAnotherConsumer(_ message: Message) -> Bool
    /// Returns whether a queue's job has reached its `JobDeadline`.
    func isExpired(_ job: Message) -> Bool
    /// Returns the `AttemptLimit` of a queue's job, if it has one that the log may state.
    func attemptLimit(of job: Message) -> UInt16?

    /// Like ``withMessage(at:readsAhead:_:)``, for a message's key and priority.
    ///
    /// Neither of the two methods waits for a disk read of the other.
    func withKey(at sequence: Sequence, readsAhead: Bool, _ body: (MessageKey) -> Void) -> Bool

    /// Returns how well a subject's subscribers can be reached.
    func reach(of subject: [UInt8], _ audience: Audience) -> Reach
    /// Returns whether the node has memory for the delivery of a large message now.
    func hasSpace(forLarge message: Message) -> Bool
    /// Returns the size of a delivery's subject, ack subject, headers and payload, in bytes.
    func size(of message: Message, _ delivery: Delivery, notes: DeliveryNotes) -> Int
    /// Delivers a message, and returns its ``size(of:_:notes:)``.
    func send(
        _ message: Message,
        _ delivery: Delivery,
        notes: DeliveryNotes,
        to subject: [UInt8]
    ) -> Int
    /// Sends a status message.
    func send(_ status: ConsumerStatus, to subject: [UInt8])
    /// Publishes an advisory or a metric.
    func report(_ event: ConsumerEvent)
}
