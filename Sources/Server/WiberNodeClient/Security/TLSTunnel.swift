import Glibc
import NIOCore
import NIOPosix
import NIOSSL
import NIOTLS
import Synchronization
import WiberClient

/// Gives blocking code a plain socket whose traffic an event loop encrypts.
///
///     Connection ⇄ Unix socket pair ⇄ Relay ⇄ Relay ⇄ NIOSSL ⇄ TCP
///
/// The caller can therefore keep using `poll`. Closing either end closes the other.
final class TLSTunnel: Sendable {
    private let firstProblem = Mutex<HandshakeProblem?>(nil)

    /// The reason why TLS has failed.
    ///
    /// With TLS 1.3, a server refuses a client certificate after the client's handshake is complete.
    var problem: HandshakeProblem? { firstProblem.withLock { $0 } }

    /// Performs the handshake on a copy of `socket`, and returns the plain socket.
    func open(
        over socket: CInt,
        to host: String,
        _ context: NIOSSLContext,
        seconds: Int
    ) throws -> CInt {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        var pair: [CInt] = [-1, -1]
        let copy = fcntl(socket, F_DUPFD_CLOEXEC, 0)
        let type = CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue)
        guard copy >= 0, socketpair(AF_UNIX, type, 0, &pair) == 0 else {
            defer { close(copy) }
            throw IOError(errnoCode: errno, reason: "creating a socket")
        }
        let reads = FixedSizeRecvByteBufferAllocator(capacity: 64 << 10)
        let channels = [copy, pair[1]].map {
            ClientBootstrap(group: loop).channelOption(.autoRead, value: false)
                .channelOption(.recvAllocator, value: reads).withConnectedSocket($0)
        }
        let handshake = loop.makePromise(of: Void.self)
        let timer = loop.scheduleTask(in: .seconds(Int64(seconds))) {
            handshake.fail(IOError(errnoCode: ETIMEDOUT, reason: "the TLS handshake"))
        }
        defer { timer.cancel() }
        channels[0].and(channels[1]).flatMapThrowing { remote, local in
            try local.pipeline.syncOperations.addHandler(Relay(to: remote, self, handshake))
            try remote.pipeline.syncOperations.addHandler(Relay(to: local, self, handshake))
            try remote.pipeline.syncOperations
                .addHandler(context.clientHandler(for: host), position: .first)
            local.read()
            remote.read()
        }.cascadeFailure(to: handshake)
        do {
            try handshake.futureResult.wait()
            return pair[0]
        } catch {
            for channel in channels { channel.whenSuccess { $0.close(promise: nil) } }
            close(pair[0])
            throw error
        }
    }

    /// Copies a channel's input to its partner, and reads more once the partner has written it.
    private final class Relay: ChannelInboundHandler, Sendable {
        typealias InboundIn = ByteBuffer

        private let partner: any Channel
        private let tunnel: TLSTunnel
        private let handshake: EventLoopPromise<Void>

        init(to partner: any Channel, _ tunnel: TLSTunnel, _ handshake: EventLoopPromise<Void>) {
            self.partner = partner
            self.tunnel = tunnel
            self.handshake = handshake
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            partner.write(unwrapInboundIn(data), promise: nil)
        }

        func channelReadComplete(context: ChannelHandlerContext) {
            let channel = context.channel
            partner.writeAndFlush(ByteBuffer()).whenSuccess { channel.read() }
        }

        func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
            if case TLSUserEvent.handshakeCompleted = event { handshake.succeed() }
        }

        func errorCaught(context: ChannelHandlerContext, error: any Error) {
            tunnel.firstProblem.withLock { $0 = $0 ?? HandshakeProblem(tlsError: error) }
            context.close(promise: nil)
        }

        func channelInactive(context: ChannelHandlerContext) {
            handshake.fail(ChannelError.eof)
            partner.writeAndFlush(ByteBuffer()).whenComplete { _ in self.partner.close(promise: nil)
            }
        }
    }
}
