package import WiberAuth
package import WiberBase
import WiberClientProtocols
import WiberJetStreamService
package import WiberShardContext
package import WiberTransport

/// One client's connection.
///
/// Every connection has a session. A NATS connection also has a ``NATSClient``, which takes over
/// the buffers.
///
/// It is a class because a copy that is alive during an append would copy the buffers too.
package final class Session {
    package let connection: ConnectionID
    /// The IP address and the port of the connection's other end, which may be a proxy.
    package let peerAddress: String
    /// The IP address that a trusted proxy has stated for the current HTTP request.
    package var forwardedIP: String? { didSet { if forwardedIP != oldValue { workerName = nil } } }
    /// It changes once, if the path of a WebSocket selects another protocol.
    package internal(set) var port: ClientPort
    package let channel: ReplyChannel
    package let ledger = MemoryLedger()
    package let since: Instant
    /// `nil` for a read that another node has authorized and relays.
    package internal(set) var identity: ClientIdentity?
    /// Whether ``identity`` has a user, which is much cheaper to read here.
    package private(set) var hasUser: Bool = false
    /// The account of the user, or the one that a relayed read names.
    package var account = AccountName.global
    /// `nil` if the client may use every subject.
    private(set) var permit: Permit?
    /// The limits of the account and the user.
    package internal(set) var limits = SessionLimits()
    /// The state that the connection's adapter keeps for it, if any.
    package var adapterState: AnyObject?
    /// Exists from the client's first pull or progress report.
    var worker: WorkerConnection?
    /// The name for which ``worker`` is current; `nil` once the user or the address has changed.
    var workerName: String?

    /// Unparsed input: an incomplete line, or requests that must wait.
    package var inbox: [UInt8] = []
    /// Output that is sent at the end of the turn.
    package var out: [UInt8] = []
    /// When input last arrived, for the timeout on incomplete lines.
    package var lastHeard: Instant
    /// The number of requests received.
    package var requestCount: UInt64 = 0
    /// The version of the INFO message that was sent when the connection opened.
    var infoVersion: UInt64 = 0

    /// When the socket's buffer became full; `nil` while the socket is writable.
    package var unwritableSince: Instant?
    package var isReading = true
    /// Whether reading is paused because a peer link is full.
    var isStalled = false
    /// Whether the client waits in the ``InputScheduler``.
    package internal(set) var hasYielded = false
    /// The client's protocol; `nil` until enough bytes have arrived to tell NATS from text.
    package unowned var adapter: (any ClientAdapter)?
    /// Whether the client is another node's read proxy, which retries elsewhere after an error.
    package internal(set) var isProxied = false

    init(
        connection: ConnectionID,
        address: String,
        port: ClientPort,
        channel: ReplyChannel,
        now: Instant
    ) {
        self.channel = channel
        self.connection = connection
        peerAddress = address
        self.port = port
        since = now
        lastHeard = now
    }

    /// The client's IP address and port, of which the port is 0 behind a trusted proxy.
    package var address: String {
        forwardedIP.map { HostPort(host: $0, port: 0).description } ?? peerAddress
    }

    /// The resources of the connection's account; `nil` if no account has limits or neighbors.
    package var share: AccountShare? { ledger.share }

    /// `nil` if the client may use every subject.
    package var permissions: Permissions? { permit?.permissions }

    /// Gives the connection a user, or none, and that user's permissions.
    func assign(_ user: User?) {
        identity?.user = user
        hasUser = identity?.user != nil
        workerName = nil
        account = user?.account ?? .global
        let id = identity?.clientID
        let filled = user.map { $0.permissions.filled(user: $0.name.utf8, clientID: id) }
        guard let permissions = filled, !permissions.isUnrestricted else {
            permit = nil
            return
        }
        if let permit { permit.permissions = permissions } else { permit = Permit(permissions) }
        permit?.hasNATSLeafRules = user?.leafAccess == .natsServer
    }

    /// Whether reading must pause until replies have gone out.
    func isCongested(_ limits: ClientLimits, _ memory: ClientMemory) -> Bool {
        unwritableSince != nil || isStalled || out.count >= 4 << 20
            || hasManyRequests(limits, memory)
    }

    /// Whether the requests that await their replies have reached a limit.
    @inline(__always)
    func hasManyRequests(_ limits: ClientLimits, _ memory: ClientMemory) -> Bool {
        let load = channel.replies.load
        return load.requests >= limits.requestsPerConnection
            || load.bytes >= limits.publishBytesPerConnection
            || load.memory >= ClientMemory.allowance && memory.throttlesPublishes(of: ledger)
    }

    /// The notice for a client that is disconnected to free memory.
    var memoryNotice: CloseNotice {
        let text =
            "The node's client_memory is full, and this connection held too much of it"
            + " (\(ledger.cause)). Reconnect, or raise client_memory."
        let title = "Client Memory Exceeded: \(ledger.cause)"
        return CloseNotice(.clientMemory, title: title, .limit, text)
    }
}

extension [UInt8] {
    /// The most memory that ``appendInput(_:)`` reserves for this much input, in bytes.
    ///
    /// Unlike the array's real capacity, it does not depend on `malloc`, so simulations repeat.
    package var inputMemoryBytes: Int { Self.inputRoom(for: count) }

    /// Appends to an incomplete request, without doubling the capacity beyond the longest request.
    package mutating func appendInput(_ bytes: UnsafeRawBufferPointer) {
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

extension ClientPort {
    /// The type of a client in nats-server's reports; `nil` if the port does not decide it.
    package var clientType: StaticString? {
        isMQTT ? "mqtt" : self == .webSocket ? "websocket" : self == .application ? "http" : nil
    }
}
