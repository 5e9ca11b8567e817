import Glibc
import NIOCore
import NIOPosix
import WiberAuth
import WiberCredentials
import WiberNode
import WiberShardContext

// SAFETY: the variables are accessed only on the host's loop.
/// Listens for clients and peers, and keeps their connections within their limits.
final class Acceptor: @unchecked Sendable {
    /// The connections to the peer port that the shard knows.
    var peerCount = 0
    /// Admits connections to the peer port; `nil` unless the node uses routes.
    var greeter: Greeter?
    /// The connections to the peer port whose handshake may be incomplete, oldest first.
    private var unverifiedPeers: [TLSGate] = []
    private var listeners: [(origin: ConnectionHandler.Origin, channel: any Channel)] = []
    private let refusals = Refusals()
    private let clientTLS: TLSPort?
    private let mqttTLS: TLSPort?
    private let leafTLS: TLSPort?
    private let peerTLS: TLSPort?

    init(loop: any EventLoop, tls: TLSContexts, trace: @escaping (TraceEvent) -> Void) {
        clientTLS = TLSPort(.clients, tls, loop: loop, trace: trace)
        mqttTLS = TLSPort(.mqtt, tls, loop: loop, trace: trace)
        leafTLS = TLSPort(.leaf, tls, loop: loop, trace: trace)
        peerTLS = TLSPort(.peers, tls, loop: loop, trace: trace)
    }

    /// Binds a port, and returns its number; its clients use WebSocket if `webSocket` is set.
    func listen(
        _ address: ListenAddress,
        _ origin: ConnectionHandler.Origin,
        _ webSocket: WebSocketPort? = nil,
        for host: ShardHost,
        isIPv6Only: Bool = false
    ) async throws(ListenError) -> Int {
        // A fleet of devices returns at once. The kernel lowers the backlog to `somaxconn`.
        var bootstrap = ServerBootstrap(group: host.loop)
            .serverChannelOption(.backlog, value: 16_384)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .serverChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    // Without a free descriptor, accept fails at once and the loop would spin.
                    try channel.pipeline.syncOperations.addHandler(
                        AcceptBackoffHandler { $0.errnoCode == ECONNABORTED ? nil : .seconds(1) }
                    )
                }
            }
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelOption(.socketOption(.so_keepalive), value: 1)
            .childChannelOption(.tcp(TCP_KEEPIDLE), value: 60)
            .childChannelOption(.tcp(TCP_KEEPINTVL), value: 15)
            .childChannelOption(.tcp(TCP_KEEPCNT), value: 4)
            .childChannelOption(.allowRemoteHalfClosure, value: origin == .client)
            .childChannelOption(.writeBufferWaterMark, value: SocketBuffers.clientWaterMark)
            .childChannelOption(.recvAllocator, value: SocketBuffers.receiveAllocator)
            .childChannelOption(.maxMessagesPerRead, value: ReceiveBuffer.poolSize)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try self.accept(channel, origin, address.purpose, webSocket, host)
                }
            }
        if isIPv6Only {
            let option = ChannelOptions.Types.SocketOption(level: .ipv6, name: .ipv6_v6only)
            bootstrap = bootstrap.serverChannelOption(option, value: 1)
        }
        do {
            let channel = try await bootstrap.bind(host: address.host, port: address.port).get()
            try await host.loop.submit {
                self.listeners.append((origin, channel))
            }.get()
            return channel.localAddress?.port ?? address.port
        } catch {
            throw ListenError(address: address, cause: error)
        }
    }

    func stopListening(_ origin: ConnectionHandler.Origin) {
        for listener in listeners where listener.origin == origin {
            listener.channel.close(promise: nil)
        }
        listeners.removeAll { $0.origin == origin }
    }

    private func accept(
        _ channel: any Channel,
        _ origin: ConnectionHandler.Origin,
        _ purpose: ListenAddress.Purpose,
        _ webSocket: WebSocketPort?,
        _ host: ShardHost
    ) throws {
        let (port, role, tls): (ClientPort, TLSGate.Role, TLSPort?) =
            switch purpose {
            case .mqtt, .secureMQTT: (.mqtt, .mqtt, mqttTLS)
            case .plainMQTT: (.mqtt, .mqtt, nil)
            case .leaves: (.leaf, .leaf, leafTLS)
            case .webSocket: (.webSocket, .webSocket, webSocket?.tls)
            case .clients, .nodes, .http: (.standard, .client, clientTLS)
            }
        func prepareClient(owner: ConnectionHandler?) throws {
            if let tls { try TLSGate(role, on: channel, port: tls, owner: owner) }
            if let webSocket { try WebSocketHandler(on: channel, port: webSocket, owner: owner) }
        }
        let files = FileLimit.current
        let limit = min(host.clientsMax, files.clients)
        if origin == .client, host.connections.count - peerCount >= limit {
            let text: StaticString = "connection refused: too many connections; raise `ulimit -n`"
            refusals.note(text, limit: limit).map(host.callbacks.trace)
            try prepareClient(owner: nil)
            return try refusals.refuse(
                channel,
                with: host.core.refusalOfClient(on: port),
                handshakeTime: webSocket?.timeout ?? tls?.timeout ?? .zero,
                lingeringMax: files.refused
            )
        }
        if origin == .peer { try makeSpaceForPeer(limit: files.peers, host) }
        let handler = ConnectionHandler(
            host: host,
            connection: host.newConnectionID(),
            origin: origin,
            port: port
        )
        if origin == .client {
            try prepareClient(owner: handler)
        } else if origin == .peer, let peerTLS {
            unverifiedPeers.append(try TLSGate(.peer, on: channel, port: peerTLS, owner: handler))
        }
        if origin == .peer, let gate = greeter?.gate(accepting: handler, limit: files.peers) {
            try channel.pipeline.syncOperations.addHandler(gate)
        }
        try channel.pipeline.syncOperations.addHandler(handler)
    }

    /// A node identifies itself at once, so connections that do not cannot keep it out.
    private func makeSpaceForPeer(limit: Int, _ host: ShardHost) throws {
        unverifiedPeers.removeAll { $0.isOpen || $0.state == .ended }
        guard peerCount + unverifiedPeers.count >= limit else { return }
        let text: StaticString = "too many connections to the peer port"
        refusals.note(text, limit: limit).map(host.callbacks.trace)
        let counts = Dictionary(unverifiedPeers.map { ($0.source, 1) }, uniquingKeysWith: +)
        let most = counts.values.max()
        let busiest = unverifiedPeers.filter { counts[$0.source] == most }
        // A node that has just connected is silent too, so the newer half is spared.
        let silent = busiest.prefix(busiest.count / 2).first { $0.state == .silent }
        if let gate = silent ?? busiest.first { return gate.closeSocket() }
        guard let idle = host.core.oldestUnidentifiedPeer else {
            throw ChannelError.operationUnsupported
        }
        host.connections[idle]?.channel?.close(promise: nil)
    }
}

extension ChannelOption where Self == ChannelOptions.Types.SocketOption {
    /// A TCP option for which NIO has no name.
    static func tcp(_ option: Int32) -> Self {
        Self(level: .tcp, name: NIOBSDSocket.Option(rawValue: option))
    }
}
