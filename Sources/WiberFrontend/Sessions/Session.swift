import WiberBase
import WiberShard
import WiberTransport
import WiberWire

/// One client's connection.
///
/// A reference: a copy that lives while something is appended would copy the buffers, too.
final class Session {
    /// A client's place in a topic that it follows.
    struct Subscription {
        let group: GroupID
        /// Names it; who follows the topic again has another one.
        let id: UInt64
        let format: SubscribeOptions.Format
        /// `nil` if messages are delivered in the order of the log.
        let reader: OrderedReader?
        /// The next message to read from the log.
        var next: Sequence
        /// A read from disk that is under way.
        var readToken: UInt64?

        /// The options that continue it on another node.
        func resumption() -> SubscribeOptions {
            let order = reader?.update { $0.resumption(unread: next) }
            return SubscribeOptions(from: next, format: format, order: order)
        }
    }

    let connection: ConnectionID
    let address: String
    /// Bytes of a line that has not ended, or of lines that wait because reading is paused.
    var inbox: [UInt8] = []
    var scanner = LineScanner()
    let channel: ReplyChannel
    /// What goes out at the end of the turn.
    var out: [UInt8] = []
    var subscriptions: [Subscription] = []
    /// The last read from disk that was begun for one of them.
    var readToken: UInt64?
    /// The topic that the last publish named, to spare the look-up.
    var lastTopicName: [UInt8] = []
    var lastTopicSlot = -1
    /// It counts as long as no topic has ended or changed its subjects since.
    var lastTopicVersion: UInt64 = 0
    /// Whether the buffer towards the client is full, and since when.
    var unwritableSince: Instant?
    var isReading = true
    /// Which INFO it began with.
    var infoVersion: UInt64 = 0
    /// Whether its first bytes have not told yet what it speaks.
    var isUndecided = true
    var isQuitting = false
    /// Whether another node asks for its client, and is to ask elsewhere what this one cannot answer.
    var isProxied = false
    /// Whether nothing more is read from it, as a lane to another node is full.
    var isStalled = false
    /// Whether the client sends no more: it still gets its replies.
    var hasInputEnded = false
    let since: Instant
    /// The last bytes, for half a line that never ends.
    var lastHeard: Instant

    /// Requests that arrived, for INFO and metrics.
    var requestCount: UInt64 = 0
    /// The size of the `HISTORY` reply that is being assembled, in bytes.
    var historyBytes = 0
    let account = ClientAccount()

    init(connection: ConnectionID, address: String, channel: ReplyChannel, now: Instant) {
        self.channel = channel
        self.connection = connection
        self.address = address
        since = now
        lastHeard = now
    }

    /// Whether reading must pause until replies have gone out.
    func isCongested(_ limits: ClientLimits, _ memory: ClientMemory) -> Bool {
        unwritableSince != nil || isStalled
            || channel.replies.requestCount >= limits.requestsPerConnection
            || channel.replies.byteCount >= limits.publishBytesPerConnection
            || out.count >= 4 << 20
            || channel.replies.memoryBytes >= ClientMemory.allowance && memory.throttlesPublishes
    }

    /// Measures a text-protocol client; `relayBytes` is input from replicas that answer for it.
    func charge(
        _ memory: ClientMemory,
        proxyBytes: Int,
        waitingSubscriptions: Int,
        at now: Instant
    ) {
        var usage = ClientUsage()
        usage.input = inbox.isEmpty ? 0 : inbox.capacity
        usage.output = out.count + proxyBytes
        usage.subscriptions = subscriptions.count * 128 + waitingSubscriptions * 768
        for place in subscriptions.indices {
            usage.subscriptions += subscriptions[place].reader?.byteCount ?? 0
        }
        usage.history = historyBytes
        usage.publishes = channel.replies.memoryBytes
        let isPaused = !isReading || channel.replies.requestCount > 0
        memory.charge(account) {
            $0.update(usage, requestCount: requestCount, isPaused: isPaused, at: now)
        }
    }

    /// Returns the last output for a client that is disconnected to free memory.
    ///
    /// The error is left out while a request is unanswered. The client would take it for the reply,
    /// and conclude that a message was not stored.
    func shed() -> [UInt8] {
        channel.replies.drain(into: &out)
        guard channel.replies.requestCount == 0 else { return out }
        let text =
            "The node's client_memory is full, and this connection held too much of it"
            + " (\(account.cause)). Reconnect, or raise client_memory."
        LineWriter.error(.limit, text, into: &out)
        return out
    }
}

extension [UInt8] {
    /// Appends to an incomplete request, without doubling the capacity beyond the longest request.
    mutating func appendInput(_ bytes: UnsafeRawBufferPointer) {
        let longest = LineLimits.lineLengthMax + (68 << 10)
        let needed = count + bytes.count
        if needed > capacity, needed <= longest, capacity * 2 > longest { reserveCapacity(longest) }
        append(contentsOf: bytes)
    }
}
