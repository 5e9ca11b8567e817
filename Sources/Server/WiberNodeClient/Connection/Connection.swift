import Glibc
import NIOCore
import WiberBase
import WiberClient

/// A minimal blocking connection with timeouts and optional TLS.
///
/// It carries the text protocol and the benchmarks. An event loop would add its own delay to the
/// latencies that they measure (docs/design/protocols.md#the-blocking-connection).
package final class Connection {
    /// The buffer stops growing above this size, which fits the largest message with escapes.
    private static let bufferLengthMax = 128 << 20

    /// How long to wait for a reply after the handshake, in seconds.
    ///
    /// This is longer than a node waits for slow disks, so that the node's own answer arrives
    /// first.
    package static let replyWait = 45

    /// The server's address.
    package let address: ServerAddress
    private var socket: Int32
    private var tunnel: TLSTunnel?
    /// `buffer[start..<end]` holds the bytes that are received but not yet consumed.
    private var buffer = [UInt8](repeating: 0, count: 256 << 10)
    private var start = 0
    private var end = 0
    /// The read timeout in seconds; 0 disables it.
    package var timeout = 10

    /// Connects to the first of the host's addresses that answers; each has `timeout` seconds.
    ///
    /// - Throws: ``ClientError/unreachable(address:reason:)``
    package init(_ address: ServerAddress, timeout: Int = 5) throws {
        self.address = address
        var hints = addrinfo()
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var found: UnsafeMutablePointer<addrinfo>?
        let code = getaddrinfo(address.host, "\(address.port)", &hints, &found)
        guard code == 0, let first = found else {
            throw ClientError.unreachable(
                address: "\(address)",
                reason: String(cString: gai_strerror(code))
            )
        }
        defer { freeaddrinfo(first) }
        var reason = "The host has no address"
        for candidate in sequence(first: first, next: { $0.pointee.ai_next }) {
            let info = candidate.pointee
            let socket = Glibc.socket(
                info.ai_family,
                info.ai_socktype | Int32(SOCK_CLOEXEC.rawValue),
                0
            )
            // The send timeout also limits `connect`, which then fails with EINPROGRESS.
            if socket >= 0 { Self.makeBlocking(socket, seconds: timeout) }
            if socket >= 0, connect(socket, info.ai_addr, info.ai_addrlen) == 0 {
                Self.makeBlocking(socket)
                Self.setTCPOptions(socket)
                self.socket = socket
                return
            }
            reason = String(cString: strerror(errno == EINPROGRESS ? ETIMEDOUT : errno))
            close(socket)
        }
        throw ClientError.unreachable(address: "\(address)", reason: reason)
    }

    /// Takes over a connected socket.
    init(connected socket: Int32, to address: ServerAddress) {
        self.socket = socket
        self.address = address
        Self.makeBlocking(socket)
    }

    deinit { close(socket) }

    var isEncrypted: Bool { tunnel != nil }

    /// Performs the TLS handshake, and encrypts all later traffic.
    func startTLS(_ options: TLSOptions) throws {
        // An attacker may have added these bytes, so they must not pass for a later reply.
        guard start == end else { throw ClientError.unexpected(unreadText) }
        let (context, tunnel) = (try options.makeContext(), TLSTunnel())
        self.tunnel = tunnel
        do {
            let plain = try tunnel.open(over: socket, to: address.host, context, seconds: timeout)
            close(socket)
            socket = plain
            Self.makeBlocking(plain)
        } catch let error as IOError {
            let reason = "\(String(cString: strerror(error.errnoCode))) during the TLS handshake"
            throw ClientError.unreachable(address: "\(address)", reason: reason)
        } catch {
            throw closure
        }
    }

    /// The error for the end of the connection.
    private var closure: ClientError {
        tunnel?.problem.map { ClientError($0, at: "\(address)") } ?? .closed(address: "\(address)")
    }

    /// The bytes that are received but not yet consumed.
    var unreadText: String { String(decoding: buffer[start..<end], as: UTF8.self) }

    private static func setTCPOptions(_ socket: Int32) {
        var isOn: Int32 = 1
        setsockopt(socket, Int32(IPPROTO_TCP), TCP_NODELAY, &isOn, 4)
        // Keepalives let a client that only reads detect a dead server.
        setsockopt(socket, SOL_SOCKET, SO_KEEPALIVE, &isOn, 4)
        for (option, value) in [(TCP_KEEPIDLE, 10), (TCP_KEEPINTVL, 5), (TCP_KEEPCNT, 3)] {
            var value = Int32(value)
            setsockopt(socket, Int32(IPPROTO_TCP), option, &value, 4)
        }
    }

    private static func makeBlocking(_ socket: Int32, seconds: Int = 30) {
        _ = fcntl(socket, F_SETFL, fcntl(socket, F_GETFL) & ~O_NONBLOCK)
        var limit = timeval(tv_sec: seconds, tv_usec: 0)
        setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &limit, socklen_t(MemoryLayout<timeval>.size))
    }

    /// Sends all bytes.
    ///
    /// - Throws: ``ClientError/closed(address:)``, or ``ClientError/timeout(address:seconds:)`` if
    ///   the server reads nothing for half a minute.
    package func send(_ bytes: [UInt8]) throws {
        var sent = 0
        while sent < bytes.count {
            let count = bytes.withUnsafeBytes {
                Glibc.send(
                    socket,
                    $0.baseAddress?.advanced(by: sent),
                    bytes.count - sent,
                    Int32(MSG_NOSIGNAL)
                )
            }
            if count < 0, errno == EINTR { continue }
            if count < 0, errno == EAGAIN {
                throw ClientError.timeout(address: "\(address)", seconds: 30)
            }
            guard count > 0 else { throw closure }
            sent += count
        }
    }

    /// Whether a complete line is buffered.
    package var hasLine: Bool { newline(from: start) != nil }

    private func newline(from offset: Int) -> Int? {
        buffer.withUnsafeBytes { bytes in
            let received = UnsafeRawBufferPointer(rebasing: bytes[..<end])
            return ByteSearch.firstIndex(of: UInt8(ascii: "\n"), in: received, from: offset)
        }
    }

    /// Waits until the socket is readable or closed; returns `false` on timeout.
    package func canRead(within milliseconds: Int32) -> Bool {
        var poll = pollfd(fd: socket, events: Int16(POLLIN), revents: 0)
        return Glibc.poll(&poll, 1, milliseconds) > 0
    }

    /// Waits up to a second until the connection or `descriptor` (−1 for none) is readable.
    func wait(or descriptor: Int32) {
        var polls = [
            pollfd(fd: socket, events: Int16(POLLIN), revents: 0),
            pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0),
        ]
        _ = Glibc.poll(&polls, 2, 1_000)
    }

    /// Reads the next line, without its line ending.
    package func line() throws -> String {
        try withLine { String(decoding: $0, as: UTF8.self) }
    }

    /// Passes the bytes of the next line, without its line ending, to `body`.
    func withLine<Value>(_ body: (ArraySlice<UInt8>) throws -> Value) throws -> Value {
        var scanned = 0
        while true {
            if let newline = newline(from: start + scanned) {
                let line = buffer[start..<newline]
                start = newline + 1
                return try body(line.last == UInt8(ascii: "\r") ? line.dropLast() : line)
            }
            scanned = end - start
            try receive()
        }
    }

    /// Lends the received bytes to `body`, which returns how many of them it has consumed.
    package func consume(_ body: (UnsafeRawBufferPointer) throws -> Int) rethrows {
        start += try buffer[start..<end].withUnsafeBytes(body)
    }

    /// Waits up to ``timeout`` for more bytes, and adds them to the buffer.
    package func receive() throws {
        guard try receive(within: timeout > 0 ? Int32(clamping: timeout * 1_000) : -1) else {
            throw ClientError.timeout(address: "\(address)", seconds: timeout)
        }
    }

    /// Adds the bytes that arrive within a time to the buffer; returns `false` if there are none.
    ///
    /// - Throws: ``ClientError/closed(address:)`` if the other side has closed.
    @discardableResult package func receive(within milliseconds: Int32) throws -> Bool {
        guard milliseconds < 0 || canRead(within: milliseconds) else { return false }
        if start == end { (start, end) = (0, 0) }
        if end == buffer.count { try makeSpace() }
        let count = buffer.withUnsafeMutableBytes {
            recv(socket, $0.baseAddress?.advanced(by: end), $0.count - end, 0)
        }
        guard count > 0 || count < 0 && errno == EINTR else { throw closure }
        end += max(0, count)
        return true
    }

    private func makeSpace() throws {
        if start > 0 {
            buffer.withUnsafeMutableBytes { $0.copyMemory(from: .init(rebasing: $0[start..<end])) }
            (start, end) = (0, end - start)
        } else if buffer.count <= Self.bufferLengthMax {
            buffer += repeatElement(0, count: buffer.count)
        } else {
            throw ClientError.unexpected("a reply of more than \(Self.bufferLengthMax) bytes")
        }
    }
}
