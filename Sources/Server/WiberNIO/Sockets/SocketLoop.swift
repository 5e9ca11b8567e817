import NIOCore
import WiberAuth
import WiberBase
import WiberCredentials
import WiberFrontend
import WiberShardContext

/// The receiver of the events of one loop's sockets: the shard's host, or an I/O thread.
///
/// Its methods are called only on the loop of ``sockets``.
protocol SocketOwner: AnyObject, Sendable {
    var sockets: SocketLoop { get }
    /// Adds a connection to ``sockets``, and tells the shard.
    func opened(_ handler: ConnectionHandler)
    /// Reports a complete TLS or WebSocket handshake.
    func identified(_ handler: ConnectionHandler, as identity: ConnectionIdentity)
    func received(_ buffer: ByteBuffer, from handler: ConnectionHandler)
    /// Passes on an event of a connection that is open.
    func handle(_ event: ShardEvent)
    /// Reports a connection's unwritten output, with the shared bytes of this loop only.
    func backlogChanged(_ backlog: WriteBacklog, of connection: ConnectionID)
    /// Continues with ``SocketLoop/expanding`` after other connections have had their turn.
    func expandLater()
    func dialFailed(_ connection: ConnectionID, _ reason: String)
    /// Removes a connection from ``sockets``, and tells the shard.
    func closed(_ handler: ConnectionHandler, wasReset: Bool)
}

// SAFETY: the variables, and the objects that the ports share, are accessed only on `loop`.
/// The connections of one event loop, and the state that they share.
final class SocketLoop: @unchecked Sendable {
    /// The write sizes that justify their own system call, and are small enough for `scratch`.
    private static let largeWriteSizes = 8 << 10...1 << 20

    let loop: any EventLoop
    /// The number of loops that divide the limits of a port among them.
    let loopCount: Int
    let authenticator: Authenticator
    let buffers: SocketBuffers
    let refusals = Refusals()
    var connections: [ConnectionID: ConnectionHandler] = [:]
    /// The connections with more input to expand, of which one continues after each poll.
    var expanding = RingBuffer<WebSocketHandler>()
    private let tls: TLSContexts
    private let trace: (TraceEvent) -> Void
    private var tlsPorts: [TLSSettings.PortName: TLSPort] = [:]
    private var webSocket: WebSocketPort?
    private var unflushed: [ConnectionHandler] = []
    /// A buffer that large writes reuse, so that its memory stays in the CPU cache.
    private var scratch = ByteBuffer()

    init(
        _ loop: any EventLoop,
        oneOf loopCount: Int,
        authenticator: Authenticator,
        tls: TLSContexts,
        trace: @escaping (TraceEvent) -> Void
    ) {
        self.loop = loop
        self.loopCount = loopCount
        self.authenticator = authenticator
        self.tls = tls
        self.trace = trace
        buffers = SocketBuffers(on: loop, oneOf: loopCount)
    }

    // MARK: Ports

    /// This loop's state for the TLS connections of a port; `nil` if the port uses no TLS.
    func tlsPort(_ name: TLSSettings.PortName) -> TLSPort? {
        if let port = tlsPorts[name] { return port }
        tlsPorts[name] = TLSPort(name, tls, loop: loop, oneOf: loopCount, trace: trace)
        return tlsPorts[name]
    }

    /// This loop's state for the node's only WebSocket port.
    func webSocketPort(_ settings: WebSocketSettings, _ protocols: [ClientPort]) -> WebSocketPort {
        let port =
            webSocket
            ?? WebSocketPort(settings, protocols, tls, loop: loop, oneOf: loopCount, trace: trace)
        webSocket = port
        return port
    }

    // MARK: Output

    /// Sends a large write at once, and leaves small ones for ``flush()``.
    func write(_ bytes: [UInt8], to connection: ConnectionID) {
        guard let handler = connections[connection] else { return }
        if Self.largeWriteSizes.contains(bytes.count) {
            return handler.writeAndFlush(bytes, by: &scratch)
        }
        handler.write(bytes)
        markUnflushed(handler)
    }

    /// Writes a payload from one buffer that all its recipients share, even in their backlogs.
    ///
    /// The caller must keep `payload` until ``flush()``.
    func write(_ payload: SharedBytes, to connection: ConnectionID) {
        guard let handler = connections[connection] else { return }
        handler.write(payload)
        markUnflushed(handler)
    }

    private func markUnflushed(_ handler: ConnectionHandler) {
        guard !handler.isUnflushed else { return }
        handler.isUnflushed = true
        unflushed.append(handler)
    }

    /// Sends the small writes, with one system call for each connection.
    func flush() {
        guard !unflushed.isEmpty else { return }
        for handler in unflushed { handler.flush() }
        buffers.endTurn()
        unflushed.removeAll(keepingCapacity: true)
    }

    /// Begins to close all connections for a shutdown, and returns their channels.
    func closeAll() -> [any Channel] {
        let handlers = Array(connections.values)
        for handler in handlers { handler.close(CloseReason.lameDuck.rawValue) }
        return handlers.compactMap(\.channel)
    }
}
