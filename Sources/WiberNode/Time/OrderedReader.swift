import WiberBase
import WiberTime
import WiberWire

/// What all event-time subscriptions of a node hold together.
final class ReorderMemory {
    fileprivate(set) var byteCount = 0
    fileprivate(set) var lateCount: UInt64 = 0
}

/// A text-protocol subscription that delivers by event time.
///
/// A held message is kept as the line that the client will get, so it is never read twice.
final class OrderedReader {
    /// Writes a message's `MSG` line. The flag says whether the message is late.
    typealias Writer = (Message, Bool, inout [UInt8]) -> Void

    /// The memory that a held message takes beyond its line, in bytes.
    private static let overhead = 80
    /// A line's memory is reused up to this size, in bytes.
    private static let reusedMax = 1_024

    private let order: SubscribeOptions.Order
    private let memory: ReorderMemory
    private var buffer: ReorderBuffer
    /// The held lines, by their tags in `buffer`.
    private var lines: [[UInt8]] = []
    private var freeTags: [UInt32] = []
    private var byteCount = 0
    /// Messages that the client received before it resumed, and must not get again.
    private var skip: UInt64
    private var isCursorDue = true

    init(_ order: SubscribeOptions.Order, at cursor: ReorderCursor, memory: ReorderMemory) {
        self.order = order
        self.memory = memory
        buffer = ReorderBuffer(window: order.window, cursor: cursor)
        skip = cursor.skip
    }

    deinit { memory.byteCount -= byteCount }

    /// Takes the log's next message, and writes every message that is due.
    func add(_ message: Message, into out: inout [UInt8], write: Writer) {
        advance(to: message.time, unread: message.sequence, into: &out)
        let tag = freeTags.last ?? UInt32(lines.count)
        let placement = buffer.add(
            message.sequence,
            at: message.time,
            eventTime: message.body.eventTime,
            size: message.length,
            tag: tag
        )
        switch placement {
        case .held:
            if freeTags.popLast() == nil { lines.append([]) }
            write(message, false, &lines[Int(tag)])
            account(lines[Int(tag)].count + Self.overhead)
            release(into: &out)
        case .unordered: if isWanted() { write(message, false, &out) }
        case .late:
            memory.lateCount += 1
            if !order.dropsLate, isWanted() { write(message, true, &out) }
        case .repeated: break
        }
    }

    /// Writes the messages that are due once log time has reached `logTime`.
    func advance(to logTime: Timestamp, unread: Sequence, into out: inout [UInt8]) {
        buffer.advance(to: logTime, unread: unread)
        release(into: &out)
    }

    /// Writes a `CURSOR` line, if the client wants them and has received messages since the last.
    func writeCursor(topic: [UInt8], unread: Sequence, into out: inout [UInt8]) {
        guard order.wantsCursors, isCursorDue else { return }
        isCursorDue = false
        LineWriter.cursor(topic: topic, cursor(unread: unread), into: &out)
    }

    /// The options that continue this subscription on another node.
    func resumption(unread: Sequence) -> SubscribeOptions.Order {
        var resumed = order
        resumed.cursor = cursor(unread: unread)
        return resumed
    }

    private func cursor(unread: Sequence) -> ReorderCursor {
        var cursor = buffer.cursor(unread: unread)
        cursor.skip = skip
        return cursor
    }

    private func release(into out: inout [UInt8]) {
        while let held = buffer.release() {
            let place = Int(held.tag)
            if isWanted() { out += lines[place] }
            account(-lines[place].count - Self.overhead)
            lines[place].removeAll(keepingCapacity: lines[place].capacity <= Self.reusedMax)
            freeTags.append(held.tag)
        }
        if buffer.count == 0, lines.count > 64 { (lines, freeTags) = ([], []) }
    }

    /// Counts a message as delivered, and returns whether the client still needs it.
    private func isWanted() -> Bool {
        isCursorDue = true
        guard skip > 0 else { return true }
        skip -= 1
        return false
    }

    private func account(_ change: Int) {
        byteCount += change
        memory.byteCount += change
    }
}
