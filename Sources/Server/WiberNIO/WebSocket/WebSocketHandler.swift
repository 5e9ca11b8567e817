import NIOCore
import NIOHTTP1
import NIOWebSocket
import WiberAuth
import WiberFrontend

/// Carries a client's protocol over a WebSocket (docs/design/protocols.md#websocket-and-mappings).
///
///     socket - [TLS] - WebSocketFrameEncoder - WebSocketHandler - ConnectionHandler
///
/// The shard knows the connection from the start, so its limits cover the handshake. The end of the
/// WebSocket reaches the shard as the end of the client's input.
final class WebSocketHandler: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer

    private enum State {
        /// The request is incomplete; its first `searched` bytes do not hold its end.
        case handshaking(searched: Int)
        case open
        /// Further input is discarded.
        case ended
    }

    /// The longest request, in bytes.
    private static let requestMax = 32 << 10
    /// The bytes to expand when input arrives, and in each later turn of the connection.
    private static let expansionMax = (first: 32 << 10, later: 256 << 10)
    /// Unprocessed input up to this size is not charged to the client, in bytes.
    private static let freeBytes = 1 << 10

    private let port: WebSocketPort
    /// `nil` for a client that is being refused.
    let owner: ConnectionHandler?
    /// Whether a small read can expand to much input.
    private(set) var isCompressed = false
    private var context: ChannelHandlerContext?
    private var writer: WebSocketWriter?
    private var state = State.handshaking(searched: 0)
    private var reader = WebSocketReader(allowsCompression: false)
    private var input = ByteBuffer()
    /// The memory that the client has been charged for, in bytes.
    private var chargedBytes = 0
    /// The status and text that answer the client's close frame, after its last replies.
    private var farewell: (status: UInt16?, text: String)?
    private var isReading = true
    private var isDecoding = false
    /// Whether compressed input waits for its turn, or for the shard to resume reading.
    private var isWaiting = false
    private var hasSocketInputEnded = false
    /// Whether the connection is in the host's line for expanding input.
    private var isInLine = false
    /// The time limit of the handshake.
    private var timer: Scheduled<Void>?

    /// Adds the handler and its encoder to the end of a channel's pipeline.
    @discardableResult
    init(on channel: any Channel, port: WebSocketPort, owner: ConnectionHandler?) throws {
        self.port = port
        self.owner = owner
        owner?.webSocket = self
        let (pipeline, encoder) = (channel.pipeline.syncOperations, WebSocketFrameEncoder())
        try pipeline.addHandlers(encoder, self)
        writer = WebSocketWriter(
            frames: try pipeline.context(handler: self),
            bytes: try pipeline.context(handler: encoder),
            port: port,
            owner: owner
        )
    }

    /// Writes the close frame for one of the shard's reasons, without a flush.
    func close(_ reason: String) {
        let known = CloseReason(rawValue: reason)
        let (status, text) = farewell ?? (known?.webSocketStatus ?? 1_011, reason)
        writer?.close(status: status, text)
    }

    /// Resumes or pauses the expansion of compressed input.
    func setReading(_ isReading: Bool) {
        self.isReading = isReading
        if isWaiting { scheduleDecoding() }
    }

    // MARK: Channel events

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func handlerRemoved(context: ChannelHandlerContext) {
        timer?.cancel()
        writer?.discard()
        (self.context, writer, timer, state) = (nil, nil, nil, .ended)
    }

    func channelActive(context: ChannelHandlerContext) {
        timer = context.eventLoop.assumeIsolated().scheduleTask(in: port.timeout) {
            self.context?.close(promise: nil)
        }
        context.fireChannelActive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let buffer = unwrapInboundIn(data)
        if owner?.gate == nil { owner?.noteReceiveBuffer(buffer) }
        if case .ended = state { return }
        if input.readableBytes == 0 { input = buffer } else { input.writeImmutableBuffer(buffer) }
        if case .handshaking(let searched) = state { readRequest(from: searched, context) }
        if isWaiting { charge() } else { decode() }
    }

    /// Leaves further input in the kernel while some waits here.
    func read(context: ChannelHandlerContext) {
        if !isWaiting { context.read() }
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        writer?.write(unwrapOutboundIn(data), promise: promise)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard event as? ChannelEvent == .inputClosed else {
            return context.fireUserInboundEventTriggered(event)
        }
        if case .handshaking = state { return context.close(promise: nil) }
        hasSocketInputEnded = true
        if !isWaiting { decode() }
    }

    func channelInactive(context: ChannelHandlerContext) {
        writer?.discard()
        context.fireChannelInactive()
    }

    // MARK: The handshake

    private func readRequest(from searched: Int, _ context: ChannelHandlerContext) {
        let length = input.withUnsafeReadableBytes { bytes in
            (searched..<min(bytes.count, Self.requestMax)).first {
                $0 >= 3 && bytes[$0] == 10 && bytes[($0 - 3)...$0].elementsEqual([13, 10, 13, 10])
            }.map { $0 + 1 }
        }
        guard let head = length.flatMap({ input.readSlice(length: $0) }) else {
            state = .handshaking(searched: input.readableBytes)
            guard input.readableBytes >= Self.requestMax else { return }
            let text = "The request is larger than 32 KiB. Send fewer cookies."
            return refuse(.init(status: .requestHeaderFieldsTooLarge, text: text))
        }
        guard head.withUnsafeReadableBytes(WebSocketHandshake.hasFewLines) else {
            return refuse(.tooManyHeaders)
        }
        guard let request = HTTPRequestHead.parse(head, after: context) else {
            return refuse(.malformed)
        }
        do {
            accept(
                try WebSocketHandshake(
                    request,
                    port.settings,
                    offering: port.protocols,
                    isSecure: port.tls != nil
                ),
                context
            )
        } catch {
            if error.status == .forbidden {
                let origin = request.headers.first(name: "Origin") ?? ""
                port.didRefuse(origin: origin, from: context.remoteAddress?.ipAddress ?? "unknown")
            }
            refuse(error)
        }
    }

    private func accept(_ handshake: WebSocketHandshake, _ context: ChannelHandlerContext) {
        // The future is already complete.
        handshake.response(on: context.channel).assumeIsolated().whenComplete { [self] result in
            guard case .success(let response) = result else { return refuse(.malformed) }
            timer?.cancel()
            (timer, state, isCompressed) = (nil, .open, handshake.compresses)
            reader = WebSocketReader(
                allowsCompression: handshake.compresses,
                requiresMask: handshake.requiresMask
            )
            owner?.identified(.webSocket(cookies: handshake.cookies, port: handshake.port))
            // Only a refusal at the connection limit can wait, and it is meant for NATS clients.
            if handshake.port.isMQTT { writer?.emptyWaitingOutput() }
            writer?.open(with: response, compresses: handshake.compresses)
        }
    }

    private func refuse(_ refusal: WebSocketHandshake.Refusal) {
        writer?.refuse(with: refusal.response)
        endInput()
    }

    // MARK: Frames

    /// Passes the input's payload to the shard, until compressed input must wait.
    private func decode(most: Int = expansionMax.first) {
        // A failed write reads the socket, which can happen while the shard handles this input.
        guard !isDecoding else { return }
        isDecoding = true
        var output = port.spareBuffer.take() ?? ByteBuffer()
        var (budget, ping, isOver) = (most, ByteBuffer?.none, false)
        isWaiting = false
        while case .open = state, !isOver {
            isWaiting = reader.isExpanding && (budget <= 0 || !isReading)
            guard !isWaiting else { break }
            if output.readableBytes >= WebSocketReader.outputMax { deliver(&output) }
            do throws(WebSocketReader.Violation) {
                switch try reader.step(&input, into: &output) {
                case .advanced(let cost): budget -= cost
                case .ping(let payload): ping = payload
                case .close(let status): (farewell, isOver) = ((status, ""), true)
                case .needsInput where output.readableBytes > 0: deliver(&output)
                case .needsInput: return finishDecoding(output, ping, isOver: hasSocketInputEnded)
                }
            } catch {
                (farewell, isOver) = ((1_002, error.rawValue), true)
            }
        }
        deliver(&output)
        finishDecoding(output, ping, isOver: isOver)
    }

    private func deliver(_ output: inout ByteBuffer) {
        guard output.readableBytes > 0 else { return }
        owner?.receive(output)
        output.clear()
    }

    private func finishDecoding(_ output: ByteBuffer, _ ping: ByteBuffer?, isOver: Bool) {
        (port.spareBuffer, isDecoding) = (output, false)
        if isOver { endInput() }
        if isWaiting { scheduleDecoding() }
        // A few bytes must not keep a large receive buffer alive.
        if input.readableBytes <= Self.freeBytes, input.readerIndex > 0 {
            input =
                input.readableBytes == 0 ? ByteBuffer() : ByteBuffer(bytes: input.readableBytesView)
        }
        charge()
        if let ping { writer?.answer(ping: ping) }
    }

    private func scheduleDecoding() {
        guard isReading, !isInLine, let owner else { return }
        isInLine = true
        owner.expandLater(self)
    }

    /// Expands the next part of the input that has waited; `loopCount` loops share one turn's limit.
    func continueDecoding(oneOf loopCount: Int = 1) {
        isInLine = false
        guard let context else { return }
        decode(most: Self.expansionMax.later / loopCount)
        if isReading, !isWaiting { context.read() }
    }

    private func endInput() {
        (state, input) = (.ended, ByteBuffer())
        reader = WebSocketReader(allowsCompression: false)
        context?.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
    }

    /// Counts an incomplete request, waiting input and zlib's state in `client_memory`.
    private func charge() {
        let bytes = reader.byteCount + (input.readableBytes > Self.freeBytes ? input.capacity : 0)
        guard bytes != chargedBytes else { return }
        let change = bytes - chargedBytes
        chargedBytes = bytes
        owner?.heldInputChanged(by: change)
    }
}
