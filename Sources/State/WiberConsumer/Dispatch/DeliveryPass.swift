import WiberBase

/// The next step of a run.
enum DeliveryStep {
    /// Delivers the next unread message, or a waiting one.
    case deliver(Sequence)
    /// Delivers the open message at this position.
    case deliverOpen(Int)
    /// Opens a waiting retry that is due.
    case readmit(WaitingRetry)
    /// Reads a message to order it by event time.
    case hold(Sequence)
    /// Reads a message that an earlier leader had opened.
    case resume(OpenMessage)
    /// Does nothing more, because the scheduler has reserved a message or dropped a deleted one.
    case none
    case stop(DeliveryStop)
}

/// The values that stay known during one pass of a run, because the topic does not change meanwhile.
struct DeliveryPass {
    let now: Instant
    let time: Timestamp
    let end: Sequence
    let hasMemory: Bool
    let readsAhead: Bool
    /// The number of matching messages from the cursor on.
    var unread: UInt64
    /// The maximum number of deleted messages among these.
    let doubt: UInt64
    /// The number of messages that may be reserved; 0 unless deliveries are logged first.
    var demand: UInt64 = 0
    /// The bytes that the run may still send, because Raft shares the connections between nodes.
    var budget = 256 << 10
    var stop: DeliveryStop?

    /// Returns the numbers with which a message would be sent now.
    func delivery(
        of message: Message,
        count: UInt64,
        _ progress: borrowing ConsumerProgress
    ) -> Delivery {
        let pending = unread - doubt + progress.heldCount
        return Delivery(
            count: count,
            sequence: message.sequence,
            consumerSequence: progress.marks.delivered.consumer &+ 1,
            time: message.time,
            pending: pending - min(pending, count == 1 ? 1 : 0)
        )
    }
}
