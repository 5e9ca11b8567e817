public import WiberBase

/// Turns a topic's log order into event-time order, within a window (docs/time.md).
///
/// 1. The watermark is the highest event time so far, minus the window. A message is held until the
/// watermark reaches its event time. Messages are released by event time, then by sequence.
///
/// 2. A message whose event time is below the watermark is late.
///
/// 3. An event time counts for the watermark only up to its message's timestamp, and not at all if
/// it is far ahead. A producer's wrong clock therefore cannot make other messages late.
///
/// 4. All messages are released ``ReorderWindow/quietTime`` of log time after the last held one.
///
/// 5. A full buffer releases its smallest message. It cannot stop reading instead, because the
/// watermark would stop too.
///
/// The result depends only on the log and on the starting point
/// (docs/design/time.md#event-time-order). For each message, call ``advance(to:unread:)`` and then
/// ``add(_:at:eventTime:size:tag:)``. After each of the two, call ``release()`` until it returns
/// `nil`.
public struct ReorderBuffer: Sendable {
    /// The buffer's decision about a message.
    public enum Placement: Equatable, Sendable {
        /// The buffer holds the message until ``ReorderBuffer/release()`` returns it.
        case held
        /// The message has no event time, and must be delivered now.
        case unordered
        /// The message cannot be delivered in order, and must be flagged or dropped now.
        case late
        /// The message was handled before the cursor from which this buffer resumed.
        case repeated
    }

    /// A message that the buffer holds.
    ///
    /// The caller keeps its contents.
    public struct Held: Comparable, Sendable {
        /// The event time that the producer set.
        public let eventTime: Timestamp
        /// The message's sequence in its topic.
        public let sequence: Sequence
        fileprivate let size: UInt32
        /// The value that the caller passed with the message, to find its contents again.
        public let tag: UInt32

        /// Orders by event time, then by sequence.
        public static func < (left: Self, right: Self) -> Bool { left.key < right.key }

        /// The sort key as one wide number, which compares without a branch.
        private var key: UInt128 { UInt128(eventTime.rawValue) << 64 | UInt128(sequence.rawValue) }
    }

    private let window: Instant.Span
    private let messagesMax: Int
    private let bytesMax: Int
    private var heap = Heap<Held>()
    private var byteCount = 0
    private var position: ReorderCursor
    /// The highest event time that was ever held.
    private var highest = Timestamp.zero
    /// The timestamp of the last message that was held.
    private var lastHeld = Timestamp.zero
    /// The number of messages added since `position.start` was computed.
    private var heldSinceStart = 0

    /// Creates a buffer that continues at `cursor`.
    ///
    /// Read the log from `cursor.start`.
    public init(
        window: Instant.Span,
        cursor: ReorderCursor,
        messagesMax: Int = ReorderWindow.messagesMax,
        bytesMax: Int = ReorderWindow.bytesMax
    ) {
        self.window = window
        self.messagesMax = messagesMax
        self.bytesMax = bytesMax
        position = cursor
        position.skip = 0
    }

    /// The number of held messages.
    public var count: Int { heap.count }

    /// Notes that no message from sequence `unread` on has a timestamp before `logTime`.
    public mutating func advance(to logTime: Timestamp, unread: Sequence) {
        guard !heap.isEmpty, unread >= position.next,
            logTime >= lastHeld.adding(ReorderWindow.quietTime.nanoseconds)
        else { return }
        position.watermark = max(position.watermark, highest)
    }

    /// Adds the next message of the log, whose stored size is `size` bytes.
    public mutating func add(
        _ sequence: Sequence,
        at timestamp: Timestamp,
        eventTime: Timestamp?,
        size: Int,
        tag: UInt32 = 0
    ) -> Placement {
        let isNew = sequence >= position.next
        guard let eventTime else { return isNew ? .unordered : .repeated }
        let isFarAhead = eventTime > timestamp.adding(ReorderWindow.aheadMax.nanoseconds)
        if isNew {
            var isLate = eventTime < position.watermark
            if Mutant.lateNotFlagged.isOn { isLate = false }
            guard !isLate, !isFarAhead else { return .late }
        } else {
            guard eventTime > position.watermark, !isFarAhead else { return .repeated }
        }
        // A message at the watermark is released at once, so a resumed reader would not count it.
        if eventTime > position.watermark { lastHeld = timestamp }
        let length = UInt32(clamping: size)
        heap.insert(Held(eventTime: eventTime, sequence: sequence, size: length, tag: tag))
        byteCount += Int(length)
        heldSinceStart += 1
        highest = max(highest, eventTime)
        var delay = window.nanoseconds
        if Mutant.windowIgnored.isOn { delay = 0 }
        position.watermark = max(position.watermark, min(eventTime, timestamp).subtracting(delay))
        return .held
    }

    /// Removes and returns the next message that is due, if there is one.
    public mutating func release() -> Held? {
        guard let first = heap.first else { return nil }
        let isFull = heap.count > messagesMax || byteCount > bytesMax
        guard first.eventTime <= position.watermark || isFull else { return nil }
        heap.popFirst()
        byteCount -= Int(first.size)
        position.watermark = max(position.watermark, first.eventTime)
        if heap.isEmpty { heap = Heap() }
        return first
    }

    /// The current position, where `unread` is the next sequence that the caller will read.
    ///
    /// Takes amortized O(1).
    ///
    /// - Precondition: ``release()`` has returned `nil`.
    public mutating func cursor(unread: Sequence) -> ReorderCursor {
        if heldSinceStart >= heap.count {
            heldSinceStart = 0
            position.start = heap.unordered.lazy.map(\.sequence).min() ?? unread
        }
        position.next = max(position.next, unread)
        return position
    }
}
