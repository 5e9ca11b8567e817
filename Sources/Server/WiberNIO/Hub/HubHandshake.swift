import Dispatch
import Foundation
import NIOCore
import NIOSSL
import NIOTLS
import WiberAuth
import WiberBase
import WiberCredentials
import WiberShardContext

/// Takes a connection to a hub up to the point at which CONNECT is due, and then only forwards.
///
///     socket - [NIOSSLHandler] - [WebSocketFrameEncoder - HubWebSocket] - HubHandshake
///
/// TLS starts first for a WebSocket or with `handshake_first`, and otherwise after the hub's INFO.
final class HubHandshake: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    /// The hub, and the queue on which the files for it are read.
    struct Target {
        let remote: LeafSettings.Remote
        let url: LeafSettings.URL
        let files: DispatchQueue

        /// The name that the hub's certificate must have.
        ///
        /// An IP address that the hub has advertised stands for the host of the first URL.
        var name: String {
            let isListed = remote.urls.contains { $0.address == url.address }
            let stands = !isListed && Self.isAddress(url.address.host)
            return (stands ? remote.urls.first ?? url : url).address.host
        }

        static func isAddress(_ host: String) -> Bool {
            (try? SocketAddress(ipAddress: host, port: 0)) != nil
        }

        var requiresTLS: Bool { url.requiresTLS || remote.tls != nil }
    }

    private enum State {
        case connecting
        /// The certificates are being read, and the hub must send nothing.
        case preparingTLS
        case handshaking
        case awaitingInfo
        case signing
        case open
        case failed
    }

    /// The fields of INFO that the host needs.
    private struct Info: Decodable {
        private enum CodingKeys: String, CodingKey {
            case nonce
            case requiresTLS = "tls_required"
            case offersTLS = "tls_available"
        }

        var nonce: String?
        var requiresTLS: Bool?
        var offersTLS: Bool?
    }

    /// The most bytes that the hub may send before CONNECT.
    private static let inputMax = 64 << 10
    /// The time limit for reading files, and for the TLS handshake.
    private static let stepTime = TimeAmount.seconds(10)

    private let target: Target
    private let owner: ConnectionHandler
    private let host: ShardHost
    private var context: ChannelHandlerContext?
    private var state = State.connecting
    private var input = ByteBuffer()
    private var info: (json: [UInt8], fields: Info)?
    private var ssl: NIOSSLHandler?
    private var timer: Scheduled<Void>?

    init(_ target: Target, owner: ConnectionHandler, host: ShardHost) {
        self.target = target
        self.owner = owner
        self.host = host
    }

    // MARK: Channel events

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func handlerRemoved(context: ChannelHandlerContext) {
        timer?.cancel()
        (self.context, ssl, timer, state) = (nil, nil, nil, .failed)
    }

    func channelActive(context: ChannelHandlerContext) {
        context.fireChannelActive()
        let isFirst = target.url.webSocketPath != nil || target.remote.tls?.isFirst == true
        if isFirst, target.requiresTLS { startTLS() } else { awaitInfo() }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch state {
        case .open: context.fireChannelRead(data)
        case .connecting, .failed: break
        case .preparingTLS, .handshaking:
            fail("the hub sent plain text in place of TLS. Check `tls` and `handshake_first`")
        case .awaitingInfo, .signing:
            input.writeImmutableBuffer(unwrapInboundIn(data))
            guard input.writerIndex <= Self.inputMax else {
                return fail("the hub sent more than 64 KiB before CONNECT. Check the URL")
            }
            if state == .awaitingInfo { readInfo() }
        }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .handshakeCompleted? = event as? TLSUserEvent, state == .handshaking { checkHub() }
        context.fireUserInboundEventTriggered(event)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        guard state != .open else { return context.fireErrorCaught(error) }
        switch error {
        case let error as HubWebSocket.Failure: fail(error.reason)
        case NIOSSLError.uncleanShutdown: fail(reasonOfClose)
        case is NIOSSLError, is BoringSSLError:
            fail("TLS: " + TLSFailure.reason(for: error, certificate: ssl?.peerCertificate))
        default: fail(Dialer.reason(error))
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        fail(reasonOfClose)
        context.fireChannelInactive()
    }

    // MARK: Steps

    private func awaitInfo() {
        let limit = TimeAmount.nanoseconds(
            Int64(clamping: target.remote.firstInfoTimeout.nanoseconds)
        )
        enter(
            .awaitingInfo,
            for: limit,
            "the hub sent no INFO in time. Check the URL, `handshake_first` and `first_info_timeout`"
        )
        guard let path = target.url.webSocketPath, let context else { return }
        do {
            try HubWebSocket.open(path + "/leafnode", at: target.url.address, before: context)
        } catch {
            fail(Dialer.reason(error))
        }
    }

    private func readInfo() {
        let (bytes, verb) = (input.readableBytesView, "INFO ".utf8)
        let notInfo = "the other side does not start with INFO. Check the URL's port and scheme"
        guard verb.starts(with: bytes.prefix(verb.count)) else { return fail(refusal ?? notInfo) }
        guard let end = bytes.firstIndex(of: UInt8(ascii: "\n")) else { return }
        var json = Array(bytes[..<end].dropFirst(verb.count))
        while let last = json.last, last <= 0x20 { json.removeLast() }
        guard let fields = try? JSONDecoder().decode(Info.self, from: Data(json)) else {
            return fail("the hub's INFO is not valid JSON. Check the URL")
        }
        info = (json, fields)
        input.moveReaderIndex(to: end + 1)
        let mayUpgrade = ssl == nil && target.url.webSocketPath == nil
        guard mayUpgrade, target.requiresTLS || fields.requiresTLS == true else { return sign() }
        guard fields.requiresTLS == true || fields.offersTLS == true else {
            return fail(
                "the remote requires TLS, but the hub's port has none. Enable it on the hub"
            )
        }
        // Nothing that has arrived in plain text may pass for encrypted input.
        guard input.readableBytes == 0 else {
            return fail(refusal ?? "the hub sent plain text in place of TLS. Check the URL")
        }
        startTLS()
    }

    private func startTLS() {
        enter(.preparingTLS, for: Self.stepTime, "the TLS handshake timed out")
        let (tls, name) = (target.remote.tls ?? LeafSettings.RemoteTLS(), target.name)
        offLoop {
            try HubCredentials.context(
                identity: tls.certificateFile.map {
                    TLSSettings.Port(certificateFile: $0, keyFile: tls.keyFile ?? "")
                },
                authorityFile: tls.authorityFile,
                verifies: !tls.skipsVerification
            )
        } then: { [self] sslContext in
            // The name in a handshake must not be an IP address (RFC 6066 §3).
            let isAddress = Target.isAddress(name)
            let handler = try NIOSSLClientHandler(
                context: sslContext,
                serverHostname: isAddress ? nil : name
            )
            (ssl, state) = (handler, .handshaking)
            try context?.pipeline.syncOperations.addHandler(handler, position: .first)
        }
    }

    /// Checks the name in the hub's certificate, before any data is sent or accepted.
    private func checkHub() {
        let names = [target.name, target.url.address.host]
        guard
            target.remote.tls?.skipsVerification == true
                || ssl?.peerCertificate.map({ own in
                    names.contains { TLSContexts.certificate(own, covers: $0) }
                }) == true
        else {
            return fail(
                "TLS: the hub's certificate is not for \(target.name). Use a name that it has"
            )
        }
        if info == nil { awaitInfo() } else { sign() }
    }

    private func sign() {
        guard let info else { return }
        enter(.signing, for: Self.stepTime, "reading the credentials file timed out")
        let (remote, login, nonce) = (target.remote, target.url.login, info.fields.nonce)
        offLoop {
            try HubCredentials.sign(
                login,
                file: remote.credentialsFile,
                seed: remote.seed,
                nonce: nonce
            )
        } then: { [self] login in
            timer?.cancel()
            var greeting = HubGreeting(address: owner.address, info: info.json, login: login)
            greeting.tlsVersion = ssl.map { $0.tlsVersion == .tlsv12 ? "1.2" : "1.3" }
            let rest = input
            (state, input, timer, self.info) = (.open, ByteBuffer(), nil, nil)
            host.opened(owner, greeting: greeting)
            if rest.readableBytes > 0 { owner.receive(rest) }
        }
    }

    private func enter(_ new: State, for limit: TimeAmount, _ reasonOfTimeout: String) {
        state = new
        timer?.cancel()
        timer = context?.eventLoop.assumeIsolated().scheduleTask(in: limit) {
            self.fail(reasonOfTimeout)
        }
    }

    /// Runs `work`, which may block, and then `finish` on the loop unless the dial has failed.
    private func offLoop<Value: Sendable>(
        _ work: @escaping @Sendable () throws -> Value,
        then finish: @escaping (Value) throws -> Void
    ) {
        target.files.asyncWithFuture(eventLoop: host.loop, work).assumeIsolated().whenComplete {
            [self] result in
            guard state != .failed else { return }
            do { try finish(try result.get()) } catch { fail("\(error)") }
        }
    }

    // MARK: Failures

    /// The hub's `-ERR`, if that is the unread input.
    private var refusal: String? {
        let line = input.readableBytesView.prefix(200).prefix { 32...126 ~= $0 }
        return line.starts(with: "-ERR".utf8)
            ? "the hub refused: " + String(decoding: line, as: UTF8.self) : nil
    }

    private var reasonOfClose: String { refusal ?? "the hub closed the connection. Check its log" }

    private func fail(_ reason: String) {
        // The dialer reports a failure to connect, because it may try another address.
        guard ![.connecting, .open, .failed].contains(state) else { return }
        state = .failed
        timer?.cancel()
        host.dialFailed(owner.connection, reason)
        context?.close(promise: nil)
    }
}
