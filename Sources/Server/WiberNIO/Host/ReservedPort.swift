import Glibc
import NIOCore

/// A port that is bound but refuses connections, until a listener binds it as well.
///
/// It lets a node know its port before it is ready for clients. While the object lives, the kernel
/// does not pick the port for another socket.
public final class ReservedPort: Sendable {
    /// The bound IP address and port.
    public let address: ListenAddress
    private let descriptor: Int32

    /// Resolves and binds an address, whose port may be 0 for any free port.
    ///
    /// - Throws: ``ListenError`` if the host is unknown, or another program listens on the port.
    public init(_ wanted: ListenAddress) throws(ListenError) {
        do {
            let resolved = try SocketAddress.makeAddressResolvingHost(
                wanted.host,
                port: wanted.port
            )
            let (descriptor, port) = try Self.bind(resolved)
            // A literal address is kept as it is, because it may have an IPv6 scope.
            let host = wanted.host.contains(":") ? wanted.host : resolved.ipAddress ?? wanted.host
            self.descriptor = descriptor
            address = ListenAddress(host: host, port: port, purpose: wanted.purpose)
        } catch {
            throw ListenError(address: wanted, cause: error)
        }
    }

    deinit { close(descriptor) }

    private static func bind(_ address: SocketAddress) throws -> (descriptor: Int32, port: Int) {
        let type = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue)
        let descriptor = socket(address.protocol.rawValue, type, 0)
        guard descriptor >= 0 else { throw IOError(errnoCode: errno, reason: "socket") }
        var isOn: Int32 = 1
        setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &isOn, socklen_t(MemoryLayout<Int32>.size))
        // The address of either family fits, and has its port in the second 16-bit word.
        var bound = [UInt16](repeating: 0, count: 64)
        let isBound =
            address.withSockAddr { Glibc.bind(descriptor, $0, socklen_t($1)) } == 0
            && bound.withUnsafeMutableBytes { bytes in
                var length = socklen_t(bytes.count)
                return bytes.withMemoryRebound(to: sockaddr.self) {
                    getsockname(descriptor, $0.baseAddress, &length) == 0
                }
            }
        guard isBound else {
            let error = IOError(errnoCode: errno, reason: "bind")
            close(descriptor)
            throw error
        }
        return (descriptor, Int(UInt16(bigEndian: bound[1])))
    }
}
