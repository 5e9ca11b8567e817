import Glibc
import Synchronization

/// Hands out unused ports, in turn.
///
/// A port of a node that is down looks unused, so three rules keep others from taking it:
///
/// 1. The ports are below the kernel's range for outgoing connections.
/// 2. Each test process has a slot from 0 to 9, which is the last digit of its ports. The peer and
///    HTTP ports that a node derives from its client port have the same last digit.
/// 3. Scripts use the ports from 21,000 on (`rig/ports.py`).
enum FreePorts {
    private static let slot = getenv("WIBER_TEST_SLOT").flatMap { Int(String(cString: $0)) } ?? 0
    private static let share = Array(stride(from: 10_000 + slot, to: 21_000, by: 10))
    private static let position = Atomic(Int.random(in: share.indices))

    static func take(_ count: Int) throws -> [Int] {
        try (0..<count).map { _ in
            for _ in share {
                let port = share[position.add(1, ordering: .relaxed).newValue % share.count]
                if isFree(port) { return port }
            }
            throw SystemError(call: "find a free port", number: EADDRINUSE)
        }
    }

    static func isFree(_ port: Int) -> Bool {
        let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        var address = Socket.address(port: port)
        return withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
            }
        }
    }
}
