import NIOCore
import NIOHTTP1
import NIOWebSocket
import WiberBase

/// The client side of a WebSocket to a hub (RFC 6455 §4.1).
///
/// The hub sends first, so no output reaches this handler before the handshake is over.
final class HubWebSocket: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = WebSocketFrame

    /// The hub has refused the WebSocket, or has broken its rules.
    struct Failure: Error {
        let reason: String
    }

    private enum State {
        case handshaking
        case open
        case ended
    }

    /// The longest response, in bytes.
    private static let responseMax = 32 << 10
    /// The longest message that the node sends, in bytes.
    private static let messageMax = 65_535

    private let upgrader = NIOWebSocketClientUpgrader { channel, _ in
        channel.eventLoop.makeSucceededVoidFuture()
    }
    /// Writes bytes past the encoder.
    private var bytes: ChannelHandlerContext?
    private var state = State.handshaking
    private var reader = WebSocketReader(allowsCompression: false, requiresMask: false)
    private var input = ByteBuffer()

    /// Adds the handlers in front of another one, and sends the request.
    static func open(
        _ path: String,
        at address: HostPort,
        before next: ChannelHandlerContext
    ) throws {
        let (pipeline, encoder, handler) = (
            next.pipeline.syncOperations, WebSocketFrameEncoder(), HubWebSocket()
        )
        try pipeline.addHandlers(encoder, handler, position: .before(next.handler))
        handler.bytes = try pipeline.context(handler: encoder)
        var headers: HTTPHeaders = [
            "Host": "\(address)", "Upgrade": "websocket", "Connection": "Upgrade",
        ]
        handler.upgrader.addCustom(upgradeRequestHeaders: &headers)
        let lines = ["GET \(path) HTTP/1.1"] + headers.map { "\($0): \($1)" }
        let request = ByteBuffer(string: lines.joined(separator: "\r\n") + "\r\n\r\n")
        handler.bytes?.writeAndFlush(NIOAny(request), promise: nil)
    }

    func handlerRemoved(context: ChannelHandlerContext) { (bytes, state) = (nil, .ended) }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard state != .ended else { return }
        let buffer = unwrapInboundIn(data)
        if input.readableBytes == 0 { input = buffer } else { input.writeImmutableBuffer(buffer) }
        do {
            if state == .handshaking { try readResponse() }
            if state == .open { try decode(context) }
        } catch {
            state = .ended
            context.fireErrorCaught(error)
        }
        input = ByteBuffer(bytes: input.readableBytesView)
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        var rest = unwrapOutboundIn(data)
        while rest.readableBytes > 0,
            let message = rest.readSlice(length: min(rest.readableBytes, Self.messageMax))
        {
            send(.binary, message, context)
        }
        guard let promise else { return }
        guard let bytes else { return promise.fail(ChannelError.ioOnClosedChannel) }
        bytes.write(NIOAny(ByteBuffer()), promise: promise)
    }

    private func readResponse() throws {
        let view = input.readableBytesView
        let advice = "Use the hub's WebSocket port, and give the hub a port for leaf nodes"
        guard "HTTP/".utf8.starts(with: view.prefix(5)) else {
            throw Failure(reason: "the hub does not answer with HTTP. \(advice)")
        }
        guard let end = view.prefix(Self.responseMax).firstRange(of: "\r\n\r\n".utf8)?.upperBound
        else {
            guard view.count >= Self.responseMax else { return }
            throw Failure(reason: "the hub's HTTP response is larger than 32 KiB")
        }
        let lines = String(decoding: view[..<end], as: UTF8.self).split(
            separator: "\r\n" as Character
        )
        let status = lines.first?.split(separator: " ").dropFirst().first.flatMap { Int($0) } ?? 0
        var response = HTTPResponseHead(version: .http1_1, status: .switchingProtocols)
        for line in lines where line.lowercased().hasPrefix("sec-websocket-accept:") {
            let value = line.drop { $0 != ":" }.dropFirst().filter { !$0.isWhitespace }
            response.headers.add(name: "Sec-WebSocket-Accept", value: String(value))
        }
        guard status == 101, upgrader.shouldAllowUpgrade(upgradeResponse: response) else {
            throw Failure(reason: "the hub refused the WebSocket with status \(status). \(advice)")
        }
        input.moveReaderIndex(to: end)
        state = .open
    }

    /// Decodes all input before it passes any on, because passing it on can cause another read.
    private func decode(_ context: ChannelHandlerContext) throws {
        var (pieces, output, ping) = ([ByteBuffer](), ByteBuffer(), ByteBuffer?.none)
        var isStarved = false
        while state == .open, !isStarved {
            if output.readableBytes >= WebSocketReader.outputMax {
                pieces.append(output)
                output = ByteBuffer()
            }
            do throws(WebSocketReader.Violation) {
                switch try reader.step(&input, into: &output) {
                case .advanced: break
                case .ping(let payload): ping = payload
                case .close: state = .ended
                case .needsInput: isStarved = true
                }
            } catch {
                throw Failure(reason: "WebSocket: \(error.rawValue)")
            }
        }
        for piece in pieces + [output] where piece.readableBytes > 0 {
            context.fireChannelRead(wrapInboundOut(piece))
        }
        guard state == .open else { return context.close(promise: nil) }
        // A hub that does not read gets no more answers.
        guard let ping, context.channel.isWritable else { return }
        send(.pong, ping, context)
        context.flush()
    }

    private func send(
        _ opcode: WebSocketOpcode,
        _ payload: ByteBuffer,
        _ context: ChannelHandlerContext
    ) {
        let frame = WebSocketFrame(fin: true, opcode: opcode, maskKey: .random(), data: payload)
        context.write(wrapOutboundOut(frame), promise: nil)
    }
}
