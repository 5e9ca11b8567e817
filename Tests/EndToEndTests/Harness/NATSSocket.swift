/// A raw connection that uses the NATS protocol.
final class NATSSocket {
    static let connect =
        "CONNECT {\"verbose\":false,\"pedantic\":false,\"protocol\":1,\"headers\":true}\r\n"
    /// A `CONNECT` after which the node sends no `INFO` when its links to other nodes change.
    static let withoutUpdates =
        "CONNECT {\"verbose\":false,\"pedantic\":false,\"headers\":true}\r\n"

    private let socket: Socket
    /// Bytes that were received but not yet consumed.
    private var rest: [UInt8] = []
    /// The node's first `INFO` line.
    private(set) var info = ""

    /// Connects, and waits for the first PONG.
    convenience init(_ node: Node, connect: String = NATSSocket.connect) throws {
        try self.init(port: node.port, at: node.site, connect: connect)
    }

    init(port: Int, at site: Site = .loopback, connect: String = NATSSocket.connect) throws {
        socket = try Socket(port: port, at: site)
        try socket.send(Array((connect + "PING\r\n").utf8))
        info = try line(within: .seconds(10))
        // A PING or an INFO update may follow the PONG in the same read.
        while try line(within: .seconds(10)) != "PONG" {}
    }

    func send(_ text: String) throws {
        try socket.send(Array(text.utf8))
    }

    /// The next line, without its terminator.
    ///
    /// It skips the node's pings, because their time depends on the speed of the machine.
    func line(within limit: Duration = .seconds(30)) throws -> String {
        while true {
            let line = try anyLine(within: limit)
            if line != "PING" { return line }
        }
    }

    private func anyLine(within limit: Duration) throws -> String {
        while true {
            if let end = rest.firstIndex(of: 10) {
                defer { rest.removeFirst(end + 1) }
                return String(decoding: rest[..<end].filter { $0 != 13 }, as: UTF8.self)
            }
            try socket.receive(into: &rest, within: limit)
        }
    }

    /// Whether the node closes the connection within `limit`.
    ///
    /// Earlier lines are discarded.
    func isClosed(within limit: Duration) throws -> Bool {
        let end = ContinuousClock.now + limit
        while ContinuousClock.now < end {
            do {
                _ = try anyLine(within: max(.milliseconds(1), end - .now))
            } catch Socket.Failure.closed {
                return true
            } catch Socket.Failure.timedOut {
                return false
            }
        }
        return false
    }
}
