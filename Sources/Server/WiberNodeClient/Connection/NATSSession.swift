import WiberBase
package import WiberNATSProtocol

/// A fast, single-threaded connection to any NATS server.
///
/// Messages are parsed in the receive buffer and are not copied.
package final class NATSSession {
    package let connection: Connection
    private var pongs = 0

    /// Connects to the first server that answers, and completes the handshake.
    ///
    /// - Throws: ``ClientError``
    package init(_ servers: Servers, name: String) throws {
        connection = try servers.first { address in
            let connection = try Connection(address)
            let info = try connection.negotiate(with: servers)
            try connection.logInOverNATS(to: servers, info: info, name: name)
            return connection
        }
    }

    package func send(_ bytes: [UInt8]) throws { try connection.send(bytes) }

    /// Returns once the server has processed everything that was sent.
    package func flush(each body: (NATSDelivery) throws -> Void = { _ in }) throws {
        let before = pongs
        try send(Array("PING\r\n".utf8))
        try receive(until: { self.pongs > before }, each: body)
    }

    /// Passes messages to `body` until `isDone` is true, which is checked after each read.
    package func receive(until isDone: () -> Bool, each body: (NATSDelivery) throws -> Void) throws
    {
        try consume(body)
        while !isDone() {
            try connection.receive()
            try consume(body)
        }
    }

    /// Waits up to `milliseconds` for input, processes it, and returns whether any arrived.
    package func poll(
        milliseconds: Int32,
        each body: (NATSDelivery) throws -> Void = { _ in }
    ) throws -> Bool {
        guard try connection.receive(within: milliseconds) else { return false }
        try consume(body)
        return true
    }

    private func consume(_ body: (NATSDelivery) throws -> Void) throws {
        var pings = 0
        var failure: ClientError?
        try connection.consume { bytes in
            var consumed = 0
            scan: while consumed < bytes.count, failure == nil {
                let rest = UnsafeRawBufferPointer(rebasing: bytes[consumed...])
                switch NATSServerScanner.next(in: rest) {
                case .needMore: break scan
                case .failed:
                    failure = .unexpected(String(decoding: rest.prefix(40), as: UTF8.self))
                case .operation(let operation, let length):
                    consumed += length
                    switch operation {
                    case .message(let message): try body(message)
                    case .ping: pings += 1
                    case .pong: pongs += 1
                    case .ok, .info: break
                    case .error(let reason):
                        failure = .failed(
                            .badState,
                            "-ERR '\(String(decoding: reason, as: UTF8.self))'"
                        )
                    }
                }
            }
            return consumed
        }
        if let failure { throw failure }
        for _ in 0..<pings { try send(Array("PONG\r\n".utf8)) }
    }
}
