import NIOCore
import WiberAuth
import WiberBase
import WiberCredentials
import WiberFrontend
import WiberNode
import WiberShardContext

/// Passes a connection's bytes and events to the shard, which makes all protocol decisions.
final class ConnectionHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    enum Origin {
        case client
        case peer
        /// Dialed by the shard, which already knows its ID.
        case dialed
        /// Dialed by the shard as a leaf node, and then treated like a client.
        case hub

        var isClientLike: Bool { self == .client || self == .hub }
    }

    /// A write that waits for the flush.
    private enum Piece {
        case own([UInt8])
        case shared(SharedBytes)

        var bytes: [UInt8] {
            switch self {
            case .own(let bytes): bytes
            case .shared(let payload): payload.bytes
            }
        }
    }

    /// How long a client may take to close its side once it has all replies.
    static let lingerTime = TimeAmount.seconds(2)
    /// How long a client may take to read its pending output when the connection closes.
    static let lastReadTime = TimeAmount.seconds(10)

    let connection: ConnectionID
    let origin: Origin
    /// On the WebSocket port, the handshake may change it.
    private(set) var port: ClientPort
    /// Whether there was a write since the last flush.
    var isUnflushed = false
    /// Whether a ``RouteGate`` or a ``HubHandshake`` decides when the shard hears of it.
    var awaitsGreeting = false
    /// `nil` on a port without TLS.
    weak var gate: TLSGate?
    /// `nil` on other ports than the WebSocket port.
    weak var webSocket: WebSocketHandler?
    /// `nil` unless the other end is in this process.
    var inProcess: InProcessClient?
    /// `nil` before the connection is open.
    private(set) var channel: (any Channel)?
    private(set) var isClosing = false
    /// The input that an I/O thread has handed to the shard.
    var inputShare = InputWindow.Share()
    /// Whether an I/O thread may hand over more input.
    private(set) var hasCredit = true
    /// Whether the shard wants more input.
    private var isReading = true
    private let host: any SocketOwner
    private var hasInputEnded = false
    /// Whether the path of a WebSocket has yet to select the protocol.
    private var awaitsPath: Bool
    /// Whether all output has been sent since ``close(_:)``.
    private var isDrained = false
    private var unwritableSince: NIODeadline?
    private var wasReset = false
    private var receiveBuffer = ReceiveBuffer()
    /// `nil` for connections between nodes, which have flow control of their own.
    private let meter: BacklogMeter?
    /// `nil` unless the other end is a leaf node or a hub.
    private var progress: SendProgress?
    /// `nil` if all output must pass through the pipeline.
    private var direct: DirectWriter?
    /// The writes since the last flush, which the channel has not seen.
    private var held: [Piece] = []

    init(
        host: any SocketOwner,
        connection: ConnectionID,
        origin: Origin,
        port: ClientPort = .standard
    ) {
        self.host = host
        self.connection = connection
        self.origin = origin
        self.port = port
        awaitsPath = port == .webSocket
        meter = origin.isClientLike ? BacklogMeter(host: host, connection: connection) : nil
        if port.isLeaf { progress = SendProgress(host: host, connection: connection) }
    }

    func channelActive(context: ChannelHandlerContext) {
        channel = context.channel
        let isPlain = gate == nil && webSocket == nil && origin != .hub
        if isPlain, progress == nil { direct = DirectWriter(context.channel) }
        // The shard hears of a node only once its certificate is verified.
        if origin == .client || gate == nil && !awaitsGreeting { host.opened(self) }
        if let inProcess { identified(.inProcess(inProcess.user)) }
        context.fireChannelActive()
    }

    /// Reports a complete TLS or WebSocket handshake.
    func identified(_ identity: ConnectionIdentity) {
        if case .webSocket(_, let selected) = identity {
            (port, awaitsPath) = (selected, false)
            if port.isLeaf { progress = SendProgress(host: host, connection: connection) }
            if !needsLogin { gate?.release() }
        }
        if origin != .client { host.opened(self) }
        if origin != .dialed { host.identified(self, as: identity) }
    }

    /// Reports that the greetings of a peer link have been exchanged.
    func greeted() { host.opened(self) }

    /// Notes why the connection is about to close.
    func failed(_ reason: String) {
        wasReset = true
        if origin == .dialed { host.dialFailed(connection, reason) }
    }

    /// Whether the connection can do nothing without credentials.
    var needsLogin: Bool {
        let policy = host.sockets.authenticator.policy.on(port)
        return origin == .client && (awaitsPath || policy.isEnabled && policy.anonymousUser == nil)
    }

    var address: String {
        inProcess?.address ?? channel?.remoteAddress.map(Self.text) ?? "unknown"
    }

    private static func text(_ address: SocketAddress) -> String {
        let host = address.ipAddress ?? "unknown"
        return (host.contains(":") ? "[\(host)]" : host) + ":\(address.port ?? 0)"
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let buffer = unwrapInboundIn(data)
        if gate == nil { noteReceiveBuffer(buffer) }
        receive(buffer)
    }

    /// Passes bytes of the protocol to the shard.
    func receive(_ buffer: ByteBuffer) { host.received(buffer, from: self) }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        writabilityChanged(context.channel.isWritable)
        context.fireChannelWritabilityChanged()
    }

    func writabilityChanged(_ isWritable: Bool) {
        unwritableSince = isWritable ? nil : .now()
        host.handle(.writable(connection, isWritable))
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed {
            hasInputEnded = true
            if !isClosing {
                host.handle(.inputEnded(connection))
            } else if isDrained {
                context.close(promise: nil)
            }
        }
        context.fireUserInboundEventTriggered(event)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        wasReset = true
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) {
        if origin == .dialed { host.dialFailed(connection, "connection closed") }
        host.closed(self, wasReset: wasReset)
        context.fireChannelInactive()
    }

    /// Resumes or pauses reading, for the shard.
    func setReading(_ isReading: Bool) {
        self.isReading = isReading
        updateReading()
    }

    /// Resumes or pauses reading, for the window of an I/O thread.
    func setCredit(_ hasCredit: Bool) {
        self.hasCredit = hasCredit
        updateReading()
    }

    private func updateReading() {
        // This fails only on a closed channel.
        try? channel?.syncOptions?.setOption(.autoRead, value: isReading && hasCredit)
        webSocket?.setReading(isReading && hasCredit)
    }

    /// Whether the next read may be larger than a few kilobytes.
    var readsMuch: Bool { receiveBuffer.mayGrow || webSocket?.isCompressed == true }

    /// Lets the WebSocket expand more input, after other connections have had their turn.
    func expandLater(_ handler: WebSocketHandler) {
        host.sockets.expanding.append(handler)
        host.expandLater()
    }

    /// Notes output that a handler in the pipeline has added to the latest write.
    func didAddOutput(_ bytes: Int) { meter?.add(bytes) }

    /// Charges the client for input that a handler in the pipeline holds, or has released.
    func heldInputChanged(by bytes: Int) { meter?.hold(bytes) }

    /// Writes without a flush.
    func write(_ bytes: [UInt8]) { if !isClosing { held.append(.own(bytes)) } }

    /// Writes a payload that other connections get too, without a flush.
    func write(_ payload: SharedBytes) { if !isClosing { held.append(.shared(payload)) } }

    /// Passes the held writes to the channel, except for the first bytes, which have been `sent`.
    ///
    /// - Returns: Whether the channel has got anything.
    @discardableResult
    private func queueHeld(after sent: Int = 0) -> Bool {
        guard !held.isEmpty else { return false }
        var pieces: [Piece] = exchange(&held, with: [])
        var skipped: Int = sent
        for piece in pieces {
            let count: Int = piece.bytes.count
            if skipped < count { queue(piece, from: max(0, skipped)) }
            skipped -= count
        }
        // Most turns have one write, which then needs no allocation.
        pieces.removeAll(keepingCapacity: pieces.count == 1)
        if held.isEmpty { held = pieces }
        return skipped < 0
    }

    private func queue(_ piece: Piece, from offset: Int) {
        switch piece {
        case .own(let bytes):
            queue(ByteBuffer(bytes: bytes[offset...]))
            meter?.add(bytes.count - offset)
        case .shared(let payload):
            let shared: SharedBuffer = host.sockets.buffers.buffer(of: payload)
            var rest: ByteBuffer = shared.buffer
            rest.moveReaderIndex(forwardBy: offset)
            queue(rest)
            meter?.add(shared)
        }
    }

    private func queue(_ buffer: ByteBuffer) {
        guard let channel else { return }
        direct?.didQueue()
        channel.write(buffer, promise: nil)
        progress?.didWrite(buffer.readableBytes, to: channel)
    }

    /// Notes the buffer into which the socket has read.
    func noteReceiveBuffer(_ buffer: ByteBuffer) {
        host.sockets.buffers.noteReceiveBuffer(of: self, grewBy: receiveBuffer.note(buffer))
    }

    /// Frees the buffer that the channel keeps for its next read.
    func releaseReceiveBuffer() {
        if let channel { receiveBuffer.release(in: channel) }
    }

    /// Writes and flushes through `buffer`, which can be reused unless the socket is full.
    func writeAndFlush(_ bytes: [UInt8], by buffer: inout ByteBuffer) {
        guard !isClosing, let channel else { return }
        queueHeld()
        let rest = bytes.dropFirst(direct?.send(bytes) ?? 0)
        guard !rest.isEmpty else { return }
        buffer.clear(minimumCapacity: rest.count)
        buffer.writeBytes(rest)
        queue(buffer)
        channel.flush()
        meter?.add(buffer.capacity)
        meter?.flushed(channel)
    }

    func flush() {
        isUnflushed = false
        let sent: Int? =
            held.count == 1 ? direct?.send(held[0].bytes) : direct?.send(parts: held.map(\.bytes))
        guard held.isEmpty || queueHeld(after: sent ?? 0), let channel else { return }
        channel.flush()
        meter?.flushed(channel)
    }

    /// Closes the connection once its output is sent, or after at most ``lastReadTime``.
    ///
    /// A client that is dropped for being slow gets a reset at once.
    func close(_ reason: String) {
        guard !isClosing, let channel else { return }
        queueHeld()
        isClosing = true
        webSocket?.close(reason)
        channel.flush()
        let most = origin.isClientLike ? Self.lastReadTime : Self.lingerTime
        let timeout = unwritableSince.map { $0 + Self.lastReadTime - .now() } ?? most
        guard timeout > .zero, !isSlowReader(reason) else { return abandonOutput() }
        let limit = channel.eventLoop.assumeIsolated().scheduleTask(in: timeout) {
            self.abandonOutput()
        }
        channel.writeAndFlush(channel.allocator.buffer(capacity: 0)).assumeIsolated()
            .whenComplete { result in
                limit.cancel()
                // The channel may already be closed, and at shutdown its loop may be gone too.
                guard case .success = result, channel.isActive else { return }
                self.drained(channel)
            }
    }

    private func isSlowReader(_ reason: String) -> Bool {
        let reason = CloseReason(rawValue: reason)
        guard reason == .clientMemory else {
            return reason == .pendingBytes || reason == .writeDeadline
        }
        // Only this thread knows whether the socket is full. Otherwise the client gets its notice.
        return (try? channel?.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0 > 0
    }

    private func abandonOutput() {
        if origin.isClientLike { channel?.reset() } else { channel?.close(promise: nil) }
    }

    /// Closes the connection after all output has been sent.
    ///
    /// A client gets ``lingerTime`` to stop sending. Closing a socket with unread input resets the
    /// connection, and the reset may overtake the last reply.
    private func drained(_ channel: any Channel) {
        isDrained = true
        guard origin.isClientLike, !hasInputEnded else { return channel.close(promise: nil) }
        channel.close(mode: .output, promise: nil)
        channel.eventLoop.scheduleTask(in: Self.lingerTime) { channel.close(promise: nil) }
    }
}
