import Synchronization

/// A change to a client's connection.
public enum ConnectionEvent: Sendable {
    /// The client has a new connection, and has sent its subscriptions on it.
    case reconnected(ServerDetails)
    /// The connection has ended, and messages in transit may be lost.
    case disconnected(WiberError)
    /// The server will shut down soon, so the client moves to another one if it can.
    case lameDuck
    /// The cluster has announced its servers, as `host:port`.
    case discovered([String])
    /// The server has refused a publish or a subscription, but keeps the connection open.
    case serverError(WiberError)
}

/// Passes each event to all of the sequences that ``WiberClient/events()`` has returned.
final class EventBroadcast: Sendable {
    private typealias Listeners = [String: AsyncStream<ConnectionEvent>.Continuation]

    /// `nil` once the client is closed.
    private let listeners = Mutex<Listeners?>([:])

    func subscribe() -> AsyncStream<ConnectionEvent> {
        let (stream, listener) = AsyncStream<ConnectionEvent>.makeStream(
            bufferingPolicy: .bufferingNewest(64)
        )
        let id = UniqueID.make()
        listener.onTermination = { [weak self] _ in self?.listeners.withLock { $0?[id] = nil } }
        let isClosed = listeners.withLock { listeners in
            listeners?[id] = listener
            return listeners == nil
        }
        if isClosed { listener.finish() }
        return stream
    }

    func send(_ event: ConnectionEvent) {
        for listener in (listeners.withLock { $0 } ?? [:]).values { listener.yield(event) }
    }

    func finish() {
        for listener in (listeners.withLock { $0.take() } ?? [:]).values { listener.finish() }
    }
}
