import NIOCore
import WiberBase
import WiberCredentials
import WiberNode
import WiberShardContext

/// Reports the events of connections to the shard.
extension ShardHost {
    /// `nil` unless the node uses routes.
    var greeter: Greeter? { acceptor.greeter }

    /// An even ID, because the shard gives odd ones to the connections that it dials.
    func newConnectionID() -> ConnectionID {
        defer { nextConnection += 2 }
        return ConnectionID(rawValue: nextConnection)
    }

    func dialFailed(_ connection: ConnectionID, _ reason: String) {
        guard dialer.finish(connection), greeter?.dialFailed(connection, reason) != true else {
            return
        }
        handle(.dialFailed(connection, reason: reason))
    }

    func opened(_ handler: ConnectionHandler, address: String, greeting: HubGreeting? = nil) {
        let connection = handler.connection
        switch handler.origin {
        case .client:
            connections[connection] = handler
            let nonce = authenticator.makeNonce(for: handler.port)
            handle(.clientOpened(connection, address: address, nonce: nonce, port: handler.port))
        case .peer:
            acceptor.peerCount += 1
            connections[connection] = handler
            handle(.peerAccepted(connection, address: address))
        case .dialed, .hub:
            guard dialer.finish(connection) else {
                // The shard has cancelled the dial meanwhile.
                handler.channel?.close(promise: nil)
                return
            }
            connections[connection] = handler
            handle(greeting.map { .hubDialed(connection, $0) } ?? .dialed(connection))
        }
        trace("connection opened", connection, address)
    }

    func received(_ connection: ConnectionID, _ bytes: UnsafeRawBufferPointer) {
        loop.assertInEventLoop()
        var rest = bytes
        let start = SystemClock.now
        defer { timing.add(.input(connection), took: SystemClock.now.since(start)) }
        while !rest.isEmpty, connections[connection] != nil, failure == nil {
            let piece = UnsafeRawBufferPointer(rebasing: rest.prefix(Self.pieceBytes))
            rest = UnsafeRawBufferPointer(rebasing: rest.dropFirst(piece.count))
            core.receive(connection, piece, at: clock.time)
            if core.hasMuchToSend { runTurn(isPartial: true) }
        }
        if core.awaitsTurn { scheduleTurn() }
    }

    func closed(_ handler: ConnectionHandler, wasReset: Bool) {
        guard connections.removeValue(forKey: handler.connection) != nil else { return }
        if handler.origin == .peer { acceptor.peerCount -= 1 }
        handle(.closed(handler.connection, wasReset: wasReset))
        trace("connection closed", handler.connection, nil)
    }

    func close(_ connection: ConnectionID, _ reason: String) {
        dialer.cancel(connection)
        connections[connection]?.close(reason)
    }

    private func trace(_ message: StaticString, _ connection: ConnectionID, _ address: String?) {
        guard callbacks.tracesConnections else { return }
        let metadata = [("connection", "\(connection)")] + (address.map { [("address", $0)] } ?? [])
        callbacks.trace(TraceEvent(level: .debug, message: message, metadata: metadata))
    }
}
