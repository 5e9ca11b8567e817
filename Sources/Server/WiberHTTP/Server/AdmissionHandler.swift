import NIOCore
import NIOSSL
import NIOTLS
import WiberAuth
import WiberCredentials

/// Limits the time and the bytes that a connection gets before it has authenticated.
///
/// It sits between TLS and the HTTP decoder.
final class AdmissionHandler: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = NIOAny
    typealias OutboundOut = ByteBuffer

    enum Event: Sendable {
        /// The headers of the first request have arrived.
        case requested
        /// A request has authenticated.
        case admitted
        /// The last response has been written.
        case ended
    }

    private enum State {
        case limited(bytesLeft: Int)
        case admitted
        case discarding
    }

    /// The time for the body of a login, and for the check of the credentials.
    private static let loginTime = TimeAmount.seconds(30)
    /// Closing a socket with unread input resets it, and the reset may overtake the response.
    private static let lingerTime = TimeAmount.seconds(2)

    private let connection: HTTPConnection
    private let handshakeTime: TimeAmount?
    private let requestTime: TimeAmount?
    private var state = State.admitted
    private var isReadPending = false
    private var deadline: Scheduled<Void>?

    /// The size of a request's headers: its credentials, and space for foreign cookies.
    static func headerBytesMax(credentialBytes: Int) -> Int { credentialBytes + (4 << 10) }

    /// `handshakeTime` is `nil` without TLS, and `requestTime` is `nil` without authentication.
    init(
        _ connection: HTTPConnection,
        handshakeTime: TimeAmount?,
        requestTime: TimeAmount?,
        credentialBytes: Int = AccessPolicy.unauthenticatedBytesMax
    ) {
        self.connection = connection
        self.handshakeTime = handshakeTime
        self.requestTime = requestTime
        if requestTime != nil {
            let headerBytes = Self.headerBytesMax(credentialBytes: credentialBytes)
            state = .limited(bytesLeft: headerBytes + credentialBytes)
        }
    }

    func handlerAdded(context: ChannelHandlerContext) { abort(after: handshakeTime ?? requestTime) }

    func handlerRemoved(context: ChannelHandlerContext) { abort(after: nil) }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .handshakeCompleted? = event as? TLSUserEvent {
            abort(after: requestTime)
            let certificate = try? context.pipeline.syncOperations.nioSSL_peerCertificate()
            connection.certificateNames = certificate.map(TLSContexts.names) ?? []
        }
        context.fireUserInboundEventTriggered(event)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch state {
        case .limited(let left):
            state = .limited(bytesLeft: left - unwrapInboundIn(data).readableBytes)
        case .admitted: break
        case .discarding: return
        }
        context.fireChannelRead(data)
    }

    func read(context: ChannelHandlerContext) {
        isReadPending = if case .limited(let left) = state { left <= 0 } else { false }
        if !isReadPending { context.read() }
    }

    func triggerUserOutboundEvent(
        context: ChannelHandlerContext,
        event: Any,
        promise: EventLoopPromise<Void>?
    ) {
        switch event as? Event {
        case nil: return context.triggerUserOutboundEvent(event, promise: promise)
        case .requested: if case .limited = state { abort(after: Self.loginTime) }
        case .admitted:
            state = .admitted
            abort(after: nil)
        case .ended:
            state = .discarding
            abort(after: HTTPServer.idleTimeout)
            context.writeAndFlush(wrapOutboundOut(ByteBuffer())).assumeIsolated()
                .whenSuccess { self.abort(after: Self.lingerTime) }
        }
        if isReadPending { read(context: context) }
        promise?.succeed()
    }

    private func abort(after time: TimeAmount?) {
        deadline?.cancel()
        deadline = time.map { [connection] in
            connection.channel.eventLoop.scheduleTask(in: $0) { connection.abort() }
        }
    }
}
