import NIOCore
import NIOSSL
import WiberAuth
import WiberBase
import WiberCredentials

/// Decides when a connection starts TLS, and feeds its input to the TLS handler.
///
///     socket - TLSGate - NIOSSLHandler - TLSWriter - ConnectionHandler
///
/// The `NIOSSLHandler` is large, so it is added only when the port admits the handshake. No input
/// passes the gate before then, unless the connection stays in plain text for good.
final class TLSGate: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    enum Role: Equatable {
        case client
        case webSocket
        case mqtt
        case app
        case leaf
        case peer
        /// This node has dialed the node with this ID, or with routes this host.
        case dialed(String)

        var isClient: Bool { sendsInfo || self == .webSocket || self == .mqtt || self == .app }

        /// Whether the protocol lets INFO precede the handshake.
        var sendsInfo: Bool { self == .client || self == .leaf }
    }

    enum State {
        /// The other side has sent nothing yet.
        case silent
        /// The first bytes of a handshake wait for admission.
        case waiting
        case handshaking
        case encrypted
        /// The client uses no TLS, which `allow_non_tls` permits.
        case plain
        /// The connection has failed or closed, and its input is discarded.
        case ended
    }

    /// The most bytes that the other side may send in a handshake.
    private static let handshakeBytesMax = 32 << 10
    /// The most bytes to decrypt at once, because NIOSSL never shrinks its buffer.
    private static let sliceBytes = 16 << 10
    /// The first byte of a TLS handshake record (RFC 8446 §5.1).
    private static let handshakeRecord: UInt8 = 22
    private static let refusal = "-ERR 'Secure Connection - TLS Required'\r\n"

    let role: Role
    /// The IP address of the other side.
    private(set) var source = ""
    private(set) var state = State.silent
    /// `nil` for a client that is being refused.
    let owner: ConnectionHandler?
    private let port: TLSPort
    private var context: ChannelHandlerContext?
    private var writer: TLSWriter?
    private var ssl: NIOSSLHandler?
    private var input: ByteBuffer?
    private var handshakeBytes = 0
    /// Whether this node has sent a part of the handshake.
    private var hasAnswered = false
    /// Whether INFO is to be sent in plain text as soon as the shard has written it.
    private var isInfoDue = false
    private var isFeeding = false
    private var timer: Scheduled<Void>?

    /// Adds the gate and its writer to the end of a channel's pipeline.
    @discardableResult
    init(_ role: Role, on channel: any Channel, port: TLSPort, owner: ConnectionHandler?) throws {
        self.role = role
        self.port = port
        self.owner = owner
        owner?.gate = self
        let writer = TLSWriter(gate: self)
        self.writer = writer
        try channel.pipeline.syncOperations.addHandlers(self, writer)
    }

    /// Whether application data flows.
    var isOpen: Bool { state == .encrypted || state == .plain }

    // MARK: Channel events

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func handlerRemoved(context: ChannelHandlerContext) {
        (self.context, writer, ssl) = (nil, nil, nil)
    }

    func channelActive(context: ChannelHandlerContext) {
        source = context.remoteAddress?.ipAddress ?? "unknown"
        SocketBuffers.setSmallReads(true, on: context.channel)
        startTimeout()
        if role.sendsInfo { planInfo() }
        context.fireChannelActive()
        if case .dialed = role { startHandshake() }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard state != .ended else { return }
        let buffer = unwrapInboundIn(data)
        let wasIdle = input == nil
        input.setOrWriteImmutableBuffer(buffer)
        switch state {
        case .silent:
            // On an I/O thread, input can overtake INFO. The outcome must not depend on that race.
            if !isInfoDue || allowsPlain { classifyInput() }
        case .waiting, .handshaking:
            if wasIdle { return port.handshakes.resume(self) }
            // NIO ignores a pause once the other side has closed.
            guard input?.readableBytes ?? 0 > Self.handshakeBytesMax else { return }
            finishInput()
        case .encrypted, .plain:
            owner?.noteReceiveBuffer(buffer)
            feed()
        case .ended: break
        }
    }

    /// `feed()` completes each read itself.
    func channelReadComplete(context: ChannelHandlerContext) {}

    /// Leaves further input in the kernel while some waits here.
    func read(context: ChannelHandlerContext) {
        // NIOSSL asks for the rest of a record even if the shard has paused the connection.
        if input == nil, !isFeeding { context.read() }
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        hasAnswered = true
        context.write(data, promise: promise)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed {
            classifyInput()
            finishInput()
            guard isOpen else { return closeSocket() }
        }
        context.fireUserInboundEventTriggered(event)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        finishInput()
        context.fireErrorCaught(error)
    }

    func channelInactive(context: ChannelHandlerContext) {
        finishInput()
        end()
        context.fireChannelInactive()
    }

    // MARK: Before the handshake

    /// Sends INFO in plain text, if the client needs it to start its handshake.
    func sendInfoIfDue() {
        guard isInfoDue, state == .silent, let info = writer?.takeFirstLine() else { return }
        isInfoDue = false
        context?.writeAndFlush(wrapOutboundOut(info), promise: nil)
        guard input != nil else { return }
        // The writer is still running, so the pipeline must not change yet.
        context?.eventLoop.assumeIsolated().execute {
            self.classifyInput()
            if self.state == .ended { self.context?.read() }
        }
    }

    private var allowsPlain: Bool {
        let settings = port.contexts.settings
        return role == .client && settings.allowsPlainClients && settings.handshake != .first
    }

    private var handshake: TLSSettings.Handshake {
        role == .leaf ? port.contexts.settings.leafHandshake : port.contexts.settings.handshake
    }

    private func planInfo() {
        switch handshake {
        case .afterInfo: isInfoDue = true
        case .first: break
        case .firstOrAfter(let delay):
            setTimer(.nanoseconds(Int64(clamping: delay.nanoseconds))) {
                self.startTimeout()
                self.isInfoDue = true
                self.sendInfoIfDue()
            }
        }
    }

    private func startTimeout() {
        setTimer(port.timeout) {
            if self.state == .silent, self.allowsPlain { return self.open(.plain) }
            self.fail("the handshake timed out; the other side is too slow or does not use TLS")
        }
    }

    private func setTimer(_ delay: TimeAmount, _ body: @escaping () -> Void) {
        timer?.cancel()
        timer = context?.eventLoop.assumeIsolated().scheduleTask(in: delay, body)
    }

    private func classifyInput() {
        guard state == .silent, let first = input else { return }
        if first.readableBytesView.first == Self.handshakeRecord {
            if role.sendsInfo, case .firstOrAfter = handshake { startTimeout() }
            state = .waiting
            return port.handshakes.enqueue(self)
        }
        if allowsPlain {
            open(.plain)
            return feed()
        }
        guard role.sendsInfo else { return fail(TLSFailure.plainText) }
        port.report(TLSFailure.plainText, of: self)
        end()
        // Closing with unread input would reset the connection, and could discard the reply.
        setTimer(ConnectionHandler.lingerTime) { self.closeSocket() }
        context?.writeAndFlush(wrapOutboundOut(ByteBuffer(string: Self.refusal)), promise: nil)
        context?.close(mode: .output, promise: nil)
    }

    // MARK: The handshake

    /// Creates the TLS state, and processes the input that has waited.
    func startHandshake() {
        guard state != .ended, let context else { return }
        let tls =
            switch role {
            case .client: port.contexts.clients
            case .webSocket: port.contexts.webSocket
            case .mqtt: port.contexts.mqtt
            case .app: port.contexts.app
            case .leaf: port.contexts.leaf
            case .peer, .dialed: port.contexts.peers
            }
        guard let tls else { return closeSocket() }
        state = .handshaking
        do {
            let handler: NIOSSLHandler =
                switch role {
                case .client, .webSocket, .mqtt, .app, .leaf, .peer:
                    NIOSSLServerHandler(context: tls)
                case .dialed: try NIOSSLClientHandler(context: tls, serverHostname: nil)
                }
            ssl = handler
            try context.pipeline.syncOperations.addHandler(handler, position: .after(self))
        } catch {
            return fail(error)
        }
        continueHandshake()
    }

    /// Processes the input that has waited, and reads more.
    func continueHandshake() {
        feed()
        // The query fails only on a closed channel.
        if (try? context?.channel.syncOptions?.getOption(.autoRead)) == true { context?.read() }
    }

    /// Checks the other side's identity, before any of its data is decrypted.
    func handshakeCompleted() {
        guard state == .handshaking, let ssl else { return }
        if !role.isClient, case .hosts(let hosts) = port.contexts.settings.peerNames {
            return checkHost(among: hosts, in: ssl.peerCertificate)
        }
        let identity: ConnectionIdentity
        if role.isClient {
            let names = ssl.peerCertificate.map(TLSContexts.names) ?? []
            identity = .client(version: ssl.tlsVersion == .tlsv12 ? "1.2" : "1.3", names: names)
        } else {
            guard let node = ssl.peerCertificate.flatMap(port.contexts.nodeID) else {
                return fail("the other side's certificate names no node of this cluster")
            }
            if case .dialed(let expected) = role, node != expected {
                return fail("the other side's certificate is for node \(node), not \(expected)")
            }
            identity = .node(node)
        }
        owner?.identified(identity)
        if state == .handshaking { open(.encrypted) }
        if owner?.needsLogin != true { release() }
    }

    /// Opens a connection between nodes with routes, whose greetings then identify the nodes.
    private func checkHost(among hosts: [String], in certificate: NIOSSLCertificate?) {
        guard let certificate else { return fail("the other side has no certificate") }
        if case .dialed(let host) = role, hosts.contains(host),
            !TLSContexts.certificate(certificate, covers: host)
        {
            return fail("the other side's certificate is not for \(host)")
        }
        open(.encrypted)
        release()
    }

    /// Stops counting the connection among the port's unauthenticated ones.
    func release() { port.handshakes.remove(self) }

    /// The other side's verified certificate, in PEM; `nil` if it has none that is in date.
    var certificateText: String? { ssl?.peerCertificate.flatMap(TLSContexts.text) }

    private func open(_ new: State) {
        state = new
        timer?.cancel()
        timer = nil
        if let context { SocketBuffers.setSmallReads(false, on: context.channel) }
        writer?.pump()
    }

    /// Passes the input on in order, even if a failed write calls this again from inside.
    private func feed() {
        let wasFeeding = isFeeding
        isFeeding = true
        defer { isFeeding = wasFeeding }
        while isOpen || state == .handshaking, let available = input?.readableBytes {
            var length = state == .plain ? available : min(available, Self.sliceBytes)
            if state == .handshaking {
                length = min(length, Self.handshakeBytesMax - handshakeBytes)
                guard length > 0 else { return fail("the handshake is larger than 32 KiB") }
                handshakeBytes += length
            }
            guard let slice = input?.readSlice(length: length) else { return }
            if length == available { input = nil }
            context?.fireChannelRead(wrapInboundOut(slice))
            context?.fireChannelReadComplete()
        }
    }

    // MARK: Ending

    /// Processes the last input at once, since it may hold an alert or the client's last requests.
    private func finishInput() {
        if isOpen || hasAnswered { feed() }
        guard state == .waiting || state == .handshaking else { return }
        let hint = handshakeBytes == 0 && hasAnswered ? "; it may not use TLS" : ""
        fail("the other side closed the connection during the handshake" + hint)
    }

    func fail(_ error: any Error) {
        guard state != .ended else { return closeSocket() }
        fail(TLSFailure.reason(for: error, certificate: ssl?.peerCertificate))
    }

    /// Logs the reason, and closes the connection.
    func fail(_ reason: String) {
        if state != .ended {
            port.report(reason, of: self)
            owner?.failed("TLS: " + reason)
        }
        closeSocket()
    }

    /// Closes the connection without waiting for the other side's `close_notify`.
    func closeSocket() {
        end()
        context?.close(promise: nil)
    }

    private func end() {
        release()
        timer?.cancel()
        (state, input, timer) = (.ended, nil, nil)
    }
}
