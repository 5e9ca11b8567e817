import Foundation
import Glibc
import Synchronization

@testable import WiberNodeClient

/// A server that accepts one connection and answers each line as the test specifies.
final class FakeServer: Sendable {
    /// The response to a line.
    enum Answer: Sendable {
        /// Send these lines.
        case lines([String])
        /// Send them and close.
        case close([String])
    }

    /// The address to give a client.
    let address: String
    private let received = Mutex<[String]>([])

    /// The lines received, without line endings.
    var lines: [String] { received.withLock { $0 } }

    /// Listens on a free port; `answer` receives each line and its number, from 1.
    init(
        handshake: String? =
            "INFO {\"server_name\":\"n1\",\"wiber_version\":\"0\",\"http_port\":1}",
        answer: @escaping @Sendable (String, Int) -> Answer
    ) throws {
        let (listener, port) = try Self.listen()
        address = "nats://127.0.0.1:\(port)"
        Thread.detachNewThread { [self] in
            let socket = accept(listener, nil, nil)
            // A process that another test starts must not keep it open.
            _ = fcntl(socket, F_SETFD, FD_CLOEXEC)
            close(listener)
            serve(socket, handshake, answer)
            close(socket)
        }
    }

    /// Opens a listening socket on a free loopback port.
    static func listen() throws -> (socket: Int32, port: Int) {
        let listener = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        _ = fcntl(listener, F_SETFD, FD_CLOEXEC)
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
        var length = socklen_t(MemoryLayout<sockaddr_in>.size)
        let code = withUnsafeMutablePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                guard bind(listener, $0, length) == 0, Glibc.listen(listener, 8) == 0 else {
                    return errno
                }
                return getsockname(listener, $0, &length) == 0 ? 0 : errno
            }
        }
        guard code == 0 else { throw ClientError.unexpected("errno \(code)") }
        return (listener, Int(UInt16(bigEndian: address.sin_port)))
    }

    private func serve(
        _ socket: Int32,
        _ handshake: String?,
        _ answer: (String, Int) -> Answer
    ) {
        guard Self.send(socket, handshake.map { [$0] } ?? []) else { return }
        var pending: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 16 << 10)
        var number = 0
        while true {
            let count = recv(socket, &chunk, chunk.count, 0)
            guard count > 0 else { return }
            pending += chunk[..<count]
            var lines = pending.split(separator: 10, omittingEmptySubsequences: false)
            pending = Array(lines.removeLast())
            for bytes in lines {
                let line = String(
                    decoding: bytes.last == 13 ? bytes.dropLast() : bytes,
                    as: UTF8.self
                )
                number += 1
                received.withLock { $0.append(line) }
                switch answer(line, number) {
                case .lines(let lines): guard Self.send(socket, lines) else { return }
                case .close(let lines):
                    _ = Self.send(socket, lines)
                    return
                }
            }
        }
    }

    private static func send(_ socket: Int32, _ lines: [String]) -> Bool {
        let bytes = Array(lines.map { $0 + "\r\n" }.joined().utf8)
        return bytes.isEmpty
            || Glibc.send(socket, bytes, bytes.count, Int32(MSG_NOSIGNAL)) == bytes.count
    }
}
