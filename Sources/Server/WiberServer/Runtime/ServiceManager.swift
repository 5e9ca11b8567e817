import Glibc
import Logging

/// Tells systemd, or another manager that speaks the protocol of sd_notify(3), the node's state.
///
/// Each report is one datagram with lines of the form `KEY=value`. Without a manager, nothing is
/// sent.
package struct ServiceManager: Sendable {
    /// A step in the life of a node.
    enum State: String {
        case starting = "STATUS=Opening the data directory"
        /// The node listens, but may have no quorum yet, because nodes start one after another.
        case ready = "READY=1\nSTATUS=Listening for connections"
        case lameDuck = "STOPPING=1\nSTATUS=Moving clients to other nodes"
        case stopping = "STOPPING=1\nSTATUS=Shutting down"
    }

    /// The path of the manager's socket, or `@` and a name in the abstract namespace.
    private let socketName: String

    /// Finds the manager in the variable `NOTIFY_SOCKET`.
    package init(environment: [String: String] = [:]) {
        socketName = environment["NOTIFY_SOCKET"] ?? ""
    }

    /// The exit status after an error in the configuration, which a restart cannot correct.
    ///
    /// Only a manager gets `EX_CONFIG` of sysexits.h, because scripts rely on status 1.
    package var configurationErrorStatus: Int32 { socketName.isEmpty ? 1 : 78 }

    /// Sends a report, and logs a failure, which does not stop the node.
    func report(_ state: State, _ logger: Logger) {
        guard !socketName.isEmpty, let code = send(state.rawValue) else { return }
        logger.warning(
            "cannot notify the service manager: check NOTIFY_SOCKET",
            metadata: ["path": "\(socketName)", "why": "\(String(cString: strerror(code)))"]
        )
    }

    /// A `sockaddr_un` without padding, which would be part of an abstract name.
    private var address: [UInt8] {
        var name = Array(socketName.utf8)
        if name.first == UInt8(ascii: "@") { name[0] = 0 }
        let family: [UInt8] = withUnsafeBytes(of: UInt16(AF_UNIX)) { Array($0) }
        return family + name
    }

    /// Returns the error number of a failure, or `nil` after a success.
    private func send(_ text: String) -> Int32? {
        let descriptor = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue), 0)
        guard descriptor >= 0 else { return errno }
        defer { close(descriptor) }
        return address.withUnsafeBytes { bytes -> Int32? in
            let target = bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self)
            // This waits if the manager's queue is full, since a lost READY=1 would hang the start.
            while sendto(descriptor, text, text.utf8.count, 0, target, socklen_t(bytes.count)) < 0 {
                if errno != EINTR { return errno }
            }
            return nil
        }
    }
}
