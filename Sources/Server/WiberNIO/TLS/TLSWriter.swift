import NIOCore
import NIOSSL
import NIOTLS

/// Holds a connection's output until the handshake is complete and the socket can take it.
///
/// A backlog therefore stays in plain text, where subscribers share one copy of a payload and
/// ``BacklogMeter`` counts it correctly. The socket has unsent bytes whenever output waits here.
final class TLSWriter: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// An upper bound for the bytes that TLS adds to a record.
    private static let recordOverhead = 32

    private let gate: TLSGate
    /// The most bytes to encrypt at once, a little under the size at which NIOSSL's buffer doubles.
    private let batchBytes: Int
    private let waterMark: ChannelOptions.Types.WriteBufferWaterMark
    private var context: ChannelHandlerContext?
    private var queue = CircularBuffer<(buffer: ByteBuffer, promise: EventLoopPromise<Void>?)>(
        initialCapacity: 2
    )
    private var queuedBytes = 0
    private var isWritable = true
    /// Whether a batch is being written, or waits for the socket.
    private var isBusy = false

    init(gate: TLSGate) {
        self.gate = gate
        let isClient = gate.role.isClient
        batchBytes = isClient ? 31 << 10 : 255 << 10
        waterMark = isClient ? SocketBuffers.clientWaterMark : SocketBuffers.linkWaterMark
    }

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        discard()
    }

    func channelInactive(context: ChannelHandlerContext) {
        discard()
        context.fireChannelInactive()
    }

    /// The queue decides about writability, not the socket.
    func channelWritabilityChanged(context: ChannelHandlerContext) {
        // Only replies to TLS key updates can fill the socket's buffer beyond one batch.
        if !context.channel.isWritable { gate.fail("the other side does not read TLS messages") }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        // Data can arrive together with a handshake that the gate has then rejected.
        if gate.isOpen { context.fireChannelRead(data) }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .handshakeCompleted? = event as? TLSUserEvent { gate.handshakeCompleted() }
        context.fireUserInboundEventTriggered(event)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        switch error {
        // Many clients omit `close_notify`. The protocols delimit their own messages.
        case NIOSSLError.uncleanShutdown, NIOSSLError.shutdownFailed: break
        case is NIOSSLError, is BoringSSLError: gate.fail(error)
        default: context.fireErrorCaught(error)
        }
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        let buffer = unwrapOutboundIn(data)
        queue.append((buffer, promise))
        queuedBytes += buffer.readableBytes
    }

    func flush(context: ChannelHandlerContext) {
        gate.sendInfoIfDue()
        pump()
    }

    func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        guard gate.isOpen else {
            gate.closeSocket()
            promise?.succeed()
            return
        }
        // Inside the callback of a write, the socket would close before it sends `close_notify`.
        context.eventLoop.assumeIsolated().execute {
            if self.gate.isOpen { self.context?.close(mode: mode, promise: nil) }
            if mode == .all { self.gate.closeSocket() }
            promise?.succeed()
        }
    }

    /// Removes the first line of the output, which is INFO.
    func takeFirstLine() -> ByteBuffer? {
        guard let bytes = queue.first?.buffer.readableBytesView, bytes.starts(with: "INFO ".utf8),
            let end = bytes.firstIndex(of: UInt8(ascii: "\n"))
        else { return nil }
        let (line, promise) = take(upTo: end + 1 - bytes.startIndex)
        if let promise { queue.prepend((ByteBuffer(), promise)) }
        return line
    }

    /// Encrypts and sends output until the socket is full.
    func pump() {
        while !isBusy, !queue.isEmpty, gate.isOpen, let context {
            isBusy = true
            var space = batchBytes
            while space > 0, !queue.isEmpty {
                let (buffer, promise) = take(upTo: space)
                space -= buffer.readableBytes + Self.recordOverhead
                context.write(wrapOutboundOut(buffer), promise: promise)
            }
            context.flush()
            // The query fails only on a closed channel.
            let unsent = try? context.channel.syncOptions?.getOption(.bufferedWritableBytes)
            if let unsent, unsent > 0 { waitForSocket(context) } else { isBusy = false }
        }
        guard isWritable ? queuedBytes > waterMark.high : queuedBytes < waterMark.low, gate.isOpen
        else { return }
        isWritable.toggle()
        gate.owner?.writabilityChanged(isWritable)
    }

    private func waitForSocket(_ context: ChannelHandlerContext) {
        // Writes complete in order, so an empty one marks the end of those before it.
        context.writeAndFlush(wrapOutboundOut(ByteBuffer())).assumeIsolated().whenSuccess {
            self.isBusy = false
            self.pump()
        }
    }

    /// Removes bytes from the first write, with its promise if they are its last.
    private func take(upTo count: Int) -> (ByteBuffer, EventLoopPromise<Void>?) {
        let first = queue.startIndex
        queuedBytes -= min(count, queue[first].buffer.readableBytes)
        guard count < queue[first].buffer.readableBytes,
            let slice = queue[first].buffer.readSlice(length: count)
        else { return queue.removeFirst() }
        return (slice, nil)
    }

    private func discard() {
        queuedBytes = 0
        while let write = queue.popFirst() { write.promise?.fail(ChannelError.ioOnClosedChannel) }
    }
}
