import NIOCore
import NIOPosix

/// One TCP connection to a server, whose handshake is complete.
final class Link: Sendable {
    enum Encryption { case off, starting, on }

    /// The facts that the link's handler has collected.
    struct Status {
        var channel: (any Channel)?
        var server: ServerDetails?
        var encryption = Encryption.off
        var pongs: UInt64 = 0
        /// Counts the reads, which show that the server is alive.
        var reads: UInt64 = 0
        /// The first reason why the link has ended.
        var failure: WiberError?
    }

    /// The number of pings in the handshake.
    static let handshakePings: UInt64 = 1

    let endpoint: ServerEndpoint
    let channel: any Channel
    let status: Monitor<Status>
    /// The server's description at the time of the handshake.
    let server: ServerDetails

    /// Connects, and exchanges `INFO`, `CONNECT`, `PING` and `PONG`.
    init(
        to endpoint: ServerEndpoint,
        _ security: LinkSecurity,
        for connection: Connection
    ) async throws {
        let options = connection.options
        let deadline = ContinuousClock.now + options.connectTimeout
        let status = Monitor(Status(), timers: connection.eventLoop)
        func wait<Value: Sendable>(_ check: (Status) -> Value?) async throws -> Value {
            let value = try await status.wait(until: deadline) { status in
                if let failure = status.failure { throw failure }
                return check(status)
            }
            guard let value else {
                if !security.isHandshakeFirst, status.access({ $0.channel != nil && $0.reads == 0 })
                {
                    throw HandshakeProblem.silentServer.error
                }
                throw WiberError(
                    .timeout,
                    "No NATS handshake within \(options.connectTimeout). Check that this is the client port."
                )
            }
            return value
        }
        try Self.dial(endpoint, security, status, for: connection)
        do {
            let (channel, server) = try await wait { status in
                status.encryption == .starting
                    ? nil
                    : status.channel.flatMap { channel in status.server.map { (channel, $0) } }
            }
            let greeting = try Self.greeting(to: server, options, security.credentials)
            channel.writeAndFlush(greeting, promise: nil)
            _ = try await wait { $0.pongs >= Self.handshakePings ? true : nil }
            (self.endpoint, self.channel) = (endpoint, channel)
            (self.status, self.server) = (status, server)
        } catch {
            status.fail(.clientClosed)
            throw error
        }
    }

    private static func dial(
        _ endpoint: ServerEndpoint,
        _ security: LinkSecurity,
        _ status: Monitor<Status>,
        for owner: Connection
    ) throws {
        let reads = AdaptiveRecvByteBufferAllocator(minimum: 512, initial: 4_096, maximum: 1 << 18)
        let bootstrap = ClientBootstrap(group: owner.eventLoop)
            .connectTimeout(TimeAmount(min(owner.options.connectTimeout, .seconds(3_600))))
            .channelOption(.recvAllocator, value: reads)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    let handler = LinkHandler(address: "\(endpoint)", security, status, owner)
                    try channel.pipeline.syncOperations.addHandler(handler)
                    if security.isHandshakeFirst { try security.startTLS(on: channel) }
                }
            }
        let connecting =
            try owner.options.connectedSocket.map { bootstrap.withConnectedSocket(try $0()) }
            ?? bootstrap.connect(host: endpoint.host, port: endpoint.port)
        connecting.whenComplete { result in
            switch result {
            case .success(let channel):
                let isAbandoned = status.update { status in
                    status.channel = channel
                    return status.failure != nil
                }
                if isAbandoned { channel.close(promise: nil) }
            case .failure(let error):
                status.fail(WiberError(.cannotConnect, reason(for: error), cause: error))
            }
        }
    }

    /// Describes a socket error in one sentence.
    static func reason(for error: any Error) -> String {
        if let attempts = error as? NIOConnectionError {
            return attempts.connectionErrors.last.map { reason(for: $0.error) }
                ?? "The host name is unknown."
        }
        // SwiftNIO writes `function(arguments): Reason) (errno: N)`.
        let text = "\(error)"
        guard error is IOError, let end = text.firstRange(of: " (errno"),
            let start = text[..<end.lowerBound].lastIndex(of: ":")
        else { return "\(text)." }
        return "\(text[start..<end.lowerBound].dropFirst(2).prefix { $0 != ")" })."
    }

    private static func greeting(
        to server: ServerDetails,
        _ options: WiberClient.Options,
        _ credentials: Credentials?
    ) throws -> ByteBuffer {
        guard server.hasHeaders else {
            throw WiberError(.unsupported, "It has no headers. Use nats-server 2.10 or later.")
        }
        var fields: JSON = [
            "verbose": false, "pedantic": false, "headers": true, "no_responders": true,
            "protocol": 1, "lang": "swift", "version": "0.5.0", "name": JSON(options.name),
            "echo": JSON(options.receivesOwnMessages),
        ]
        if options.reportsNoReceivers { fields["wiber_no_receivers"] = true }
        for (name, value) in try credentials?.connectFields(nonce: server.demands.nonce) ?? [:] {
            fields[name] = .text(value)
        }
        return ByteBuffer(string: "CONNECT \(try fields.payload().text)\r\nPING\r\n")
    }
}

extension Monitor<Link.Status> {
    /// Ends the link, and keeps the first reason.
    func fail(_ error: WiberError) {
        let channel = update { status in
            status.failure = status.failure ?? error
            return status.channel
        }
        channel?.close(promise: nil)
    }
}
