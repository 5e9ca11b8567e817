import NIOCore
import WiberBase

/// Exchanges the greetings of a connection between nodes, before the shard hears of it.
///
///     socket - (TLS) - RouteGate - ConnectionHandler
final class RouteGate: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private enum State {
        case reading
        /// The greeting has arrived, and its credentials are being checked.
        case checking
        /// The connection is a peer link.
        case open
        case ended
    }

    private static let timeout = TimeAmount.seconds(10)

    /// The address that this node has dialed; `nil` if it has accepted the connection.
    let dialed: HostPort?
    let owner: ConnectionHandler
    /// The IP address of the other side.
    private(set) var source = "unknown"
    private let greeter: Greeter
    private var state = State.reading
    private var input: [UInt8] = []
    private var context: ChannelHandlerContext?
    private var timer: Scheduled<Void>?

    init(dialed: HostPort?, owner: ConnectionHandler, greeter: Greeter) {
        self.dialed = dialed
        self.owner = owner
        self.greeter = greeter
        owner.awaitsGreeting = true
    }

    /// Whether the greetings have not been exchanged yet.
    var isPending: Bool { state == .reading || state == .checking }

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        settle(.ended)
    }

    func channelActive(context: ChannelHandlerContext) {
        source = context.remoteAddress?.ipAddress ?? source
        timer = context.eventLoop.assumeIsolated().scheduleTask(in: Self.timeout) {
            self.fail("no greeting within 10 s")
        }
        context.fireChannelActive()
        // With TLS, the greeting waits in `TLSWriter` until the certificate is verified.
        if let dialed, let greeting = greeter.greeting(to: dialed, on: owner.connection) {
            context.writeAndFlush(wrapOutboundOut(greeting.encoded), promise: nil)
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch state {
        case .open: context.fireChannelRead(data)
        case .ended: break
        case .checking: fail("unexpected bytes after the greeting")
        case .reading:
            input += unwrapInboundIn(data).readableBytesView
            do {
                guard let greeting = try RouteGreeting.decode(input) else { return }
                (state, input) = (.checking, [])
                greeter.receive(greeting, through: self)
            } catch {
                greeter.receive(error, through: self)
            }
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        settle(.ended)
        context.fireChannelInactive()
    }

    /// Ends the exchange with an optional reply, and then hands a link to the shard or closes.
    func finish(replying reply: ByteBuffer?, isLink: Bool) {
        guard isPending, let context else { return }
        settle(isLink ? .open : .ended)
        if let reply { context.writeAndFlush(wrapOutboundOut(reply), promise: nil) }
        guard isLink else { return owner.close("greeting finished") }
        if context.channel.isActive { owner.greeted() }
    }

    /// Closes the connection, and fails its dial.
    func fail(_ reason: String) {
        guard isPending else { return }
        settle(.ended)
        owner.failed(reason)
        context?.close(promise: nil)
    }

    private func settle(_ new: State) {
        timer?.cancel()
        (state, input, timer) = (new, [], nil)
    }
}
