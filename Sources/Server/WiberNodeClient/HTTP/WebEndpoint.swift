import Foundation
import NIOCore
import NIOHTTP1
import NIOPosix
package import NIOSSL
import NIOTLS
import WiberClient

/// A URL of a user's web application, with the idle connections to it.
///
/// Each request is sent at most once, over HTTP/1.1. AsyncHTTPClient would take more than half of
/// the processor time that `wiber work` spends on a job.
package final class WebEndpoint: Sendable {
    /// A complete response.
    package struct Response: Sendable {
        fileprivate let head: HTTPResponseHead
        /// The start of the body.
        package fileprivate(set) var body: [UInt8] = []

        /// The status code.
        package var status: Int { Int(head.status.code) }

        /// The first value of a header.
        package func header(_ name: String) -> String? { head.headers.first(name: name) }
    }

    /// A request without a complete response.
    package struct Failure: Error {
        /// Whether the application may have received the request.
        package let isSent: Bool
        /// The error of the connection.
        package let cause: any Error
    }

    /// The bytes that stay as they are in a part of a header.
    package enum Alphabet {
        /// Letters, digits, `-` and `_`.
        case token
        /// Visible ASCII except for `%`, so that the escapes can be reversed.
        case visible
        /// Visible ASCII and the space.
        case text

        /// Replaces all other bytes with percent escapes.
        package func escape(_ text: String) -> String {
            guard !text.utf8.allSatisfy(contains) else { return text }
            return text.utf8.map { byte in
                guard !contains(byte) else { return String(Unicode.Scalar(byte)) }
                return (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
            }.joined()
        }

        private func contains(_ byte: UInt8) -> Bool {
            switch self {
            case .token:
                (0x61...0x7a).contains(byte | 0x20) || (0x30...0x39).contains(byte)
                    || byte == UInt8(ascii: "-") || byte == UInt8(ascii: "_")
            case .visible: (0x21...0x7e).contains(byte) && byte != UInt8(ascii: "%")
            case .text: (0x20...0x7e).contains(byte)
            }
        }
    }

    private static let connectTimeout = TimeAmount.seconds(5)
    /// Gunicorn closes an idle connection after 2 seconds, which would race with a request.
    private static let idleTimeout = TimeAmount.seconds(1)

    /// The URL without its path and query, which may contain a secret.
    package let origin: String
    private let host: String
    private let port: Int
    private let authority: String
    private let target: String
    private let tls: NIOSSLContext?
    private let bodyBytesMax: Int
    private let loop = NodeHTTPClient.eventLoops.next()
    private let idle: NIOLoopBoundBox<[WebConnection]?>

    /// Returns `nil` unless `url` is an HTTP or HTTPS URL without a user.
    package init?(url: String, bodyBytesMax: Int, tls: () throws -> NIOSSLContext) rethrows {
        guard let parts = URLComponents(string: url), parts.user == nil,
            let scheme = parts.scheme?.lowercased(),
            let standardPort = ["http": 80, "https": 443][scheme],
            let name = parts.encodedHost, !name.isEmpty,
            (1...65_535).contains(parts.port ?? standardPort)
        else { return nil }
        self.tls = scheme == "https" ? try tls() : nil
        host = name.filter { $0 != "[" && $0 != "]" }
        port = parts.port ?? standardPort
        authority = port == standardPort ? name : "\(name):\(port)"
        origin = "\(scheme)://\(name):\(port)"
        let path = parts.percentEncodedPath.isEmpty ? "/" : parts.percentEncodedPath
        target = path + (parts.percentEncodedQuery.map { "?" + $0 } ?? "")
        self.bodyBytesMax = bodyBytesMax
        idle = .makeEmptyBox(eventLoop: loop)
    }

    /// Posts `body`, and reads the whole response, because the application may still be working.
    ///
    /// The `fields` must be valid in HTTP. Cancelling the task closes the connection.
    ///
    /// - Throws: ``Failure``, or `CancellationError`.
    package func post(_ body: [UInt8], fields: [(String, String)]) async throws -> Response {
        try Task.checkCancellation()
        var all = fields.filter {
            !$0.0.isField("content-length") && !$0.0.isField("transfer-encoding")
        }
        if !all.contains(where: { $0.0.isField("host") }) { all.insert(("Host", authority), at: 0) }
        all.append(("Content-Length", String(body.count)))
        let request = WebConnection.Request(
            head: .init(version: .http1_1, method: .POST, uri: target, headers: HTTPHeaders(all)),
            body: ByteBuffer(bytes: body),
            response: loop.makePromise()
        )
        loop.execute { self.send(request) }
        return try await withTaskCancellationHandler {
            try await request.response.futureResult.get()
        } onCancel: {
            request.response.fail(CancellationError())
        }
    }

    private func send(_ request: WebConnection.Request) {
        while let connection = idle.value?.popLast() {
            connection.timer?.cancel()
            if connection.isUsable { return connection.send(request) }
        }
        let bootstrap = ClientBootstrap(group: loop).connectTimeout(Self.connectTimeout)
        bootstrap.connect(host: host, port: port)
            .flatMapThrowing { try self.setUp($0).send(request) }
            .whenFailure { request.response.fail(Failure(isSent: false, cause: $0)) }
    }

    private func setUp(_ channel: any Channel) throws -> WebConnection {
        let connection = WebConnection(channel, bodyBytesMax: bodyBytesMax, onIdle: keep)
        let pipeline = channel.pipeline.syncOperations
        do {
            if let tls {
                try pipeline.addHandler(tls.clientHandler(for: host))
                connection.awaitHandshake(for: Self.connectTimeout)
            }
            let decoder = ByteToMessageHandler(HTTPResponseDecoder())
            try pipeline.addHandlers(HTTPRequestEncoder(), decoder, connection)
        } catch {
            channel.close(promise: nil)
            throw error
        }
        return connection
    }

    private func keep(_ connection: WebConnection) {
        if idle.value?.append(connection) == nil { idle.value = [connection] }
        connection.timer = loop.assumeIsolated().scheduleTask(in: Self.idleTimeout) {
            self.idle.value?.removeAll { $0 === connection }
            connection.timer = nil
            connection.channel.close(promise: nil)
        }
    }
}

/// A connection that carries one request at a time.
private final class WebConnection: ChannelInboundHandler {
    typealias InboundIn = HTTPClientResponsePart

    struct Request {
        let head: HTTPRequestHead
        let body: ByteBuffer
        let response: EventLoopPromise<WebEndpoint.Response>
    }

    let channel: any Channel
    /// Ends the handshake or the idle time.
    var timer: Scheduled<Void>?
    private let bodyBytesMax: Int
    private let onIdle: (WebConnection) -> Void
    private var isEstablished = true
    private var isWritten = false
    private var hasFailed = false
    private var promise: EventLoopPromise<WebEndpoint.Response>?
    private var response: WebEndpoint.Response?

    init(_ channel: any Channel, bodyBytesMax: Int, onIdle: @escaping (WebConnection) -> Void) {
        (self.channel, self.bodyBytesMax, self.onIdle) = (channel, bodyBytesMax, onIdle)
    }

    /// A channel stays active while it waits for the end of TLS.
    var isUsable: Bool { !hasFailed && channel.isActive }

    func awaitHandshake(for timeout: TimeAmount) {
        isEstablished = false
        timer = channel.eventLoop.assumeIsolated().scheduleTask(in: timeout) {
            self.fail(IOError(errnoCode: ETIMEDOUT, reason: "TLS handshake"))
        }
    }

    func send(_ request: Request) {
        (promise, isWritten) = (request.response, false)
        // A request that was cancelled during the connect closes the channel before its write.
        request.response.futureResult.assumeIsolated().whenFailure { self.fail($0) }
        channel.write(HTTPClientRequestPart.head(request.head), promise: nil)
        channel.write(HTTPClientRequestPart.body(.byteBuffer(request.body)), promise: nil)
        channel.writeAndFlush(HTTPClientRequestPart.end(nil)).assumeIsolated().whenSuccess {
            self.isWritten = true
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head(let head): response = WebEndpoint.Response(head: head)
        case .body(let part):
            let space = bodyBytesMax - (response?.body.count ?? 0)
            part.withUnsafeReadableBytes { response?.body += $0.prefix(space) }
        case .end:
            guard let whole = response.take(), let promise = promise.take() else { return }
            // After a 101, the decoder reads no further response.
            let isHTTP = whole.head.status != .switchingProtocols
            let canGoOn = isHTTP && whole.head.isKeepAlive && isWritten && isUsable
            if canGoOn { onIdle(self) } else { context.close(promise: nil) }
            promise.succeed(whole)
        }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case .handshakeCompleted? = event as? TLSUserEvent else { return }
        isEstablished = true
        timer.take()?.cancel()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // Simple servers send no `close_notify`. The decoder notices a body that lacks its end.
        if case NIOSSLError.uncleanShutdown = error { return }
        fail(error)
    }

    func channelInactive(context: ChannelHandlerContext) { fail(EarlyClose()) }

    private func fail(_ error: any Error) {
        guard !hasFailed else { return }
        hasFailed = true
        // The promise's callback comes back here.
        let pending = promise.take()
        pending?.fail(WebEndpoint.Failure(isSent: isEstablished, cause: error))
        channel.close(promise: nil)
    }
}

private struct EarlyClose: Error, CustomStringConvertible {
    var description: String { "The application has closed the connection" }
}

extension String {
    /// Whether this name of a header is `lowercase`, in any case.
    package func isField(_ lowercase: String) -> Bool {
        utf8.count == lowercase.utf8.count && lowercased() == lowercase
    }
}
