import HummingbirdCore
import Logging
import NIOCore
import NIOSSL
import WiberAuth
import WiberBase
import WiberCredentials
import WiberNIO

/// Sets up each accepted connection with the certificates and limits that are in force then.
struct HTTPChannel: ServerChildChannel {
    struct Value: ServerChildChannelValue {
        let connection: HTTPConnection
        let http: HTTP1Channel
        let parts: HTTP1Channel.Value
        var channel: any Channel { connection.channel }
    }

    /// The node whose certificates and users apply; `nil` for a server outside a node.
    let host: ShardHost?
    let connections: HTTPConnections
    /// `nil` for a server outside a node, whose connections each get a thread.
    let listener: RequestExecutor?
    let responder: HTTPChannelHandler.Responder
    /// Finds the routes and the users of requests, whose party is not known before that.
    private let sorting = RequestExecutor()

    func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<Value> {
        let connection = HTTPConnection(channel, listener: listener)
        let policy = host?.authenticator.policy ?? AccessPolicy()
        let http = http(for: connection, policy)
        return channel.eventLoop.makeCompletedFuture {
            var handshakeTime: TimeAmount?
            if let tls = host?.tls, let context = tls.http {
                handshakeTime = Self.amount(tls.settings.timeout)
                try channel.pipeline.syncOperations.addHandler(
                    NIOSSLServerHandler(context: context)
                )
            }
            try channel.pipeline.syncOperations.addHandler(
                AdmissionHandler(
                    connection,
                    handshakeTime: handshakeTime,
                    requestTime: policy.protectsData ? Self.amount(policy.timeout) : nil,
                    credentialBytes: policy.greetingBytesMax
                )
            )
        }
        .flatMap { http.setup(channel: channel, logger: logger) }
        .map { Value(connection: connection, http: http, parts: $0) }
    }

    func handle(value: Value, logger: Logger) async {
        await withTaskCancellationHandler {
            await HTTPConnection.$current.withValue(value.connection) {
                await withTaskExecutorPreference(value.connection.executor) {
                    await value.http.handle(value: value.parts, logger: logger)
                }
            }
        } onCancel: {
            // Hummingbird closes only the input at shutdown, which TLS does not support.
            if host?.tls.http != nil { value.connection.abort() }
        }
    }

    private func http(for connection: HTTPConnection, _ policy: AccessPolicy) -> HTTP1Channel {
        var configuration = HTTP1Channel.Configuration(
            additionalChannelHandlers: [
                HTTPConnections.Handler(connections, connection),
                SlowReaderHandler(timeout: HTTPServer.idleTimeout),
            ],
            idleTimeout: HTTPServer.idleTimeout
        )
        if policy.protectsData {
            let limit = AdmissionHandler.headerBytesMax(credentialBytes: policy.greetingBytesMax)
            configuration.httpDecoder = .init(
                maxHeaderFieldSize: limit,
                maxHeaderListSize: limit,
                maxHeaderFieldCount: 100
            )
        }
        return HTTP1Channel(
            responder: { (request, writer: consuming ResponseWriter, channel) in
                // Ignore the requests that were pipelined behind the last one.
                guard !connection.isEnding else { return }
                if !connection.isAdmitted { connection.report(.requested) }
                if listener != nil, !request.isPlainProbe {
                    connection.executor.borrowQueue(of: sorting)
                    await Task.yield()
                }
                try await responder(request, writer, channel)
                // A proxy may send a probe or the request of another party next.
                connection.executor.borrowQueue(of: nil)
                if connection.isEnding { connection.report(.ended) }
            },
            configuration: configuration
        )
    }

    private static func amount(_ span: Instant.Span) -> TimeAmount {
        .nanoseconds(Int64(clamping: span.nanoseconds))
    }
}
