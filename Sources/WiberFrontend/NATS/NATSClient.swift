import WiberBase
import WiberShard
import WiberSubject
import WiberTransport
import WiberWire

/// A connection that speaks NATS.
final class NATSClient {
    let session: Session
    let connection: ConnectionID
    var address: String { session.address }
    let since: Instant
    /// What CONNECT said; before it, nothing is done for the client.
    var options = NATSConnect()
    var hasConnected = false
    /// Bytes of an operation that has not ended.
    var inbox: [UInt8] = []
    /// What goes out at the end of the turn, or once the client reads again.
    var output = NATSOutput()
    /// What a turn's bytes for it may come to, by the turn before.
    var outCapacity = 0
    /// By the client's own names.
    var subscriptions: [[UInt8]: SubscriptionID] = [:]
    /// An estimate of the memory that they use, in bytes.
    var subscriptionBytes = 0
    /// Whether the buffer towards the client is full, and since when.
    var unwritableSince: Instant?
    /// The connection ends: nothing more is read or delivered.
    var isClosing = false
    var hasInputEnded = false
    /// Publishes that topics store, in order: where the acknowledgement of each goes; `nil`: it is out.
    var acknowledgements = RingBuffer<NATSAcknowledgement?>()
    /// How many there were before the first of them.
    var acknowledged: UInt64 = 0
    /// The length of their subjects together.
    var replyBytes = 0
    /// Nothing more is done for it until some of them are out.
    var isHeld = false
    /// It is not read from, because a lane to another node is full, or somebody falls behind.
    var isStalled = false
    var isTouched = false
    /// Whether its first PING was answered.
    var hasPonged = false
    /// Which INFO it has seen.
    var infoVersion: UInt64 = 0
    var lastHeard: Instant
    /// When it is pinged first.
    let firstPing: Instant
    var nextPing: Instant
    /// When something was sent last.
    var lastSent: Instant
    /// When the PING went out whose answer comes next.
    var pingSentAt: Instant?
    var roundTrip: Instant.Span?
    var closeReason = CloseReason.clientClosed
    /// PINGs without an answer.
    var unanswered = 0
    var messagesIn: UInt64 = 0
    var messagesOut: UInt64 = 0
    /// Of headers and payloads.
    var bytesIn: UInt64 = 0
    var bytesOut: UInt64 = 0

    init(_ session: Session, pingInterval: Instant.Span, now: Instant) {
        self.session = session
        connection = session.connection
        since = now
        lastHeard = now
        lastSent = now
        firstPing = now + min(.seconds(2), pingInterval)
        nextPing = firstPing
    }

    /// Whether so much output is waiting that the client must be disconnected.
    ///
    /// A client that reads is not to blame for a burst of one turn that exceeds a low `max_pending`.
    func isSlow(_ limits: ClientLimits) -> Bool {
        output.count > limits.pendingBytes && (unwritableSince != nil || output.count > 64 << 20)
    }

    /// Whether it may get a message that `sender` published.
    func accepts(from sender: NATSClient?) -> Bool {
        !isClosing && (self !== sender || options.echoes)
    }

    /// Measures the memory that the client uses.
    func charge(_ memory: ClientMemory, at now: Instant) {
        var usage = ClientUsage()
        usage.input = inbox.capacity
        usage.output = output.ownBytes
        usage.shared = output.sharedBytes
        usage.subscriptions = isClosing ? 0 : subscriptionBytes
        usage.publishes = session.channel.replies.memoryBytes + replyBytes
        memory.charge(session.account) {
            $0.update(usage, requestCount: messagesIn, isPaused: isHeld || isStalled, at: now)
        }
    }

    /// Replaces the waiting output with the reason for disconnecting the client to free memory.
    ///
    /// - Returns: `false` if the client is already closing.
    func shed() -> Bool {
        guard !isClosing else { return false }
        output.removeAll()
        NATSWriter.error("Client Memory Exceeded: \(session.account.cause)", into: &output.tail)
        return true
    }

    /// How a log line names it: the client's own name, if it has one.
    var label: String { options.name.isEmpty ? address : "\(options.name) (\(address))" }
}

/// Where the acknowledgement of a stored publish goes.
struct NATSAcknowledgement {
    let group: GroupID
    /// `nil`: nobody asked for one.
    let reply: [UInt8]?
}
