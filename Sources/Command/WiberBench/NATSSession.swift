import Glibc
import WiberAdminClient
import WiberNATSProtocol

/// A fast, single-threaded connection to any NATS server.
///
/// Messages are parsed in the receive buffer and are not copied.
final class NATSSession {
    /// The initial size of the receive buffer, in bytes.
    private static let chunkBytes = 256 << 10

    let connection: Connection
    /// `buffer[start..<end]` holds the bytes that are received but not yet consumed.
    private var buffer = [UInt8](repeating: 0, count: chunkBytes)
    private var start = 0
    private var end = 0
    private var pongs = 0

    /// Connects to the first server that answers, and completes the handshake.
    ///
    /// - Throws: ``ClientError``
    init(_ servers: Servers, name: String) throws {
        connection = try servers.first { address in
            let connection = try Connection(address)
            let info = try connection.negotiate(with: servers)
            try connection.logInOverNATS(to: servers, info: info, name: name)
            return connection
        }
        let rest = connection.takeBuffered()
        buffer.insert(contentsOf: rest, at: 0)
        end = rest.count
    }

    func send(_ bytes: [UInt8]) throws { try connection.send(bytes) }

    /// Returns once the server has processed everything that was sent.
    func flush(each body: (NATSDelivery) throws -> Void = { _ in }) throws {
        let before = pongs
        try send(Array("PING\r\n".utf8))
        try receive(until: { self.pongs > before }, each: body)
    }

    /// Passes messages to `body` until `isDone` is true, which is checked after each read.
    func receive(until isDone: () -> Bool, each body: (NATSDelivery) throws -> Void) throws {
        try consume(body)
        while !isDone() {
            guard connection.canRead(within: Int32(connection.timeout * 1_000)) else {
                throw ClientError.timeout(
                    address: "\(connection.address)",
                    seconds: connection.timeout
                )
            }
            try read()
            try consume(body)
        }
    }

    /// Waits up to `milliseconds` for input, processes it, and returns whether any arrived.
    func poll(
        milliseconds: Int32,
        each body: (NATSDelivery) throws -> Void = { _ in }
    ) throws -> Bool {
        guard connection.canRead(within: milliseconds) else { return false }
        try read()
        try consume(body)
        return true
    }

    private func read() throws {
        if end == buffer.count { makeSpace() }
        let count = buffer.withUnsafeMutableBytes {
            recv(connection.socket, $0.baseAddress?.advanced(by: end), $0.count - end, 0)
        }
        if count < 0, errno == EINTR { return }
        guard count > 0 else { throw ClientError.closed(address: "\(connection.address)") }
        end += count
    }

    private func makeSpace() {
        if start > 0 {
            buffer.withUnsafeMutableBytes { bytes in
                guard let base = bytes.baseAddress else { return }
                memmove(base, base + start, end - start)
            }
            end -= start
            start = 0
        } else {
            // The message is longer than the buffer. The scanner bounds this growth.
            buffer += [UInt8](repeating: 0, count: buffer.count)
        }
    }

    private func consume(_ body: (NATSDelivery) throws -> Void) throws {
        var consumed = start
        var pings = 0
        var failure: ClientError?
        try buffer.withUnsafeBytes { bytes in
            scan: while consumed < end, failure == nil {
                let rest = UnsafeRawBufferPointer(rebasing: bytes[consumed..<end])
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
                        failure = .refused("-ERR '\(String(decoding: reason, as: UTF8.self))'")
                    }
                }
            }
        }
        start = consumed
        if start == end { (start, end) = (0, 0) }
        if let failure { throw failure }
        for _ in 0..<pings { try send(Array("PONG\r\n".utf8)) }
    }
}
