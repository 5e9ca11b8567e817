import HummingbirdCore
import NIOCore
import Synchronization
import WiberBase
import WiberNIO

/// The open connections of an HTTP server.
///
/// At the limit, a new connection displaces an old one. If it had to wait instead, idle or slow
/// clients could keep health probes from being answered.
final class HTTPConnections: Sendable {
    private struct Entry {
        let connection: HTTPConnection
        /// Whether the server is working on a request, and not waiting for the client.
        var isBusy = false
        /// Orders the connections by their last change of state.
        var since: UInt64
    }

    private struct State {
        var entries: [ObjectIdentifier: Entry] = [:]
        var clock: UInt64 = 0
    }

    /// Returns the most connections at a time.
    let limit: @Sendable () -> Int
    private let state = Mutex(State())

    init(limit: @escaping @Sendable () -> Int) { self.limit = limit }

    /// Adds a connection, and closes others while there are too many.
    func add(_ connection: HTTPConnection) {
        let limit = limit()
        let displaced = state.withLock { state in
            var displaced: [HTTPConnection] = []
            while state.entries.count >= limit, let victim = Self.victim(in: state.entries) {
                state.entries[ObjectIdentifier(victim)] = nil
                displaced.append(victim)
            }
            state.clock += 1
            state.entries[ObjectIdentifier(connection)] = Entry(
                connection: connection,
                since: state.clock
            )
            return displaced
        }
        for victim in displaced { victim.abort() }
    }

    func remove(_ connection: HTTPConnection) {
        state.withLock { $0.entries[ObjectIdentifier(connection)] = nil }
    }

    func set(_ connection: HTTPConnection, isBusy: Bool) {
        state.withLock { state in
            state.clock += 1
            let now = state.clock
            state.entries[ObjectIdentifier(connection)]?.isBusy = isBusy
            state.entries[ObjectIdentifier(connection)]?.since = now
        }
    }

    /// The connection that has waited longest for its client.
    ///
    /// If most connections are busy, the few others are new and about to send their requests. The
    /// oldest busy one is chosen then.
    private static func victim(in entries: [ObjectIdentifier: Entry]) -> HTTPConnection? {
        let group = dispensable(Array(entries.values))
        let areMostBusy = group.count { $0.isBusy } * 4 > group.count * 3
        return group.filter { $0.isBusy == areMostBusy }.min { $0.since < $1.since }?.connection
    }

    /// The unauthenticated connections of the address that has most of them.
    ///
    /// Every connection starts unauthenticated, so a quarter of the limit is left to those. While
    /// they have no more, the connections are those of the party that has most.
    private static func dispensable(_ entries: [Entry]) -> [Entry] {
        let strangers = entries.filter { !$0.connection.isAdmitted }
        if strangers.count * 4 > entries.count { return largest(strangers) { $0.peer.host } }
        return largest(entries.filter(\.connection.isAdmitted)) { $0.party }
    }

    private static func largest<Key: Hashable>(
        _ entries: [Entry],
        by key: (HTTPConnection) -> Key
    ) -> [Entry] {
        let groups = Dictionary(grouping: entries) { key($0.connection) }.values
        let most = groups.map(\.count).max()
        return groups.filter { $0.count == most }.flatMap(\.self)
    }

    /// Reports the state of one connection.
    final class Handler: ChannelDuplexHandler, RemovableChannelHandler {
        typealias InboundIn = NIOAny
        typealias OutboundIn = NIOAny

        private let connections: HTTPConnections
        private let connection: HTTPConnection

        init(_ connections: HTTPConnections, _ connection: HTTPConnection) {
            self.connections = connections
            self.connection = connection
        }

        func handlerAdded(context: ChannelHandlerContext) { connections.add(connection) }

        func handlerRemoved(context: ChannelHandlerContext) { connections.remove(connection) }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            connections.set(connection, isBusy: true)
            context.fireChannelRead(data)
        }

        func channelWritabilityChanged(context: ChannelHandlerContext) {
            connection.writabilityChanged()
            context.fireChannelWritabilityChanged()
        }

        func flush(context: ChannelHandlerContext) {
            connections.set(connection, isBusy: false)
            context.flush()
        }
    }

    /// Pauses the listener until displaced connections have released their descriptors.
    struct AcceptLimit: AvailableConnectionsDelegate {
        private let connections: HTTPConnections
        private var count = 0

        init(_ connections: HTTPConnections) { self.connections = connections }

        mutating func connectionOpened() { count += 1 }
        mutating func connectionClosed() { count -= 1 }
        func isAcceptingNewConnections() -> Bool { count <= connections.limit() }
    }
}
