import NIOCore
import WiberBase
import WiberFrontend
import WiberNode
import WiberShardContext

/// Turns away connections that exceed a limit.
///
/// Confined to one event loop.
final class Refusals {
    /// The time that a refused client has to read the reason.
    private static let lingerTime = TimeAmount.seconds(1)

    private var count: UInt64 = 0
    private var loggedAt: Instant?
    /// Refused clients whose connections are still open.
    private var lingering = 0

    /// Counts a refusal, and returns a log line every ten seconds at most.
    func note(_ message: StaticString, limit: Int) -> TraceEvent? {
        count += 1
        let now = SystemClock.now
        if let loggedAt, now.since(loggedAt) < .seconds(10) { return nil }
        loggedAt = now
        let facts = [("limit", "\(limit)"), ("refused_so_far", "\(count)")]
        return TraceEvent(level: .warning, message: message, metadata: facts)
    }

    /// Sends `reply` on a connection that was just accepted, and closes it.
    ///
    /// Closing a socket with unread input resets the connection, and the client may then lose the
    /// reply. So up to `lingeringMax` connections stay open until the client closes its side. Only
    /// those get `handshakeTime` for TLS or WebSocket, without which the reply cannot be sent.
    func refuse(
        _ channel: any Channel,
        with reply: [UInt8],
        handshakeTime: TimeAmount,
        lingeringMax: Int
    ) throws {
        let lingers = lingering < lingeringMax
        try channel.pipeline.syncOperations.addHandler(Handler(reply: reply, lingers: lingers))
        guard lingers else { return }
        lingering += 1
        let limit = channel.eventLoop.scheduleTask(in: Self.lingerTime + handshakeTime) {
            channel.close(promise: nil)
        }
        channel.closeFuture.assumeIsolated().whenComplete { _ in
            limit.cancel()
            self.lingering -= 1
        }
    }

    private final class Handler: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer

        private let reply: [UInt8]
        private let lingers: Bool

        init(reply: [UInt8], lingers: Bool) {
            self.reply = reply
            self.lingers = lingers
        }

        func channelActive(context: ChannelHandlerContext) {
            let channel = context.channel
            channel.write(ByteBuffer(bytes: reply), promise: nil)
            let webSocket = try? channel.pipeline.syncOperations.handler(
                type: WebSocketHandler.self
            )
            webSocket?.close(CloseReason.connections.rawValue)
            // Writes complete in order, so an empty one marks the end of those before it.
            let written = channel.writeAndFlush(ByteBuffer())
            guard lingers else { return channel.close(promise: nil) }
            written.whenSuccess { channel.close(mode: .output, promise: nil) }
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {}

        func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
            if event as? ChannelEvent == .inputClosed { context.close(promise: nil) }
        }

        func errorCaught(context: ChannelHandlerContext, error: any Error) {
            context.close(promise: nil)
        }
    }
}
