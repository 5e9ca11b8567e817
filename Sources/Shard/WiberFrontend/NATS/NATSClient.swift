import WiberBase
import WiberClientProtocols
import WiberJetStreamService
import WiberShardContext
import WiberSubject
import WiberTransport

/// A client of the router, which uses the NATS protocol unless it has a ``codec``.
///
/// The numbers and flags that every turn uses skip the dynamic exclusivity check
/// (docs/design/publishing.md#fixed-costs).
final class NATSClient {
    let session: Session
    let connection: ConnectionID
    /// The subjects of the client's account.
    let space: AccountSpace
    let since: Instant
    /// The options from the client's `CONNECT`, or the defaults until then.
    var options = NATSConnect()
    var hasConnected = false
    /// The parser and the writer of another protocol.
    ///
    /// It skips the dynamic exclusivity check, because it is never passed `inout`.
    @exclusivity(unchecked) var codec: (any ClientCodec)?
    /// The version of the last INFO message that the client was sent.
    var infoVersion: UInt64 = 0
    var ping: PingState

    /// Received bytes that are not processed: an incomplete operation, or input that is held.
    var inbox: [UInt8] = []
    /// Output that is sent at the end of the turn, or when the socket is writable again.
    var output = NATSOutput()
    /// The capacity to reserve for a turn's output, in bytes, estimated from the last flush.
    @exclusivity(unchecked) var outputCapacity = 0
    /// The client's subscriptions, by the `sid` that it chose.
    var subscriptions: [[UInt8]: SubscriptionID] = [:]
    /// An estimate of the memory that the subscriptions use, in bytes.
    @exclusivity(unchecked) var subscriptionBytes = 0

    var acknowledgements = PendingAcknowledgements()
    /// The client's batches, while it has any.
    var batches: ClientBatches?

    /// When the socket's buffer became full; `nil` while the socket is writable.
    @exclusivity(unchecked) var unwritableSince: Instant?
    /// Whether processing is paused, usually because too many publishes are in flight.
    @exclusivity(unchecked) var isHeld = false
    /// Whether reading is paused because a peer link is full or a subscriber is falling behind.
    @exclusivity(unchecked) var isStalled = false
    @exclusivity(unchecked) var isTouched = false
    /// Whether the output waits for a later turn, because too many clients have some.
    @exclusivity(unchecked) var isOutputPostponed = false
    @exclusivity(unchecked) var hasInputEnded = false
    /// Whether the connection is closing, so that nothing more is read or delivered.
    @exclusivity(unchecked) var isClosing = false
    var closeReason = CloseReason.clientClosed

    @exclusivity(unchecked) var lastHeard: Instant
    /// When output was last sent to the client.
    @exclusivity(unchecked) var lastSent: Instant
    @exclusivity(unchecked) var messagesIn: UInt64 = 0
    @exclusivity(unchecked) var messagesOut: UInt64 = 0
    /// The sizes of headers and payloads, in bytes.
    @exclusivity(unchecked) var bytesIn: UInt64 = 0
    @exclusivity(unchecked) var bytesOut: UInt64 = 0

    init(_ session: Session, in space: AccountSpace, pingInterval: Instant.Span, now: Instant) {
        self.space = space
        self.session = session
        connection = session.connection
        since = now
        lastHeard = now
        lastSent = now
        // The socket may have filled before its protocol was known. Only this client learns of the end.
        unwritableSince = session.unwritableSince.take()
        ping = PingState(first: now + min(.seconds(2), pingInterval))
    }

    var address: String { session.address }

    /// `nil` unless the client is another server.
    @inline(__always)
    var leaf: (any ServerCodec)? { codec?.server }

    /// The client's address and, if it has one, its name, for the log.
    var label: String { options.name.isEmpty ? address : "\(options.name) (\(address))" }

    /// Whether so much output is waiting that the client must be disconnected.
    ///
    /// A client that still reads may exceed a low `max_pending` with the burst of one turn.
    func isSlow(_ limits: ClientLimits) -> Bool {
        output.pendingCount > limits.pendingBytes
            && (unwritableSince != nil || output.pendingCount > 64 << 20)
    }

    /// Whether the client may receive a message that `sender` published.
    func accepts(from sender: NATSClient?) -> Bool {
        !isClosing && (self !== sender || options.echoes)
    }

    /// Measures the memory that the client uses.
    func charge(_ memory: ClientMemory, at now: Instant) {
        var usage = ClientUsage()
        usage.input = inbox.inputMemoryBytes + (batches?.byteCount ?? 0)
        (usage.output, usage.shared) = output.memoryBytes
        usage.subscriptions = isClosing ? 0 : subscriptionBytes + (session.permit?.byteCount ?? 0)
        if !isClosing, let worker = session.worker { usage.subscriptions += worker.memoryBytes }
        usage.publishes = session.channel.replies.memoryBytes + acknowledgements.byteCount
        if let held = codec?.memoryBytes, !isClosing {
            usage.publishes += held.publishes
            usage.output += held.deliveries
            usage.subscriptions += held.subscriptions
        }
        memory.charge(session.ledger) {
            $0.update(usage, requestCount: messagesIn, isPaused: isHeld || isStalled, at: now)
        }
    }
}
