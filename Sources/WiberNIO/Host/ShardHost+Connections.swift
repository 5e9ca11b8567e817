import Glibc
import NIOCore
import NIOPosix
import WiberBase
import WiberNode
import WiberSecurity
import WiberShard

/// Accepts and dials the shard's connections.
extension ShardHost {
    // MARK: Accepting

    func listen(
        _ address: ListenAddress,
        _ origin: ConnectionHandler.Origin,
        isIPv6Only: Bool = false
    ) async throws(ListenError) -> Int {
        var bootstrap = ServerBootstrap(group: loop)
            .serverChannelOption(.backlog, value: 1_024)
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
            .childChannelOption(Self.tcp(TCP_KEEPIDLE), value: 60)
            .childChannelOption(Self.tcp(TCP_KEEPINTVL), value: 15)
            .childChannelOption(Self.tcp(TCP_KEEPCNT), value: 4)
            .childChannelOption(.allowRemoteHalfClosure, value: origin == .client)
            .childChannelOption(.writeBufferWaterMark, value: SocketBuffers.clientWaterMark)
            .childChannelOption(.recvAllocator, value: SocketBuffers.receiveAllocator)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try self.accept(channel, origin) }
            }
        if isIPv6Only {
            let option = ChannelOptions.Types.SocketOption(level: .ipv6, name: .ipv6_v6only)
            bootstrap = bootstrap.serverChannelOption(option, value: 1)
        }
        do {
            let channel = try await bootstrap.bind(host: address.host, port: address.port).get()
            try await loop.submit {
                switch origin {
                case .client: self.clientListeners.append(channel)
                case .peer, .dialed: self.listeners.append(channel)
                }
            }.get()
            return channel.localAddress?.port ?? address.port
        } catch {
            throw ListenError(address: address, cause: error)
        }
    }

    private static func tcp(_ option: Int32) -> ChannelOptions.Types.SocketOption {
        ChannelOptions.Types.SocketOption(
            level: .tcp,
            name: NIOBSDSocket.Option(rawValue: option)
        )
    }

    private func accept(_ channel: any Channel, _ origin: ConnectionHandler.Origin) throws {
        let files = FileLimit.current
        let limit = min(clientsMax, files.clients)
        if origin == .client, connections.count - peerCount >= limit {
            let text: StaticString = "connection refused: too many connections; raise `ulimit -n`"
            refusals.note(text, limit: limit).map(callbacks.trace)
            let reply = core.refusalOfClient()
            return try refusals.refuse(channel, with: reply, lingeringMax: files.refused)
        }
        if origin == .peer, peerCount >= files.peers {
            let text: StaticString = "too many connections to the peer port"
            refusals.note(text, limit: files.peers).map(callbacks.trace)
            // A node sends its HELLO at once, so idle connections cannot keep it out.
            guard let idle = core.oldestUnidentifiedPeer else {
                throw ChannelError.operationUnsupported
            }
            connections[idle]?.channel?.close(promise: nil)
        }
        let connection = ConnectionID(rawValue: nextConnection)
        nextConnection += 2
        try channel.pipeline.syncOperations.addHandler(
            ConnectionHandler(host: self, connection: connection, origin: origin)
        )
    }

    // MARK: Dialing

    func dial(_ connection: ConnectionID, _ host: String, _ port: Int) {
        dialing.insert(connection)
        names.resolve(host) { found in
            switch found {
            case .success(let addresses): self.connect(connection, addresses[...], port)
            case .failure(let failure): self.dialFailed(connection, failure.reason)
            }
        }
    }

    /// Tries the addresses in order.
    private func connect(_ id: ConnectionID, _ addresses: ArraySlice<SocketAddress>, _ port: Int) {
        guard dialing.contains(id), var first = addresses.first else { return }
        first.port = port
        let (address, start, limit) = (first, loop.now, connectTimeouts.limit(for: first))
        bootstrap(id, within: limit).connect(to: address).whenComplete { result in
            guard case .failure(let error) = result else {
                return self.connectTimeouts.connected(to: address, after: self.loop.now - start)
            }
            if case .connectTimeout? = error as? ChannelError {
                self.connectTimeouts.timedOut(address, after: limit)
            }
            guard addresses.count == 1 else { return self.connect(id, addresses.dropFirst(), port) }
            self.dialFailed(id, Self.reason(error))
        }
    }

    private func dialFailed(_ connection: ConnectionID, _ reason: String) {
        guard dialing.remove(connection) != nil else { return }
        handle(.dialFailed(connection, reason: reason))
    }

    private func bootstrap(_ connection: ConnectionID, within limit: TimeAmount) -> ClientBootstrap
    {
        let silence = Int(max(5_000, 2 * limit.nanoseconds / 1_000_000))
        return ClientBootstrap(group: loop)
            .connectTimeout(limit)
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            // Close the connection if data stays unacknowledged for this long. Otherwise the
            // kernel's retransmission backoff would last long after a partition has healed.
            .channelOption(Self.tcp(TCP_USER_TIMEOUT), value: silence)
            // A proxied subscription only receives, so it needs keepalives to detect a dead peer.
            .channelOption(.socketOption(.so_keepalive), value: 1)
            .channelOption(Self.tcp(TCP_KEEPIDLE), value: 2)
            .channelOption(Self.tcp(TCP_KEEPINTVL), value: 2)
            .channelOption(.writeBufferWaterMark, value: SocketBuffers.linkWaterMark)
            .channelOption(.recvAllocator, value: SocketBuffers.receiveAllocator)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(
                        ConnectionHandler(host: self, connection: connection, origin: .dialed)
                    )
                }
            }
    }

    /// A short description of a network error.
    private static func reason(_ error: any Error) -> String {
        if let error = error as? IOError { return String(cString: strerror(error.errnoCode)) }
        if case .connectTimeout? = error as? ChannelError { return "connection timed out" }
        return "\(error)"
    }

    // MARK: Connection events

    func opened(_ handler: ConnectionHandler, address: String) {
        let connection = handler.connection
        switch handler.origin {
        case .client:
            clientCount += 1
            connections[connection] = handler
            handle(.clientOpened(connection, address: address, nonce: authenticator.makeNonce()))
        case .peer:
            peerCount += 1
            connections[connection] = handler
            handle(.peerAccepted(connection, address: address))
        case .dialed:
            guard dialing.remove(connection) != nil else {
                // The shard has cancelled the dial meanwhile.
                handler.channel?.close(promise: nil)
                return
            }
            connections[connection] = handler
            handle(.dialed(connection))
        }
        trace("connection opened", connection, address)
    }

    func received(_ connection: ConnectionID, _ bytes: UnsafeRawBufferPointer) {
        loop.assertInEventLoop()
        var rest = bytes
        while !rest.isEmpty, connections[connection] != nil, failure == nil {
            let piece = UnsafeRawBufferPointer(rebasing: rest.prefix(Self.pieceBytes))
            rest = UnsafeRawBufferPointer(rebasing: rest.dropFirst(piece.count))
            core.receive(connection, piece, at: clock.time)
            if core.hasMuchToSend { runTurn() }
        }
        if core.awaitsTurn { scheduleTurn() }
    }

    func closed(_ handler: ConnectionHandler, wasReset: Bool) {
        guard connections.removeValue(forKey: handler.connection) != nil else { return }
        switch handler.origin {
        case .client: clientCount -= 1
        case .peer: peerCount -= 1
        case .dialed: break
        }
        handle(.closed(handler.connection, wasReset: wasReset))
        trace("connection closed", handler.connection, nil)
    }

    func close(_ connection: ConnectionID) {
        dialing.remove(connection)
        connections[connection]?.close()
    }

    private func trace(_ message: StaticString, _ connection: ConnectionID, _ address: String?) {
        guard callbacks.tracesConnections else { return }
        let metadata = [("connection", "\(connection)")] + (address.map { [("address", $0)] } ?? [])
        callbacks.trace(TraceEvent(level: .debug, message: message, metadata: metadata))
    }
}
