import WiberBase
import WiberClientProtocols
import WiberTime

/// Turns the messages of a log into lines in event-time order.
///
/// A held message is kept as the line that the client will get, so it is never read twice.
struct OrderedDelivery {
    private let order: SubscribeOptions.Order
    private var buffer: ReorderBuffer
    private var lines = HeldLines()
    /// Messages that the client received before it resumed, and must not get again.
    private var skip: UInt64
    private var isCursorDue = true
    private(set) var lateCount: UInt64 = 0

    init(_ order: SubscribeOptions.Order, at cursor: ReorderCursor) {
        self.order = order
        buffer = ReorderBuffer(window: order.window, cursor: cursor)
        skip = cursor.skip
    }

    var byteCount: Int {
        lines.byteCount + buffer.count * MemoryLayout<ReorderBuffer.Held>.stride
    }

    /// Adds the log's next message, and writes every message that is due.
    ///
    /// `write` appends the message's line. Its flag says whether the message is late.
    mutating func add(
        _ message: Message,
        into out: inout [UInt8],
        write: (Bool, inout [UInt8]) -> Void
    ) {
        advance(to: message.time, unread: message.sequence, into: &out)
        let placement = buffer.add(
            message.sequence,
            at: message.time,
            eventTime: message.body.eventTime,
            size: message.length,
            tag: lines.nextTag
        )
        switch placement {
        case .held:
            lines.add { write(false, &$0) }
            release(into: &out)
        case .unordered: if isWanted() { write(false, &out) }
        case .late:
            lateCount += 1
            if !order.dropsLate, isWanted() { write(true, &out) }
        case .repeated: break
        }
    }

    /// Writes the messages that are due once log time has reached `logTime`.
    mutating func advance(to logTime: Timestamp, unread: Sequence, into out: inout [UInt8]) {
        buffer.advance(to: logTime, unread: unread)
        release(into: &out)
    }

    /// Writes a `CURSOR` line, if the client wants them and has received messages since the last.
    mutating func writeCursor(topic: [UInt8], unread: Sequence, into out: inout [UInt8]) {
        guard order.wantsCursors, isCursorDue else { return }
        isCursorDue = false
        LineWriter.cursor(topic: topic, cursor(unread: unread), into: &out)
    }

    /// The options that continue this subscription on another node.
    mutating func resumption(unread: Sequence) -> SubscribeOptions.Order {
        var resumed = order
        resumed.cursor = cursor(unread: unread)
        return resumed
    }

    private mutating func cursor(unread: Sequence) -> ReorderCursor {
        var cursor = buffer.cursor(unread: unread)
        cursor.skip = skip
        return cursor
    }

    private mutating func release(into out: inout [UInt8]) {
        while let held = buffer.release() {
            if isWanted() { lines.copy(held.tag, into: &out) }
            lines.remove(held.tag)
        }
    }

    /// Counts a message as delivered, and returns whether the client still needs it.
    private mutating func isWanted() -> Bool {
        isCursorDue = true
        guard skip > 0 else { return true }
        skip -= 1
        return false
    }
}
