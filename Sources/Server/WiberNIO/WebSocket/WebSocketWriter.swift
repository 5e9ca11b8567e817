import NIOCore
import NIOWebSocket

/// Sends a connection's output as WebSocket messages, and holds it until the handshake is over.
///
/// A message refers to the buffer that was written, so subscribers still share one payload.
final class WebSocketWriter {
    private enum State {
        case waiting
        case open(compresses: Bool)
        /// The node has sent its last bytes, and discards further output.
        case ended
    }

    /// The longest message, in bytes; some clients refuse messages of more than 1 MiB.
    private static let messageMax = 65_535

    private let port: WebSocketPort
    private let owner: ConnectionHandler?
    /// Writes frames to NIO's encoder.
    private let frames: ChannelHandlerContext
    /// Writes bytes past the encoder.
    private let bytes: ChannelHandlerContext
    private var state = State.waiting
    /// INFO, and possibly a refusal.
    private var waiting: [(buffer: ByteBuffer, promise: EventLoopPromise<Void>?)] = []
    /// The payload of the close frame, if the node closes before the handshake is over.
    private var waitingClose: ByteBuffer?
    /// The payload of the latest ping that has no answer yet.
    private var ping: ByteBuffer?
    private var isSendingPong = false

    init(
        frames: ChannelHandlerContext,
        bytes: ChannelHandlerContext,
        port: WebSocketPort,
        owner: ConnectionHandler?
    ) {
        (self.frames, self.bytes, self.port, self.owner) = (frames, bytes, port, owner)
    }

    /// Sends the reply that accepts the handshake, and then the output that has waited.
    func open(with response: ByteBuffer, compresses: Bool) {
        guard case .waiting = state else { return }
        state = .open(compresses: compresses)
        bytes.write(NIOAny(response), promise: nil)
        releaseWaiting()
    }

    /// Sends the reply that refuses the handshake, and discards all other output.
    func refuse(with response: ByteBuffer) {
        guard case .waiting = state else { return }
        state = .ended
        bytes.write(NIOAny(response), promise: nil)
        releaseWaiting()
    }

    /// Removes the bytes that have waited, but still completes their promises.
    func emptyWaitingOutput() { waiting = waiting.map { (ByteBuffer(), $0.promise) } }

    /// Fails the writes that have waited, because the connection has closed.
    func discard() {
        state = .ended
        let writes = waiting
        waiting = []
        for write in writes { write.promise?.fail(ChannelError.ioOnClosedChannel) }
    }

    /// Writes without a flush; `promise` succeeds after all earlier output has been sent.
    func write(_ buffer: ByteBuffer, promise: EventLoopPromise<Void>?) {
        switch state {
        case .waiting: return waiting.append((buffer, promise))
        case .open(let compresses):
            var rest = buffer
            while rest.readableBytes > 0,
                let message = rest.readSlice(length: min(rest.readableBytes, Self.messageMax))
            {
                let compressed = compresses ? port.compress(message) : nil
                send(.binary, compressed ?? message, isCompressed: compressed != nil)
                owner?.didAddOutput(compressed?.capacity ?? 0)
            }
        case .ended: break
        }
        if let promise { bytes.write(NIOAny(ByteBuffer()), promise: promise) }
    }

    /// Answers a ping, or only the latest one while an answer waits (RFC 6455 §5.5.3).
    func answer(ping payload: ByteBuffer) {
        ping = payload
        sendPong()
    }

    /// Writes the close frame without a flush; `text` is ASCII.
    func close(status: UInt16?, _ text: String) {
        var payload = ByteBuffer()
        if let status {
            payload.writeInteger(status)
            payload.writeBytes(text.utf8.prefix(123))
        }
        switch state {
        case .waiting: waitingClose = payload
        case .open: sendClose(payload)
        case .ended: break
        }
    }

    private func releaseWaiting() {
        let writes = waiting
        waiting = []
        for (buffer, _) in writes { write(buffer, promise: nil) }
        if case .open = state, let waitingClose { sendClose(waitingClose) }
        for (_, promise) in writes { write(ByteBuffer(), promise: promise) }
        bytes.flush()
    }

    private func sendClose(_ payload: ByteBuffer) {
        state = .ended
        send(.connectionClose, payload)
    }

    private func sendPong() {
        guard case .open = state, !isSendingPong, let payload = ping else { return }
        (ping, isSendingPong) = (nil, true)
        send(.pong, payload)
        bytes.writeAndFlush(NIOAny(ByteBuffer())).assumeIsolated().whenSuccess {
            self.isSendingPong = false
            self.sendPong()
        }
    }

    private func send(_ opcode: WebSocketOpcode, _ payload: ByteBuffer, isCompressed: Bool = false)
    {
        let frame = WebSocketFrame(fin: true, rsv1: isCompressed, opcode: opcode, data: payload)
        frames.write(NIOAny(frame), promise: nil)
    }
}
