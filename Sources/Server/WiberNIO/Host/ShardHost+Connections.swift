import NIOCore
import Synchronization
import WiberAuth
import WiberBase
import WiberCredentials
import WiberNode
import WiberShardContext

/// Reports the events of connections to the shard.
extension ShardHost: SocketOwner {
    /// `nil` unless the node uses routes.
    var greeter: Greeter? { acceptor.greeter }

    /// An even ID, because the shard gives odd ones to the connections that it dials.
    func newConnectionID() -> ConnectionID {
        ConnectionID(rawValue: lastConnection.add(2, ordering: .relaxed).newValue)
    }

    func dialFailed(_ connection: ConnectionID, _ reason: String) {
        guard dialer.finish(connection), greeter?.dialFailed(connection, reason) != true else {
            return
        }
        handle(.dialFailed(connection, reason: reason))
    }

    func opened(_ handler: ConnectionHandler) { opened(handler, greeting: nil) }

    func opened(_ handler: ConnectionHandler, greeting: HubGreeting?) {
        let (connection, address) = (handler.connection, handler.address)
        switch handler.origin {
        case .client:
            sockets.connections[connection] = handler
            let nonce = authenticator.makeNonce(for: handler.port)
            handle(.clientOpened(connection, address: address, nonce: nonce, port: handler.port))
        case .peer:
            acceptor.peerCount += 1
            sockets.connections[connection] = handler
            handle(.peerAccepted(connection, address: address))
        case .dialed, .hub:
            guard dialer.finish(connection) else {
                // The shard has cancelled the dial meanwhile.
                handler.channel?.close(promise: nil)
                return
            }
            sockets.connections[connection] = handler
            handle(greeting.map { .hubDialed(connection, $0) } ?? .dialed(connection))
        }
        trace("connection opened", connection, address)
    }

    func identified(_ handler: ConnectionHandler, as identity: ConnectionIdentity) {
        handle(.identified(handler.connection, identity))
    }

    func received(_ buffer: ByteBuffer, from handler: ConnectionHandler) {
        guard !isInTurn else { return outsideTurn { self.received(buffer, from: handler) } }
        guard !handler.isClosing else { return }
        buffer.withUnsafeReadableBytes { received(handler.connection, $0) }
    }

    func received(_ connection: ConnectionID, _ bytes: UnsafeRawBufferPointer) {
        loop.assertInEventLoop()
        var rest = bytes
        var time = clock.time
        let start = time.now
        while !rest.isEmpty, !hasFailed, isOpen(connection) {
            let length = core.pieceLength(of: rest, from: connection)
            core.receive(connection, UnsafeRawBufferPointer(rebasing: rest[..<length]), at: time)
            rest = UnsafeRawBufferPointer(rebasing: rest[length...])
            if core.hasMuchToSend { runTurn(isPartial: true) }
            if !rest.isEmpty { time = clock.time }
        }
        if core.awaitsTurn { scheduleTurn() }
        timing.add(.input(connection), took: SystemClock.now.since(start))
    }

    private func isOpen(_ connection: ConnectionID) -> Bool {
        io?.clients[connection] != nil || sockets.connections[connection] != nil
    }

    func backlogChanged(_ backlog: WriteBacklog, of connection: ConnectionID) {
        handle(.backlog(connection, io?.adding(to: backlog) ?? backlog))
    }

    func expandLater() { scheduleTurn() }

    func closed(_ handler: ConnectionHandler, wasReset: Bool) {
        guard !isInTurn else { return outsideTurn { self.closed(handler, wasReset: wasReset) } }
        guard sockets.connections.removeValue(forKey: handler.connection) != nil else { return }
        if handler.origin == .peer { acceptor.peerCount -= 1 }
        handle(.closed(handler.connection, wasReset: wasReset))
        trace("connection closed", handler.connection, nil)
    }

    /// Runs `body` now, or after the effects of the current turn.
    ///
    /// When a write finds a connection closed, NIO reads the remaining input inside that write.
    /// Handling it there would reorder events, and could start a nested turn.
    func outsideTurn(_ body: @escaping () -> Void) {
        guard isInTurn else { return body() }
        loop.assumeIsolated().execute(body)
    }

    func close(_ connection: ConnectionID, _ reason: String) {
        dialer.cancel(connection)
        sockets.connections[connection]?.close(reason)
    }

    func trace(_ message: StaticString, _ connection: ConnectionID, _ address: String?) {
        guard callbacks.tracesConnections() else { return }
        let metadata = [("connection", "\(connection)")] + (address.map { [("address", $0)] } ?? [])
        callbacks.trace(TraceEvent(level: .debug, message: message, metadata: metadata))
    }
}
