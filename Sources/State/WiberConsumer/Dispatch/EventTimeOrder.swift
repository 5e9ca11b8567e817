import WiberBase
import WiberTime

/// Decides the order of first deliveries for a consumer that sorts by event time.
///
/// The held messages are open messages of the consumer. A new leader reads them again, and then
/// continues from the logged watermark.
struct EventTimeOrder {
    private var buffer: ReorderBuffer
    /// The released messages, in the order of delivery.
    private var ready = RingBuffer<Sequence>()
    /// The sequence from which inherited held messages must still be read.
    private(set) var resumeFrom: Sequence?
    /// The inherited messages that the earlier leader had released and not delivered.
    private var inherited: [(eventTime: Timestamp, sequence: Sequence)] = []

    init(window: UInt64, _ progress: ConsumerProgress) {
        var cursor = ReorderCursor(start: progress.marks.cursor)
        cursor.watermark = progress.marks.watermark
        buffer = ReorderBuffer(window: Instant.Span(nanoseconds: window), cursor: cursor)
        resumeFrom = progress.open.heldCount > 0 ? .zero : nil
    }

    var next: Sequence? { ready.first }
    var readyCount: Int { ready.count }
    var memoryBytes: Int { buffer.count * 24 + ready.count * 8 }

    mutating func removeNext() { ready.popFirst() }

    /// Takes back a message that an earlier leader held.
    mutating func resume(_ message: Message, isLate: Bool) {
        resumeFrom = message.sequence.next
        guard add(message) == .repeated else { return }
        // A message outside the order was read last, because reading waits while any is ready.
        let key = isLate ? nil : message.body.eventTime
        inherited.append((key ?? Timestamp(.max), message.sequence))
    }

    mutating func finishResuming() {
        for message in inherited.sorted(by: <) { ready.append(message.sequence) }
        (inherited, resumeFrom) = ([], nil)
    }

    /// Adds the next matching message of the log, and returns whether it is late.
    mutating func hold(_ message: Message) -> Bool {
        advance(to: message.time, unread: message.sequence)
        let placement = add(message)
        if placement != .held { ready.append(message.sequence) }
        release()
        return placement == .late
    }

    /// Notes that the log has no unread message before `logTime`.
    mutating func advance(to logTime: Timestamp, unread: Sequence) {
        buffer.advance(to: logTime, unread: unread)
        release()
    }

    mutating func watermark(unread: Sequence) -> Timestamp {
        buffer.cursor(unread: unread).watermark
    }

    private mutating func add(_ message: Message) -> ReorderBuffer.Placement {
        buffer.add(
            message.sequence,
            at: message.time,
            eventTime: message.body.eventTime,
            size: message.length
        )
    }

    private mutating func release() {
        while let held = buffer.release() { ready.append(held.sequence) }
    }
}
