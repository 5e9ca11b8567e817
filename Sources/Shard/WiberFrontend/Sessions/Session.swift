import WiberAuth
import WiberBase
import WiberClientProtocols
package import WiberShardContext
import WiberTransport

/// One client's connection.
///
/// Every connection has a session. A NATS connection also has a ``NATSClient``, which takes over
/// the buffers.
///
/// It is a class because a copy that is alive during an append would copy the buffers too.
package final class Session {
    /// A text-protocol client's position in a topic that it subscribes to.
    struct Subscription {
        let group: GroupID
        /// Identifies the subscription.
        ///
        /// Subscribing to the same topic again yields a new ID.
        let id: UInt64
        let format: SubscribeOptions.Format
        /// `nil` if messages are delivered in the order of the log.
        let reader: OrderedReader?
        /// The next message to read from the log.
        var next: Sequence
        /// The token of the disk read in progress; `nil` if there is none.
        var readToken: UInt64?

        /// The options that continue the subscription on another node.
        func resumption() -> SubscribeOptions {
            let order = reader?.update { $0.resumption(unread: next) }
            return SubscribeOptions(from: next, format: format, order: order)
        }
    }

    package let connection: ConnectionID
    let address: String
    /// It changes once, if the path of a WebSocket selects another protocol.
    var port: ClientPort
    let channel: ReplyChannel
    let ledger = MemoryLedger()
    let since: Instant
    /// `nil` for a read that another node has authorized and relays.
    var identity: ClientIdentity?
    /// The account of the user, or the one that a relayed read names.
    var account = AccountName.global
    /// `nil` if the client may use every subject.
    private(set) var permit: Permit?
    /// The limits of the account and the user.
    var limits = SessionLimits()
    /// The topics of the text subscriptions, including the proxied ones.
    var subscribedTopics: Set<GroupID> = []

    /// Unparsed input: an incomplete line, or requests that must wait.
    var inbox: [UInt8] = []
    var scanner = LineScanner()
    /// Output that is sent at the end of the turn.
    var out: [UInt8] = []
    /// When input last arrived, for the timeout on incomplete lines.
    var lastHeard: Instant
    /// The number of requests received.
    var requestCount: UInt64 = 0
    /// The size of the `HISTORY` reply that is being assembled, in bytes.
    var historyBytes = 0
    /// The version of the INFO message that was sent when the connection opened.
    var infoVersion: UInt64 = 0

    var subscriptions: [Subscription] = []
    /// The token of the last disk read that was started for any of the subscriptions.
    var readToken: UInt64?

    /// The name in the last publish, cached with its slot to save a lookup.
    ///
    /// The cache is valid while `version` equals the group table's `topicsVersion`.
    var lastTopic: (name: [UInt8], slot: GroupSlot?, version: UInt64) = ([], nil, 0)
    /// The missing topic that was last published to, so that its creation is audited once.
    var lastCreatedTopic: [UInt8] = []

    /// When the socket's buffer became full; `nil` while the socket is writable.
    var unwritableSince: Instant?
    var isReading = true
    /// Whether reading is paused because a peer link is full.
    var isStalled = false
    /// Whether the client waits in the ``InputScheduler``.
    var hasYielded = false
    /// The client's protocol; `nil` until enough bytes have arrived to tell NATS from text.
    unowned var adapter: (any ClientAdapter)?
    /// Whether the client is another node's read proxy, which retries elsewhere after an error.
    var isProxied = false
    /// Whether the client has closed its side of the connection.
    ///
    /// It still gets its replies.
    var hasInputEnded = false
    var isQuitting = false

    init(
        connection: ConnectionID,
        address: String,
        port: ClientPort,
        channel: ReplyChannel,
        now: Instant
    ) {
        self.channel = channel
        self.connection = connection
        self.address = address
        self.port = port
        since = now
        lastHeard = now
    }

    /// The resources of the connection's account; `nil` if no account has limits or neighbors.
    var share: AccountShare? { ledger.share }

    /// Gives the connection a user, or none, and that user's permissions.
    func assign(_ user: User?) {
        identity?.user = user
        account = user?.account ?? .global
        guard let permissions = user?.permissions, !permissions.isUnrestricted else {
            permit = nil
            return
        }
        if let permit { permit.permissions = permissions } else { permit = Permit(permissions) }
    }

    /// Whether reading must pause until replies have gone out.
    func isCongested(_ limits: ClientLimits, _ memory: ClientMemory) -> Bool {
        unwritableSince != nil || isStalled
            || channel.replies.requestCount >= limits.requestsPerConnection
            || channel.replies.byteCount >= limits.publishBytesPerConnection
            || out.count >= 4 << 20
            || channel.replies.memoryBytes >= ClientMemory.allowance
                && memory.throttlesPublishes(of: ledger)
    }

    /// Measures a text-protocol client; `proxyBytes` is the buffered input of its proxied reads.
    func charge(
        _ memory: ClientMemory,
        proxyBytes: Int,
        waitingSubscriptions: Int,
        at now: Instant
    ) {
        var usage = ClientUsage()
        usage.input = inbox.inputMemoryBytes
        usage.output = out.count + proxyBytes
        usage.subscriptions = subscriptions.count * 128 + waitingSubscriptions * 768
        for index in subscriptions.indices {
            usage.subscriptions += subscriptions[index].reader?.byteCount ?? 0
        }
        usage.history = historyBytes
        usage.publishes = channel.replies.memoryBytes
        let isPaused = !isReading || channel.replies.requestCount > 0
        memory.charge(ledger) {
            $0.update(usage, requestCount: requestCount, isPaused: isPaused, at: now)
        }
    }

    /// The notice for a client that is disconnected to free memory.
    var memoryNotice: CloseNotice {
        let text =
            "The node's client_memory is full, and this connection held too much of it"
            + " (\(ledger.cause)). Reconnect, or raise client_memory."
        let title = "Client Memory Exceeded: \(ledger.cause)"
        return CloseNotice(.clientMemory, title: title, .limit, text)
    }

    /// Returns the last output for a client that is disconnected with an error.
    ///
    /// The error is left out while a request is unanswered. The client would take it for the reply,
    /// and conclude that a message was not stored.
    func lastOutput(_ code: ErrorCode, _ text: String) -> [UInt8] {
        channel.replies.drain(into: &out)
        guard channel.replies.requestCount == 0 else { return out }
        LineWriter.error(code, text, into: &out)
        return out
    }
}

extension [UInt8] {
    /// The most memory that ``appendInput(_:)`` reserves for this much input, in bytes.
    ///
    /// Unlike the array's real capacity, it does not depend on `malloc`, so simulations repeat.
    var inputMemoryBytes: Int { Self.inputRoom(for: count) }

    /// Appends to an incomplete request, without doubling the capacity beyond the longest request.
    mutating func appendInput(_ bytes: UnsafeRawBufferPointer) {
        reserveCapacity(Self.inputRoom(for: count + bytes.count))
        append(contentsOf: bytes)
    }

    private static func inputRoom(for count: Int) -> Int {
        guard count > 0 else { return 0 }
        let longest = LineLimits.lineLengthMax + (68 << 10)
        let powerOfTwo = 1 << (Int.bitWidth - (count - 1).leadingZeroBitCount)
        guard count > longest else { return Swift.min(powerOfTwo, longest) }
        // A large `max_payload` is usually a power of two, which its command must not double.
        guard count > MessageSize.large else { return powerOfTwo }
        let slack = longest - MessageSize.standard
        return (count <= powerOfTwo / 2 + slack ? powerOfTwo / 2 : powerOfTwo) + slack
    }
}
