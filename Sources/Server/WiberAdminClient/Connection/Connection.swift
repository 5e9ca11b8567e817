import Foundation
import Glibc
import NIOCore
import WiberClient

/// A minimal blocking connection with timeouts and optional TLS.
package final class Connection {
    /// The longest accepted line, in bytes, which fits a HISTORY reply with every byte escaped.
    static let lineLengthMax = 64 << 20

    /// How long to wait for a reply after the handshake, in seconds.
    ///
    /// This is longer than a node waits for slow disks, so that the node's own answer arrives
    /// first.
    package static let replyWait = 45

    /// The server's address.
    package let address: ServerAddress
    /// The descriptor, for a caller that reads into its own buffer.
    package private(set) var socket: Int32
    private var tunnel: TLSTunnel?
    private var buffer: [UInt8] = []
    private var offset = 0
    private var chunk = [UInt8](repeating: 0, count: 64 << 10)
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
            switch Self.connect(candidate.pointee, timeout) {
            case .success(let socket):
                self.socket = socket
                return
            case .failure(let failure): reason = failure.text
            }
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

    /// Performs the TLS handshake, after which ``socket`` is another descriptor.
    func startTLS(_ options: TLSOptions) throws {
        // An attacker may have added these bytes, so they must not pass for a later reply.
        guard buffer.isEmpty else {
            throw ClientError.unexpected(String(decoding: buffer[offset...], as: UTF8.self))
        }
        let (context, tunnel) = (try options.makeContext(), TLSTunnel())
        self.tunnel = tunnel
        do {
            let plain = try tunnel.open(over: socket, to: address.host, context, seconds: timeout)
            close(socket)
            socket = plain
            Self.makeBlocking(plain)
        } catch let error as IOError {
            let reason = "\(Failure(error.errnoCode).text) during the TLS handshake"
            throw ClientError.unreachable(address: "\(address)", reason: reason)
        } catch {
            throw closure
        }
    }

    /// The error for the end of the connection.
    private var closure: ClientError {
        tunnel?.problem.map { ClientError($0, at: "\(address)") } ?? .closed(address: "\(address)")
    }

    /// Returns the bytes that were received but not read, for a caller with its own buffer.
    package func takeBuffered() -> [UInt8] {
        defer { (buffer, offset) = ([], 0) }
        return Array(buffer[offset...])
    }

    private struct Failure: Error {
        var text: String

        init(_ code: Int32) { text = String(cString: strerror(code)) }
    }

    private static func connect(_ info: addrinfo, _ timeout: Int) -> Result<Int32, Failure> {
        let socket = Glibc.socket(
            info.ai_family,
            Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue)
                | Int32(SOCK_NONBLOCK.rawValue),
            0
        )
        guard socket >= 0 else { return .failure(Failure(errno)) }
        var code: Int32 = 0
        if Glibc.connect(socket, info.ai_addr, info.ai_addrlen) != 0 {
            code = errno
            if code == EINPROGRESS { code = outcome(socket, Int32(clamping: timeout * 1_000)) }
        }
        guard code == 0 else {
            close(socket)
            return .failure(Failure(code))
        }
        makeBlocking(socket)
        var isOn: Int32 = 1
        setsockopt(socket, Int32(IPPROTO_TCP), TCP_NODELAY, &isOn, 4)
        // Keepalives let a client that only reads detect a dead server.
        setsockopt(socket, SOL_SOCKET, SO_KEEPALIVE, &isOn, 4)
        for (option, value) in [(TCP_KEEPIDLE, 10), (TCP_KEEPINTVL, 5), (TCP_KEEPCNT, 3)] {
            var value = Int32(value)
            setsockopt(socket, Int32(IPPROTO_TCP), option, &value, 4)
        }
        return .success(socket)
    }

    private static func makeBlocking(_ socket: Int32) {
        _ = fcntl(socket, F_SETFL, fcntl(socket, F_GETFL) & ~O_NONBLOCK)
        var limit = timeval(tv_sec: 30, tv_usec: 0)
        setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &limit, socklen_t(MemoryLayout<timeval>.size))
    }

    /// Waits for a non-blocking connect, and returns 0 or an `errno` value.
    private static func outcome(_ socket: Int32, _ milliseconds: Int32) -> Int32 {
        var poll = pollfd(fd: socket, events: Int16(POLLOUT), revents: 0)
        guard Glibc.poll(&poll, 1, milliseconds) > 0 else { return ETIMEDOUT }
        var code: Int32 = 0
        var length = socklen_t(MemoryLayout<Int32>.size)
        guard getsockopt(socket, SOL_SOCKET, SO_ERROR, &code, &length) == 0 else { return errno }
        return code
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
    package var hasLine: Bool { buffer[offset...].contains(UInt8(ascii: "\n")) }

    /// Waits until the socket is readable or closed; returns `false` on timeout.
    package func canRead(within milliseconds: Int32) -> Bool {
        var poll = pollfd(fd: socket, events: Int16(POLLIN), revents: 0)
        return Glibc.poll(&poll, 1, milliseconds) > 0
    }

    /// - Throws: ``ClientError/closed(address:)`` if the other side has closed.
    package func checkOpen() throws {
        guard canRead(within: 0) else { return }
        var byte: UInt8 = 0
        guard recv(socket, &byte, 1, Int32(MSG_PEEK)) > 0 else {
            throw ClientError.closed(address: "\(address)")
        }
    }

    /// Checks, without waiting, that the server has not refused this connection after its INFO.
    ///
    /// - Throws: ``ClientError/refused(_:)`` if the server has reached its connection limit.
    package func checkAccepted() throws {
        let count = recv(socket, &chunk, chunk.count, Int32(MSG_PEEK) | Int32(MSG_DONTWAIT))
        let text = String(decoding: buffer[offset...] + chunk[..<max(0, count)], as: UTF8.self)
        guard text.firstRange(of: "-ERR 'maximum connections exceeded'") != nil else { return }
        throw ClientError.refused(
            "ERR LIMIT The server at \(address) has reached its connection limit. Close other"
                + " connections, raise max_connections, or choose another server with --server."
        )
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
        var scanned = offset
        while true {
            if let end = buffer[scanned...].firstIndex(of: UInt8(ascii: "\n")) {
                var last = end
                if last > offset, buffer[last - 1] == UInt8(ascii: "\r") { last -= 1 }
                defer { consume(through: end) }
                return try body(buffer[offset..<last])
            }
            scanned = buffer.count
            guard buffer.count - offset <= Self.lineLengthMax else {
                throw ClientError.unexpected("a line of more than \(Self.lineLengthMax) bytes")
            }
            if offset > 1 << 20 {
                buffer.removeFirst(offset)
                scanned -= offset
                offset = 0
            }
            try fill()
        }
    }

    private func consume(through end: Int) {
        offset = end + 1
        guard offset == buffer.count else { return }
        buffer.removeAll(keepingCapacity: true)
        offset = 0
    }

    private func fill() throws {
        if timeout > 0, !canRead(within: Int32(clamping: timeout * 1_000)) {
            throw ClientError.timeout(address: "\(address)", seconds: timeout)
        }
        let count = recv(socket, &chunk, chunk.count, 0)
        if count < 0, errno == EINTR { return }
        guard count > 0 else { throw closure }
        buffer += chunk[..<count]
    }
}
