import HummingbirdCore
import NIOCore
import Synchronization

/// The open connections of an HTTP server.
///
/// At the limit, a new connection displaces an old one. If it had to wait instead, idle or slow
/// clients could keep health probes from being answered.
final class HTTPConnections: Sendable {
    private struct Entry {
        let channel: any Channel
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
    func add(_ channel: any Channel) {
        let limit = limit()
        let displaced = state.withLock { state in
            var displaced: [any Channel] = []
            while state.entries.count >= limit, let victim = Self.victim(in: state.entries) {
                state.entries[ObjectIdentifier(victim)] = nil
                displaced.append(victim)
            }
            state.clock += 1
            state.entries[ObjectIdentifier(channel)] = Entry(channel: channel, since: state.clock)
            return displaced
        }
        for victim in displaced { victim.close(promise: nil) }
    }

    func remove(_ channel: any Channel) {
        state.withLock { $0.entries[ObjectIdentifier(channel)] = nil }
    }

    func set(_ channel: any Channel, isBusy: Bool) {
        state.withLock { state in
            state.clock += 1
            let now = state.clock
            state.entries[ObjectIdentifier(channel)]?.isBusy = isBusy
            state.entries[ObjectIdentifier(channel)]?.since = now
        }
    }

    /// The connection that has waited longest for its client.
    ///
    /// If most connections are busy, the few others are new and about to send their requests. The
    /// oldest busy one is chosen then.
    private static func victim(in entries: [ObjectIdentifier: Entry]) -> (any Channel)? {
        let areMostBusy = entries.values.count { $0.isBusy } * 4 > entries.count * 3
        let candidates = entries.values.filter { $0.isBusy == areMostBusy }
        return candidates.min { $0.since < $1.since }?.channel
    }

    /// Reports the state of one connection.
    final class Handler: ChannelDuplexHandler, RemovableChannelHandler {
        typealias InboundIn = NIOAny
        typealias OutboundIn = NIOAny

        private let connections: HTTPConnections

        init(_ connections: HTTPConnections) { self.connections = connections }

        func handlerAdded(context: ChannelHandlerContext) { connections.add(context.channel) }

        func handlerRemoved(context: ChannelHandlerContext) { connections.remove(context.channel) }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            connections.set(context.channel, isBusy: true)
            context.fireChannelRead(data)
        }

        func flush(context: ChannelHandlerContext) {
            connections.set(context.channel, isBusy: false)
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
