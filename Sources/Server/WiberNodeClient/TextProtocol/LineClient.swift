import WiberBase
import WiberClient

/// A blocking client that exchanges the lines of the text protocol.
///
/// It is for the shell and the benchmarks. Other code uses ``TopicClient``.
package final class LineClient {
    /// The connection, whose INFO line has been read.
    package let connection: Connection

    /// The server's INFO line.
    package let info: NodeInfo
    /// The settings for further connections to the same server.
    package let servers: Servers
    /// The request that ``sendAhead(_:)`` has sent, until its reply is read.
    private var ahead: String?

    private init(_ connection: Connection, info: NodeInfo, _ servers: Servers) {
        connection.timeout = Connection.replyWait
        self.connection = connection
        self.info = info
        self.servers = servers.only(connection)
    }

    /// Connects and logs in to the first server that answers.
    ///
    /// - Throws: ``ClientError``
    package convenience init(servers: Servers) throws {
        let client = try servers.first { address in
            let connection = try Connection(address)
            let info = try connection.negotiate(with: servers)
            let client = LineClient(connection, info: info, servers)
            try client.logIn()
            return client
        }
        self.init(client.connection, info: client.info, servers)
    }

    /// Connects to the first of some comma-separated URLs that answers.
    package convenience init(servers: String) throws {
        try self.init(servers: try Servers(servers))
    }

    /// Takes over a socket to a node in this process, which needs neither TLS nor a login.
    ///
    /// The socket is also closed if this throws.
    convenience init(connected descriptor: CInt) throws {
        let servers = try Servers("localhost")
        let connection = Connection(connected: descriptor, to: servers.addresses[0])
        self.init(connection, info: try NodeInfo(json: connection.readInfo(tls: nil)), servers)
    }

    /// Sends a request line, and adds the line ending.
    package func send(_ line: String) throws { try connection.send(Array((line + "\r\n").utf8)) }

    /// Reads the next reply, and returns the text after `OK `.
    ///
    /// - Throws: ``ClientError/failed(_:_:)`` for `ERR`.
    package func reply() throws -> String { String(decoding: try replyBytes(), as: UTF8.self) }

    private func replyBytes() throws -> [UInt8] {
        while true {
            let reply: [UInt8]? = try connection.withLine { bytes in
                if bytes.starts(with: Self.good) { return Array(bytes.dropFirst(3)) }
                // Skip the lines of subscriptions. An INFO line announces the end of one.
                if bytes.starts(with: Self.message) { return nil }
                let line = String(decoding: bytes, as: UTF8.self)
                if line.hasPrefix("INFO ") { return nil }
                if line.hasPrefix("ERR ") { throw ClientError(errorReply: line) }
                if line.hasPrefix("-ERR"), !isWiber {
                    throw ClientError.notWiber(address: "\(connection.address)")
                }
                if line == "OK" { return [] }
                if line == "PONG" { return Array(line.utf8) }
                throw ClientError.unexpected(line)
            }
            if let reply { return reply }
        }
    }

    /// Reads the reply to a publish without allocating a string.
    ///
    /// - Returns: the sequence.
    /// - Throws: ``ClientError/failed(_:_:)`` for `ERR`.
    func sequence() throws -> UInt64 {
        while true {
            let sequence: UInt64? = try connection.withLine { line in
                if line.starts(with: Self.good) { return Self.number(line.dropFirst(3)) }
                if line.starts(with: Self.message) { return nil }
                let text = String(decoding: line, as: UTF8.self)
                if text.hasPrefix("ERR ") { throw ClientError(errorReply: text) }
                throw ClientError.unexpected(text)
            }
            if let sequence { return sequence }
        }
    }

    private static let good = Array("OK ".utf8)
    private static let message = Array("MSG ".utf8)

    private static func number(_ digits: ArraySlice<UInt8>) -> UInt64 {
        var number: UInt64 = 0
        for digit in digits.prefix(20) {
            guard (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(digit) else { break }
            number = number &* 10 &+ UInt64(digit - UInt8(ascii: "0"))
        }
        return number
    }

    /// Sends a request and returns its ``reply()``.
    package func request(_ line: String) throws -> String {
        String(decoding: try requestBytes(line), as: UTF8.self)
    }

    /// The same as ``request(_:)``, for a reply that may be large.
    func requestBytes(_ line: String) throws -> [UInt8] {
        if let sent = ahead.take() {
            if sent == line { return try replyBytes() }
            do {
                _ = try replyBytes()
            } catch ClientError.failed {
                // The caller never made that request.
            }
        }
        try send(line)
        return try replyBytes()
    }

    /// Sends the read that the next request will probably be, right after the reply to the last.
    ///
    /// If the next request is another one, the reply to this one is dropped.
    func sendAhead(_ line: String) throws {
        try send(line)
        ahead = line
    }

    /// Whether the server is a Wiber node, and not another NATS server.
    package var isWiber: Bool { info.wiberVersion != nil }
}

extension ClientError {
    /// Reads a line `ERR CODE text`, in which a code of a later release counts as `REJECTED`.
    init(errorReply line: String) {
        let words = line.split(separator: " ", maxSplits: 2).map(String.init)
        if words.count == 3, let code = ErrorCode(rawValue: words[1]) {
            self = .failed(code, words[2])
        } else {
            self = .failed(.rejected, line)
        }
    }
}
