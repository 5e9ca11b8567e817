import Glibc

/// Finds unused ports.
///
/// The ports are below the kernel's ephemeral range. Otherwise an outgoing connection could take a
/// node's port while that node is down.
enum FreePorts {
    /// `./dev check` runs these tests in several processes, which must not choose the same port.
    private static let range: Range<Int> = {
        let part = getenv("WIBER_TEST_PART").flatMap { Int(String(cString: $0)) } ?? 0
        return part == 0 ? 20_000..<32_000 : 20_000 - 4_000 * part..<24_000 - 4_000 * part
    }()

    static func take(_ count: Int) throws -> [Int] {
        var ports: [Int] = []
        var tries = 0
        while ports.count < count {
            tries += 1
            guard tries < 10_000 else {
                throw SystemError(call: "find free ports", number: EADDRINUSE)
            }
            let port = Int.random(in: range)
            if !ports.contains(port), isFree(port) { ports.append(port) }
        }
        return ports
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
