import Glibc
import WiberShardContext

/// Configured ports that another program is using.
struct PortInUse: Error, CustomStringConvertible {
    /// One error message per port.
    var lines: [String]
    /// The error messages, one per line.
    var description: String { lines.joined(separator: "\n") }
}

/// Finds ports in use before any node is started.
enum PortCheck {
    /// - Throws: ``PortInUse`` with every port that is in use.
    static func check(
        _ nodes: [NodeAddress],
        further: (String) -> [(name: String, number: Int)] = { _ in [] }
    ) throws(PortInUse) {
        var lines: [String] = []
        for node in nodes {
            let ports =
                [
                    ("client", node.port), ("node-to-node", node.rpcPort ?? 0),
                    ("HTTP", node.httpPort),
                ] + further(node.name).map { ($0.name, $0.number) }
            for (what, port) in ports where port > 0 && isInUse(port) {
                lines.append(
                    "Port \(port) (\(what) port of \(node.name)) is in use by another"
                        + " program. Stop that program, or choose another port in the"
                        + " configuration."
                )
            }
        }
        guard lines.isEmpty else { throw PortInUse(lines: lines) }
    }

    /// Whether any address of this machine has a listener on the port.
    ///
    /// Other bind errors are left to the node, which reports them in more detail.
    private static func isInUse(_ port: Int) -> Bool {
        let descriptor = socket(
            AF_INET,
            Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue),
            0
        )
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        var isOn: Int32 = 1
        setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &isOn, 4)
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = in_port_t(UInt16(clamping: port)).bigEndian
        address.sin_addr.s_addr = 0
        let code = withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size))
            }
        }
        return code != 0 && errno == EADDRINUSE
    }
}
